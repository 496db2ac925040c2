import type { ClusterMember, Membership } from '../../client/types.ts';
import type { CliContext } from '../context.ts';

const header = ['ID', 'KIND', 'PEER ADDRESS', 'DIRECTORY'];
/** Enough of the 32 digits to tell two directory ids apart. */
const directoryDigitsShown = 12;

/** @param what A summary of the change, printed above the table. */
export async function showMembership({ output }: CliContext, membership: Membership, what?: string): Promise<void> {
  const { clusterId, index, joint, members, removedIds } = membership;
  if (output.format === 'json') {
    await output.json('rollcall.cluster-members.v1', { clusterId, index, joint, members, removedIds });
    return;
  }
  if (what !== undefined) await output.lines([what]);
  await output.table(
    header,
    members.map((member) => [
      member.memberId,
      kindText(member),
      member.peerAddress,
      member.directoryId.slice(0, directoryDigitsShown),
    ]),
  );
  if (joint) output.message('a change is in progress: decisions need a majority of both the old and the new voters');
  if (removedIds.length > 0) output.message(`removed ids, which can never be used again: ${removedIds.join(', ')}`);
}

function kindText({ kind, autoPromote }: ClusterMember): string {
  if (kind === 'outgoing') return 'voter (leaving)';
  return autoPromote ? `${kind} (will vote)` : kind;
}

/** Counts the voters that there will be when all changes in progress are done. */
export function warnIfEvenVoters({ output }: CliContext, { members }: Membership): void {
  const voters = members.filter(({ kind }) => kind === 'voter').length;
  const coming = members.filter(({ kind, autoPromote }) => kind === 'learner' && autoPromote).length;
  const count = voters + coming;
  if (count === 0 || count % 2 === 1) return;
  const when = coming === 0 ? '' : ' once all have caught up';
  output.message(`warning: ${evenVotersText(count, when)}. Add one, or remove one: \`rollcall cluster remove ID\``);
}

export function evenVotersText(count: number, when = ''): string {
  return `${count} voters${when}, an even number: they survive the loss of ${count / 2 - 1}, as ${count - 1} would`;
}
