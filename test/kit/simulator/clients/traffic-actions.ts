import { ClientError } from '../../../../src/client/client-error.ts';
import type { Outcome } from '../types.ts';
import type { ClientProcess } from './client-process.ts';
import type { Draw } from './draw.ts';
import { services } from './keys.ts';
import { okOutcome } from './outcomes.ts';

/** Resolves a service, or starts or cancels a drain. */
export async function traffic(process: ClientProcess, draw: Draw): Promise<void> {
  const { keys, ttlScale } = process.world;
  const kind = draw.weighted({ resolve: 6, drain: 2, undrain: 1.5 }) ?? 'resolve';
  if (kind === 'resolve') {
    await resolve(process, draw);
    return;
  }
  const [, service = '', one = ''] = keys.pick(draw, process.host).split('/');
  const id = draw.chance(0.6) ? one : '';
  const selector = id === '' ? ({ all: true } as const) : { id };
  if (kind === 'undrain') {
    await process.call({ kind, service, id }, async () =>
      featureGated(async () => {
        const { header, existed } = await process.client.undrain(service, { selector });
        return { ...okOutcome(header), existed };
      }),
    );
    return;
  }
  const ttlMs = draw.chance(0.7) ? draw.within(1_000, 8_000) * ttlScale : 0;
  await process.call({ kind, service, id, ttlMs }, async () =>
    featureGated(async () => {
      const { header } = await process.client.drain(service, {
        selector,
        force: true,
        ...(ttlMs > 0 ? { ttlMs } : {}),
      });
      return okOutcome(header);
    }),
  );
}

async function resolve(process: ClientProcess, draw: Draw): Promise<void> {
  const service = draw.pick(services);
  const consistency = draw.chance(0.7) ? 'linearizable' : 'stale';
  await process.call({ kind: 'resolve', service, consistency }, async () => {
    const { degraded, endpoints, header } = await process.client.resolve(service, { consistency });
    return { ...okOutcome(header), ids: endpoints.map(({ id }) => id), degraded };
  });
}

/** Handles feature level errors: a cluster with older members does not support drains or keys yet. */
export async function featureGated(run: () => Promise<Outcome>): Promise<Outcome> {
  try {
    return await run();
  } catch (error) {
    const isTooEarly = error instanceof ClientError && error.message.includes('needs feature level');
    if (!isTooEarly) throw error;
    // A member that already knew the new level may have accepted an earlier attempt.
    return { kind: 'unknown', reason: error.reason };
  }
}
