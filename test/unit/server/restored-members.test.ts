import { expect, it } from 'vitest';
import { type MemberRecord, type Membership, votersOnly } from '../../../src/core/raft/membership.ts';
import { stillAwaited } from '../../../src/core/replica/bootstrap.ts';
import { restoredMembers } from '../../../src/server/backups/restored-members.ts';

const member = (id: string, port = 1): MemberRecord => ({ id, peerAddress: `${id[0]}:${port}`, directoryId: '' });
const members = (ids: string): MemberRecord[] => ids.split(' ').map((id) => member(id));
const cluster = (voters: string, ...removedIds: string[]): Membership => ({
  ...votersOnly(members(voters)),
  removedIds,
});
const learner = (id: string) => ({ ...member(id), autoPromote: false });
const replaced = cluster('a b d', 'c');

/** Restores on the first member of the file. */
function restore(former: Membership, initialMembers: readonly MemberRecord[]) {
  const { learners, voters, ...ids } = restoredMembers(former, {
    memberId: initialMembers[0]?.id ?? '',
    initialMembers,
  });
  return { voters: voters.map(({ peerAddress }) => peerAddress), learners: learners.map(({ id }) => id), ...ids };
}

it.each([
  ['is older than a replacement', members('a b c'), ['b:1', 'd:1'], []],
  ['lists only the member that joined', members('d'), ['a:1', 'b:1'], []],
  ['has moved one member', [member('a'), member('b', 2)], ['b:2', 'd:1'], []],
  ['has new ids', members('a x y'), ['x:1', 'y:1'], ['b', 'd']],
  ['is for a trial on another machine', [member('a', 2)], [], ['b', 'd']],
])('finds the other voters if the file %s', (_what, file, voters, omittedIds) => {
  expect(restore(replaced, file)).toEqual({ voters, learners: [], removedIds: ['c'], omittedIds });
});

it('rejects a restore on a removed member', () => {
  expect(() => restore(replaced, members('c a b'))).toThrow(/c was removed .* one of a, b, d/);
});

it('lets members that had rejoined return under their configured ids', () => {
  const former = cluster('a.00000001 b c.00000002', 'a', 'c', 'c.00000001', 'x');
  expect(restore(former, members('a b c'))).toMatchObject({ voters: ['b:1', 'c:1'], removedIds: ['x'] });
});

it('keeps learners as learners, and expects no voter that was leaving', () => {
  const former = { ...cluster('a b d'), outgoing: members('a b c'), learners: [learner('b.00000001'), learner('e')] };
  expect(restore(former, members('a b c'))).toMatchObject({ voters: ['b:1', 'd:1'], learners: ['e'] });
});

it.each([
  ['nobody has joined', cluster('a'), ['b', 'd']],
  ['one is catching up', { ...cluster('a'), learners: [learner('b')] }, ['d']],
  ['one joined and was removed', cluster('a', 'b'), ['d']],
  ['new members took their place', cluster('a x y'), []],
])('names the awaited members if %s', (_what, membership, awaited) => {
  expect(stillAwaited(['b', 'd'], membership)).toEqual(awaited);
});
