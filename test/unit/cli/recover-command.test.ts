import { describe, expect, it } from 'vitest';
import { checkAlone } from '../../../src/cli/cluster/recover-command.ts';
import { keepsQuorum, votersOnly } from '../../../src/core/raft/membership.ts';
import type { MemberReport } from '../../../src/client/types.ts';

const voters = ['a', 'b', 'c', 'd', 'e'].map((id) => ({ id, peerAddress: `${id}:1`, directoryId: id.repeat(32) }));
const own = {
  clusterId: 'f00d',
  directoryId: 'a'.repeat(32),
  base: { index: 100, term: 7, hash: '' },
  voters,
  areMajority: (includes: (memberId: string) => boolean) => keepsQuorum(votersOnly(voters), includes),
};

const says = (memberId: string, lastTerm: number, lastIndex: number, clusterId = 'f00d'): MemberReport =>
  ({ memberId, clusterId, lastTerm, lastIndex }) as MemberReport;

/** Why recovering member a is rejected, given these reports and lost voters; '' if it is allowed. */
function rejection(reports: readonly MemberReport[], ...gone: readonly string[]): string {
  try {
    checkAlone(own, reports, gone);
    return '';
  } catch (error) {
    return (error as Error).message;
  }
}

describe('rollcall cluster recover', () => {
  it('accepts only the most up-to-date survivor', () => {
    expect(rejection([says('b', 7, 100)], 'c', 'd', 'e')).toBe('');
    expect(rejection([says('b', 7, 101)], 'c', 'd', 'e')).toBe('b has newer data than this member');
    // A longer log of an older term can lack what was acknowledged.
    expect(rejection([says('b', 6, 900)], 'c', 'd', 'e')).toBe('');
    expect(rejection([says('b', 8, 1)], 'c', 'd', 'e')).toBe('b has newer data than this member');
    // Members of a released version do not report the term.
    expect(rejection([says('b', 0, 101)], 'c', 'd', 'e')).toBe('b has newer data than this member');
  });

  it('fails while a majority of the same cluster responds', () => {
    expect(rejection([says('b', 7, 9), says('c', 7, 9)], 'd', 'e')).toBe(
      'a majority is there: this member and b and c',
    );
    expect(rejection([says('b', 7, 9), says('c', 7, 9, 'beef')], 'c', 'd', 'e')).toBe('');
  });

  it('requires --gone to list exactly the unresponsive voters', () => {
    expect(rejection([says('b', 7, 9)], 'c', 'd')).toBe('no answer from e');
    expect(rejection([says('b', 7, 9)], 'b', 'c', 'd', 'e')).toBe('--gone: b is running and still has its data');
    expect(rejection([], 'x')).toBe('--gone: x is not a voter of the cluster');
  });
});
