import { isDeepStrictEqual } from 'node:util';
import { pause } from '../../client/connection/backoff.ts';
import type { SourceRecord, SourceUpdate, Source } from '../connector.ts';
import type { Remote } from './remote-http.ts';

type Services = ReadonlyMap<string, readonly SourceRecord[]>;

/** Polls a source that has no change notifications. @param ifEmpty The warning if it has no service. */
export function polled(
  { clock, config }: Remote,
  list: (signal: AbortSignal) => Promise<Services>,
  ifEmpty?: string,
): Source {
  return {
    async *follow(signal): AsyncGenerator<SourceUpdate> {
      for (let before: Services = new Map(); !signal.aborted;) {
        const beganMs = clock.monotonicMs();
        const services = new Map(await list(signal));
        const tookMs = clock.monotonicMs() - beganMs;
        for (const [name, found] of before) if (isDeepStrictEqual(services.get(name), found)) services.set(name, found);
        before = services;
        yield { kind: 'list', services, warnings: services.size === 0 && ifEmpty !== undefined ? [ifEmpty] : [] };
        // Pause at least as long as the poll took, to limit the load on a large registry.
        await pause(clock, Math.max(config.pollEvery - tookMs, tookMs), signal);
      }
    },
  };
}
