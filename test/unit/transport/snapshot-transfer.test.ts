import { expect, it } from 'vitest';
import { encodeSnapshotResponse } from '../../../src/core/transport/peer-codec.ts';
import { sendSnapshot } from '../../../src/core/transport/snapshot-transfer.ts';
import { transportDefaults } from '../../../src/core/transport/transport-limits.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { countKept } from '../../kit/support/collect-garbage.ts';
import { fromB } from './gate-identities.ts';

it('the sender of a snapshot keeps no piece that it has sent', async () => {
  const sent: WeakRef<Uint8Array>[] = [];
  let kept = Infinity;
  async function* body(): AsyncGenerator<Uint8Array> {
    for (let i = 0; i < 100; i++) {
      const piece = new Uint8Array(1_024);
      sent.push(new WeakRef(piece));
      yield piece;
    }
    kept = await countKept(sent);
  }
  const stream = {
    write: async () => undefined,
    finish: async () => encodeSnapshotResponse(9),
    failed: new Promise<never>(() => undefined),
    abort: () => undefined,
  };
  const head = { identity: fromB, term: 1, snapshot: { index: 9, term: 1, hash: '0'.repeat(16) } };
  expect(await sendSnapshot(stream, head, body(), new ManualClock(), transportDefaults)).toBe(9);
  // The loops' variables may still hold the latest ones.
  expect(kept).toBeLessThan(10);
});
