import type { Place } from '../places/place.ts';

/** Returns the time from process start to serving, in ms, for every start of the initial members. */
export async function startsOf(place: Place): Promise<readonly number[]> {
  const logs = await Promise.all(place.initial.map((id) => place.logOf(id)));
  return logs.flatMap(startsIn);
}

/** Ignores log lines truncated by a kill. */
export function startsIn(log: string): number[] {
  return [...log.matchAll(/^\{.*"startMs":(\d+).*\}$/gm)].map(([, ms]) => Number(ms));
}
