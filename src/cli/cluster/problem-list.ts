// The members' list of problems, for the commands that show it beside something else.
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError } from '../../client/client-error.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { Problem, ProblemsListed } from '../../client/types.ts';

/** A member that has just started gets its first list within this time. */
const firstListMs = 8_000;
const pollMs = 250;

/** Undefined: the member is too old to have the list. Any other failure is a gap. */
export async function tryProblems(client: RollcallClient, timeoutMs: number): Promise<ProblemsListed | undefined> {
  try {
    return await client.problems({ signal: AbortSignal.timeout(timeoutMs) });
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (error.code === 'UNIMPLEMENTED') return undefined;
    return {
      problems: [],
      services: [],
      lostHosts: [],
      computedMs: 0,
      gaps: [`the list of problems cannot be read: ${error.message}`],
    };
  }
}

export async function onceComputed(read: () => Promise<ProblemsListed>): Promise<ProblemsListed> {
  for (let waitedMs = 0; ; waitedMs += pollMs) {
    const listed = await read();
    if (listed.computedMs > 0 || waitedMs >= firstListMs) return listed;
    await sleep(pollMs);
  }
}

export function openProblems(listed: ProblemsListed | undefined): readonly Problem[] {
  return listed?.problems.filter(({ endedMs }) => endedMs === 0) ?? [];
}

/** For a user whose commands go to this namespace. The members' next steps name every namespace but `default`. */
export function seenFrom(namespace: string, listed: ProblemsListed): ProblemsListed {
  const problems = listed.problems.map((each) =>
    namespace === 'default' || each.subject.namespace !== 'default'
      ? each
      : { ...each, next: each.next.replace(/(`rollcall [^`]*)`/g, '$1 --namespace default`') },
  );
  return { ...listed, problems };
}
