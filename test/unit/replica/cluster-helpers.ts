import { RollcallError } from '../../../src/base/errors.ts';
import type { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';

/** Starts all members; resolves with who leads. */
export async function started(cluster: MemoryCluster): Promise<string> {
  await cluster.startAll();
  return cluster.leader();
}

/** All members but this one. */
export function othersOf(cluster: MemoryCluster, id: string): string[] {
  return cluster.members.map((member) => member.id).filter((one) => one !== id);
}

/** A member that runs and does not lead. */
export function followerOf(cluster: MemoryCluster, leader: string): string {
  const follower = cluster.members.find(({ id, replica }) => id !== leader && replica !== undefined);
  if (follower === undefined) throw new Error('no follower');
  return follower.id;
}

/** With what reason a call is refused, and which problem that names; 'no refusal' where it is not. */
export async function refusalOf(cluster: MemoryCluster, call: Promise<unknown>): Promise<string> {
  try {
    await cluster.outcome(call);
    return 'no refusal';
  } catch (error) {
    if (!(error instanceof RollcallError)) return `not typed: ${String(error)}`;
    return [error.reason, error.facts['problem'] ?? ''].join(' ').trim();
  }
}
