import { expect, it } from 'vitest';
import { logLineOf } from '../../../src/server/telemetry/replica-log.ts';
import { PeerRejection } from '../../../src/core/transport/peer-rejection.ts';

it('warns about an unreachable peer, but not one that is starting or stopping', () => {
  const levelOf = (reason: string): string => logLineOf({ kind: 'unreachable', peer: 'b', reason }, 100).level;
  const rejections = (['not-ready', 'stopping', 'removed', 'wrong-cluster'] as const).map(
    (reason) => new PeerRejection(reason, 'why').message,
  );
  expect([...rejections, 'connect ECONNREFUSED'].map(levelOf)).toEqual(['info', 'info', 'warn', 'warn', 'warn']);
});
