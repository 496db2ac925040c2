import { RollcallError } from '../../../src/domain/errors.ts';
import type { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';

/** Starts all members; resolves with the leader. */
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

/** Returns the reason and problem of a rejected call, or 'no refusal' if it succeeds. */
export async function rejectionOf(cluster: MemoryCluster, call: Promise<unknown>): Promise<string> {
  try {
    await cluster.outcome(call);
    return 'no refusal';
  } catch (error) {
    if (!(error instanceof RollcallError)) return `not typed: ${String(error)}`;
    return [error.reason, error.facts['problem'] ?? ''].join(' ').trim();
  }
}
