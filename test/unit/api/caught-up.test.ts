import { describe, expect, it } from 'vitest';
import { parseDrain } from '../../../src/registry/api/traffic/parse-traffic.ts';
import type { DrainResponse } from '../../../src/registry/api/traffic/traffic-types.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { peerStatus } from '../../kit/doubles/replica-double.ts';
import { caller, TrafficDouble } from '../../kit/doubles/traffic-double.ts';

const { v1 } = rollcall;

function drain({ api }: TrafficDouble): Promise<DrainResponse> {
  return api.drain(parseDrain(v1.DrainRequest.encode({ service: 'web', selector: { all: true } }).finish()), caller);
}

describe('a member below the feature level that a call needs', () => {
  it('accepts the call once it has applied the level increase', async () => {
    const double = new TrafficDouble({ level: 5 });
    double.register('a');
    double.replica.held = [];
    const drained = drain(double);
    double.replica.driver.raiseLevel(6);
    double.replica.release();
    expect(await drained).toMatchObject({ instances: 1 });
  });

  it('sends the caller to another member while a new cluster connects', async () => {
    const double = new TrafficDouble({ level: 5 });
    double.replica.reported = { peers: [peerStatus('b', 100, true), peerStatus('c', undefined, false)] };
    await expect(drain(double)).rejects.toMatchObject({ reason: 'NOT_SERVING', retryAfterMs: 100 });
  });

  it('rejects the call permanently if another member runs an older version', async () => {
    const double = new TrafficDouble({ level: 5 });
    double.replica.reported = { peers: [peerStatus('b', 100, true, 5), peerStatus('c', undefined, false)] };
    await expect(drain(double)).rejects.toMatchObject({ reason: 'INVALID_FIELD', field: 'selector' });
  });
});
