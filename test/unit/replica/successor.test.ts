import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { supportedLevels } from '../../../src/domain/feature-levels.ts';
import type { ReplicaEvent } from '../../../src/core/replica/events.ts';
import { watchForSuccessor } from '../../../src/core/replica/membership/successor.ts';
import type { FormState } from '../../../src/core/transport/types.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

const electionTimeoutMs = 1_000;
const members = ['a', 'b', 'c'].map((id) => ({ id, directoryId: id.repeat(32), peerAddress: `${id}:1` }));

function memberOf(memberId: string, clusterId: string, replaces = ''): FormState {
  const named = { memberId, directoryId: memberId.repeat(32), phase: 'formed', clusterId, replaces } as const;
  return { ...named, initialMembers: members, members, levels: supportedLevels };
}

/** Member a of a cluster, with scripted responses from its peers. */
class Watching {
  readonly clock = new ManualClock();
  readonly says = new Map<string, FormState>();
  readonly events: ReplicaEvent[] = [];
  hasLeader = true;
  awaited: readonly string[] = [];
  split: readonly string[] = [];
  stopping = false;
  /** Why it has ended. */
  ended = '';

  constructor(own: FormState) {
    watchForSuccessor({
      clock: this.clock,
      consensus: {
        requestBootstrapState: (address) => {
          const response = this.says.get(address.slice(0, 1));
          return response === undefined ? Promise.reject(new Error('silent')) : Promise.resolve(response);
        },
      },
      memberId: own.memberId,
      clusterId: own.clusterId,
      electionTimeoutMs,
      own: () => own,
      awaited: () => this.awaited,
      onSplit: (ids) => (this.split = ids),
      hasLeader: () => this.hasLeader,
      isStopping: () => this.stopping || this.ended !== '',
      onEvent: (event) => this.events.push(event),
      onReplaced: ({ message }) => {
        this.ended = message;
      },
    });
  }

  async pass(seconds: number): Promise<void> {
    for (let i = 0; i < seconds; i += 1) {
      this.clock.advance(1_000);
      await nextTurn();
    }
  }
}

describe('a member whose cluster was replaced', () => {
  it('exits if it has no leader, and names the cluster to join', async () => {
    const watching = new Watching(memberOf('a', 'old'));
    watching.hasLeader = false;
    await watching.pass(30);
    expect(watching.ended).toBe('');
    watching.says.set('b', memberOf('b', 'new', 'old'));
    await watching.pass(11);
    expect(watching.ended).toContain('cluster old was replaced by new, says member b');
    expect(watching.ended).toContain('start it with an empty one');
  });

  it('keeps running if it has a leader, and warns once a minute while both clusters run', async () => {
    const watching = new Watching(memberOf('a', 'old'));
    watching.says.set('b', memberOf('b', 'new', 'old'));
    watching.says.set('c', memberOf('c', 'old'));
    await watching.pass(130);
    const heard = { kind: 'two-clusters', other: 'new', member: 'b' };
    expect([watching.ended, ...watching.events]).toEqual(['', heard, heard]);
    watching.says.delete('b');
    await watching.pass(130);
    expect(watching.events).toHaveLength(2);
  });
});

it('a member of the new cluster warns if the former cluster still runs, and continues', async () => {
  const watching = new Watching(memberOf('a', 'new', 'old'));
  watching.says.set('b', memberOf('b', 'new', 'old'));
  await watching.pass(61);
  expect(watching.events).toEqual([]);
  watching.says.set('c', memberOf('c', 'old'));
  await watching.pass(61);
  expect([watching.ended, ...watching.events]).toEqual(['', { kind: 'two-clusters', other: 'old', member: 'c' }]);
  watching.stopping = true;
  await watching.pass(130);
  expect(watching.events).toHaveLength(1);
});

describe('a restored member', () => {
  it.each([
    ['was restored from the same backup', 'old'],
    ['formed an empty cluster', ''],
  ])('reports an awaited member that %s, once a minute, until it stops', async (_what, replaces) => {
    const watching = new Watching(memberOf('a', 'new', 'old'));
    watching.awaited = ['b', 'c'];
    watching.says.set('b', memberOf('b', 'second', replaces));
    watching.says.set('c', { ...memberOf('c', ''), phase: 'joining' });
    await watching.pass(3);
    expect(watching.split).toEqual(['b']);
    await watching.pass(70);
    const event = { kind: 'two-clusters', other: 'second', member: 'b' };
    expect([watching.ended, ...watching.events]).toEqual(['', event, event]);
    watching.says.delete('b');
    await watching.pass(3);
    expect(watching.split).toEqual([]);
  });

  it('ignores an unrelated cluster at the address of a member that it no longer awaits', async () => {
    const watching = new Watching(memberOf('a', 'new', 'old'));
    watching.says.set('b', memberOf('b', 'unrelated'));
    watching.says.set('c', memberOf('c', 'second', 'old'));
    await watching.pass(61);
    expect(watching.split).toEqual(['c']);
  });
});
