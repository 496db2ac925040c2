import { configuredIdOf } from '../../../domain/member-ids.ts';
import type { Membership } from '../../raft/membership.ts';
import type { MemberId } from '../../raft/types.ts';

/**
 * Returns the voters that a restored cluster still lacks. It lacks none once it has its former size, since lost members
 * may have been replaced under new ids.
 *
 * @param expected All voters except the restored one.
 */
export function stillAwaited(expected: readonly MemberId[], { learners, removedIds, voters }: Membership): MemberId[] {
  if (voters.length > expected.length) return [];
  const joined = [...voters, ...learners].map(({ id }) => configuredIdOf(id));
  return expected.filter((id) => !joined.includes(id) && !removedIds.includes(id));
}
