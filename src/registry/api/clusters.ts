import type { Replica } from '../../core/replica/types.ts';

/**
 * Whether a revision or id that a client names belongs to another cluster, such as an earlier one at the same
 * addresses: every cluster counts them from 1. False if the client or this member does not know its cluster; such a
 * member serves nothing.
 */
export function isForeignCluster({ clusterId: own }: Pick<Replica, 'clusterId'>, clusterId: string): boolean {
  return clusterId !== '' && own !== '' && clusterId !== own;
}
