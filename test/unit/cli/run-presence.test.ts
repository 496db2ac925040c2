import { expect, it } from 'vitest';
import { Presence, type PresenceListener } from '../../../src/cli/run/run-presence.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import { ClientError } from '../../../src/client/client-error.ts';
import type { SessionOptions } from '../../../src/client/session/session-types.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

it('reports why reconnecting fails, not why the last stream ended', async () => {
  const session = { register: () => new Promise(() => {}), abandon: () => {} };
  const opened: SessionOptions[] = [];
  const client = {
    openSession: (options: SessionOptions) => {
      opened.push(options);
      return session;
    },
  } as unknown as RollcallClient;
  const told = await new Promise<ClientError>((onAway) => {
    const listener = { onAway } as unknown as PresenceListener;
    const clock = new ManualClock();
    const presence = new Presence({
      client,
      clock,
      instance: { service: 'web', id: 'a', endpoints: [] },
      ttlMs: 5_000,
      listener,
    });
    void presence.join();
    opened[0]?.onTrouble?.(new ClientError('UNAVAILABLE', 'RIGHTS_CHANGED', 'open the stream again'));
    opened[0]?.onTrouble?.(new ClientError('UNAUTHENTICATED', 'UNAUTHENTICATED', 'the token has expired'));
    clock.advance(2_500);
  });
  expect(told.message).toBe('the token has expired');
});
