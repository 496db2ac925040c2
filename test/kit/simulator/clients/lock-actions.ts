import { must } from '../../../../src/base/assert.ts';
import { ClientError } from '../../../../src/client/client-error.ts';
import { HeldLock } from '../../../../src/client/locks/held-lock.ts';
import type { Outcome } from '../types.ts';
import type { ClientProcess } from './client-process.ts';
import type { Draw } from './draw.ts';
import { featureGated } from './traffic-actions.ts';

const lockNames = ['job', 'job~1', 'nightly'];
const waitMsMax = 15_000;
const heldMsMax = 4_000;

/** Acquires a lock, with or without waiting. Later releases it or lets its lease expire. */
export async function lock(process: ClientProcess, draw: Draw): Promise<void> {
  const { recorder, ttlScale } = process.world;
  const name = draw.pick(lockNames);
  const mark = `call-${recorder.next('value')}`;
  const ttlMs = draw.within(1_000, 4_000) * ttlScale;
  const waitMs = draw.chance(0.2) ? 0 : draw.within(1, waitMsMax);
  const givenUp = new AbortController();
  if (draw.chance(0.2)) process.clock.setTimer(draw.below(waitMsMax), () => givenUp.abort());
  let held: HeldLock | undefined;
  await process.call({ kind: 'lock', mark, name, waitMs }, () =>
    featureGated(async (): Promise<Outcome> => {
      try {
        const got = await process.client.lock(name, { ttlMs, waitMs, reason: mark, signal: givenUp.signal });
        held = must(got instanceof HeldLock ? got : undefined, 'a lock of the client');
        // The lease checker enforces this guarantee.
        process.kept(held.leaseId, ttlMs, held.remainingMs);
        return { kind: 'ok', revision: held.fence, member: '', fence: held.fence };
      } catch (error) {
        if (!(error instanceof ClientError) || error.reason !== 'LOCKED') throw error;
        return { kind: 'refused', reason: error.reason };
      }
    }),
  );
  if (held === undefined) return;
  await new Promise<void>((resolve) => void process.clock.setTimer(draw.below(heldMsMax) * ttlScale, resolve));
  await held.unlock().catch((error: unknown) => {
    if (!(error instanceof ClientError)) throw error;
  });
}
