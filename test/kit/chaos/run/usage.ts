import type { Place } from '../places/place.ts';

/** A member's resource use, from its metrics. */
export interface Usage {
  readonly residentBytes: number;
  readonly handles: number;
}

/** Returns undefined if the member does not respond. */
export async function usageOf(place: Place, id: string): Promise<Usage | undefined> {
  try {
    const response = await fetch(`http://${place.httpAddressOf(id)}/metrics`, { signal: AbortSignal.timeout(2_000) });
    const text = await response.text();
    // A metric that this platform lacks counts as 0, and so shows no growth.
    const value = (name: string): number => Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(text)?.[1] ?? 0);
    return { residentBytes: value('process_resident_memory_bytes'), handles: value('process_open_fds') };
  } catch {
    return undefined;
  }
}
