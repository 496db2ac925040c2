import { describe, expect, it } from 'vitest';
import { votersOnly } from '../../../../src/core/raft/membership.ts';
import { encodeMembership } from '../../../../src/core/raft/system-entries.ts';
import type { Entry, Message } from '../../../../src/core/raft/types.ts';
import type { SimEvent } from '../../../kit/simulator/types.ts';
import { KnownMemberships } from '../../../kit/simulator/checkers/known-memberships.ts';
import { RaftDisks } from '../../../kit/simulator/checkers/raft-disks.ts';

interface Disk {
  term: number;
  vote: string;
  lastIndex: number;
  isWriting?: boolean;
}

/** Three members whose disks hold what the test says. */
class Told {
  readonly breaches: string[] = [];
  readonly disks = new Map<string, Disk>();
  readonly foreign = new Set<string>();
  readonly memberships = new KnownMemberships(['a', 'b', 'c']);
  readonly #checker: RaftDisks;

  constructor() {
    const violation = (checker: string, text: string): void => void this.breaches.push(`${checker}: ${text}`);
    const view = { nowMs: 0, clockRateMax: 1, clockRateMin: 1, breach: violation };
    this.#checker = new RaftDisks({
      view,
      memberships: this.memberships,
      diskOf: (member) => {
        if (this.foreign.has(member)) return undefined;
        const disk = this.disk(member);
        return {
          hasEntry: (index) => index <= disk.lastIndex,
          get lastIndex() {
            return disk.lastIndex;
          },
          settledEnd: () => (disk.isWriting === true ? undefined : disk.lastIndex),
          hardState: () => (disk.term === 0 ? undefined : { ...disk }),
        };
      },
    });
    for (const member of ['a', 'b', 'c']) this.start(member);
  }

  disk(member: string): Disk {
    let disk = this.disks.get(member);
    if (disk === undefined) this.disks.set(member, (disk = { term: 0, vote: '', lastIndex: 0 }));
    return disk;
  }

  set(member: string, fields: Partial<Disk>): void {
    Object.assign(this.disk(member), fields);
  }

  start(member: string): void {
    this.#checker.see({ kind: 'started', member, life: 1 });
  }

  down(member: string, how: 'crash' | 'ended' = 'crash'): void {
    this.#checker.see({ kind: 'down', member, life: 1, how, reason: '' });
  }

  recovered(member: string, baseIndex: number, count: number, isDamaged = false): void {
    const entries = Array.from({ length: count }, (_, i) => ({
      index: baseIndex + 1 + i,
      term: 1,
      hash: '',
      data: Buffer.alloc(0),
    }));
    const found = { life: 2, term: 1, vote: 'a', boot: 2, baseIndex, entries, isDamaged };
    this.#checker.see({ kind: 'recovered', member, ...found });
  }

  replica(member: string, event: Extract<SimEvent, { kind: 'replica' }>['event']): void {
    this.#checker.see({ kind: 'replica', member, life: 1, event });
  }

  sent(...messages: readonly Message[]): void {
    for (const message of messages) this.#checker.see({ kind: 'sent', from: message.from, message });
  }
}

function head(from: string, to: string, term: number) {
  return { from, to, fromBoot: 1, toBoot: 1, term } as const;
}

function ask(from: string, term: number, preVote = false): Message {
  return { ...head(from, 'b', term), kind: 'vote-request', preVote, lastIndex: 0, lastTerm: 0 };
}

function vote(to: string, term: number, granted = true): Message {
  return { ...head('b', to, term), kind: 'vote-reply', granted, preVote: false };
}

function accept(from: string, matchIndex: number, term = 1): Message {
  const rest = { accepted: true, rejectedIndex: 0, hintIndex: 0, hintTerm: 0 };
  return { ...head(from, 'a', term), kind: 'append-reply', matchIndex, ...rest };
}

function heartbeat(commit: number, from = 'a', term = 1): Message {
  return { ...head(from, 'b', term), kind: 'heartbeat', commit, round: 1 };
}

/** A joint state from a, b, c and d to the first three. */
function withoutD(index: number): Entry {
  const records = (ids: string) =>
    ids.split('').map((id) => ({
      id,
      directoryId: id.charCodeAt(0).toString(16).repeat(16),
      peerAddress: `${id}:1`,
    }));
  const data = encodeMembership({ ...votersOnly(records('abc')), outgoing: records('abcd') });
  return { index, term: 1, hash: `${index}`, data };
}

/** Everybody is in term 1 and has voted for a. */
function elected(): Told {
  const told = new Told();
  for (const member of ['a', 'b', 'c']) told.set(member, { term: 1, vote: 'a' });
  told.sent(ask('a', 1), vote('a', 1));
  return told;
}

describe('the checker of messages against disks', () => {
  it('accepts messages whose state was synced first', () => {
    const told = elected();
    told.sent(ask('c', 7, true), vote('c', 1, false), heartbeat(0));
    told.set('a', { lastIndex: 5 });
    told.set('b', { lastIndex: 4 });
    told.sent(accept('b', 4), heartbeat(4));
    told.set('b', { term: 2, vote: 'c' });
    told.sent(vote('a', 1), vote('c', 2));
    expect(told.breaches).toEqual([]);
  });

  it('accepts an unannounced commit from an earlier term of the same leader', () => {
    const told = elected();
    told.set('a', { lastIndex: 5 });
    told.set('b', { lastIndex: 5 });
    told.sent(accept('b', 5));
    told.set('a', { term: 3 });
    told.set('c', { term: 3 });
    told.sent(accept('c', 0, 3), heartbeat(5, 'a', 3));
    expect(told.breaches).toEqual([]);
  });

  it('detects an unsynced vote, including a vote for itself', () => {
    const other = new Told();
    other.set('b', { term: 1, vote: '' });
    other.sent(vote('a', 1));
    expect(other.breaches).toEqual(['raft-disks: b votes for a in term 1, term 1 with a vote for "" is synced']);
    const own = new Told();
    own.set('a', { term: 3, vote: 'b' });
    own.sent(ask('a', 3));
    expect(own.breaches[0]).toContain('a votes for a in term 3');
  });

  it('detects a term that is sent before it is synced, also after a restart', () => {
    const told = elected();
    told.sent(accept('b', 0, 2));
    expect(told.breaches[0]).toContain('b tells of term 2 in a append-reply');
    const again = elected();
    again.set('b', { term: 0 });
    again.sent(accept('b', 0));
    expect(again.breaches).toEqual([]);
    again.start('b');
    again.sent(accept('b', 0));
    expect(again.breaches[0]).toContain('b tells of term 1 in a append-reply, nothing is synced');
  });

  it('detects an acknowledgement of unsynced entries', () => {
    const told = elected();
    told.set('b', { lastIndex: 3 });
    told.sent(accept('b', 4));
    const text = 'b acknowledges entries up to 4 to a in term 1, the log that is synced ends at 3';
    expect(told.breaches).toEqual([`raft-disks: ${text}`]);
  });

  it('detects a commit without a synced majority: unsynced leader, acks from another term, or no acks', () => {
    const own = elected();
    own.set('a', { lastIndex: 3 });
    own.set('b', { lastIndex: 4 });
    own.sent(accept('b', 4), heartbeat(4));
    expect(own.breaches).toEqual([
      'raft-disks: leader a of term 1 tells that entry 4 is committed, b has it on disk; voters a b c',
    ]);
    const term = elected();
    term.set('b', { lastIndex: 4 });
    term.sent(accept('b', 4));
    term.set('c', { term: 2, vote: 'c', lastIndex: 4 });
    term.sent(heartbeat(4, 'c', 2));
    expect(term.breaches[0]).toContain('leader c of term 2 tells that entry 4 is committed, c has it on disk');
    const nobody = elected();
    nobody.sent(heartbeat(1));
    expect(nobody.breaches[0]).toContain('nobody has it on disk');
  });

  it('accepts a quorum of the new voters only if it follows an unannounced commit of the joint state', () => {
    for (const [held, breaches] of [
      [4, 0],
      [3, 1],
    ] as const) {
      const told = elected();
      const append = {
        ...head('a', 'b', 1),
        prevIndex: 3,
        prevTerm: 1,
        prevHash: '',
        entries: [withoutD(4)],
        commit: 0,
      };
      told.memberships.see({ kind: 'sent', from: 'a', message: { ...append, kind: 'append' } });
      for (const member of ['a', 'b', 'c']) told.set(member, { lastIndex: 6 });
      told.set('d', { term: 1, vote: 'a', lastIndex: 6 });
      told.start('d');
      told.sent(accept('d', held), accept('b', 6), heartbeat(6));
      expect(told.breaches).toHaveLength(breaches);
    }
  });

  it('detects synced entries that are missing after a restart', () => {
    const told = elected();
    told.set('b', { lastIndex: 4 });
    for (const [base, count] of [
      [0, 4],
      [3, 1],
      [6, 0],
    ] as const) {
      told.down('b');
      told.start('b');
      told.recovered('b', base, count);
    }
    expect(told.breaches).toEqual([]);
    told.down('b');
    told.start('b');
    told.recovered('b', 1, 2);
    expect(told.breaches).toEqual(['raft-disks: b (life 2) finds a log that ends at 3, it was synced up to 4']);
  });

  it('accepts reported log corruption, and detects a vote before the repair', () => {
    const told = elected();
    told.set('b', { lastIndex: 4 });
    told.down('b');
    told.start('b');
    told.recovered('b', 0, 1, true);
    told.sent(vote('a', 1, false));
    expect(told.breaches).toEqual([]);
    told.sent(vote('a', 1));
    expect(told.breaches).toEqual(['raft-disks: b votes in term 1 with a damaged log']);
    told.replica('b', { kind: 'state-restored', index: 4 });
    told.sent(vote('a', 1));
    expect(told.breaches).toHaveLength(1);
  });

  it('accepts a restarted log only at the index of a received snapshot', () => {
    const told = elected();
    const base = { index: 3, term: 2, hash: '3-2' };
    told.set('b', { lastIndex: 4 });
    told.replica('b', { kind: 'snapshot-receiving', from: 'a', base });
    told.down('b');
    told.start('b');
    told.recovered('b', 3, 0);
    expect(told.breaches).toEqual([]);
    told.down('b');
    told.start('b');
    told.recovered('b', 3, 0);
    expect(told.breaches).toHaveLength(1);
  });

  it('skips the recovery check after a pending or failed write, or on a wrong directory', () => {
    const told = elected();
    told.set('b', { lastIndex: 4, isWriting: true });
    told.down('b');
    told.start('b');
    told.recovered('b', 0, 3);
    told.set('b', { lastIndex: 4, isWriting: false });
    told.down('b', 'ended');
    told.start('b');
    told.recovered('b', 0, 3);
    told.down('b');
    told.foreign.add('b');
    told.start('b');
    told.recovered('b', 0, 0);
    expect(told.breaches).toEqual([]);
    told.down('b');
    told.foreign.delete('b');
    told.start('b');
    told.recovered('b', 0, 3);
    expect(told.breaches).toHaveLength(1);
  });

  it('neither checks nor counts a member on a wrong directory', () => {
    const told = elected();
    told.foreign.add('b');
    told.start('b');
    told.sent(accept('b', 9, 4), vote('c', 4));
    expect(told.breaches).toEqual([]);
    told.set('a', { lastIndex: 9 });
    told.sent(heartbeat(9));
    expect(told.breaches[0]).toContain('entry 9 is committed, a has it on disk');
  });
});
