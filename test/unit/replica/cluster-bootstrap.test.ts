import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { votersOnly } from '../../../src/core/raft/membership.ts';
import { supportedLevels } from '../../../src/domain/feature-levels.ts';
import { bootstrapCluster, formStateOf } from '../../../src/core/replica/membership/cluster-bootstrap.ts';
import type { Identity, IdentityFile } from '../../../src/core/storage/directory/directory-identity.ts';
import type { FormState } from '../../../src/core/transport/types.ts';

const initialMembers = ['a', 'b', 'c'].map((id) => ({ id, peerAddress: `${id}:1` }));

function empty(memberId: string): Identity {
  const directoryId = Buffer.alloc(16, memberId).toString('hex');
  return { format: 1, memberId, directoryId, clusterId: '', phase: 'empty', initialMembers };
}

/** Member a during bootstrap, with scripted responses from its peers. */
class Forming {
  readonly clock = new ManualClock();
  readonly waiting: string[] = [];
  readonly says = new Map<string, FormState | undefined>();
  readonly written: Identity[] = [];
  stopping = false;
  /** Why it has given up. */
  rejection = '';
  /** How it ended otherwise. */
  found: unknown;
  readonly #end: Promise<unknown>;

  constructor(joins: 'any' | 'restored' = 'restored') {
    let current = empty('a');
    const identityFile: IdentityFile = {
      get current() {
        return current;
      },
      write: (identity) => {
        current = identity;
        this.written.push(identity);
        return Promise.resolve();
      },
    };
    this.#end = bootstrapCluster({
      identityFile,
      consensus: {
        requestBootstrapState: (address) => {
          const response = this.says.get(address.slice(0, 1));
          return response === undefined ? Promise.reject(new Error('silent')) : Promise.resolve(response);
        },
      },
      clock: this.clock,
      random: new SeededRandom(1),
      initialMembers,
      levels: supportedLevels,
      joins,
      prepare: () => Promise.resolve(),
      onChanged: () => {},
      onWaiting: (text) => this.waiting.push(text),
      isStopping: () => this.stopping,
    }).then(
      (found) => {
        this.found = found;
      },
      (error: unknown) => {
        this.rejection = String(error);
      },
    );
  }

  async pass(ms: number): Promise<void> {
    for (let at = 0; at < ms; at += 50) {
      this.clock.advance(50);
      await nextTurn();
    }
  }

  async stop(): Promise<void> {
    this.stopping = true;
    await this.pass(200);
    await this.#end;
  }
}

describe('a member that bootstraps a cluster', () => {
  it('reports and waits for a listed member that is configured to join, then continues', async () => {
    const forming = new Forming();
    await forming.pass(300);
    forming.says.set('b', formStateOf(empty('b'), undefined, supportedLevels));
    await forming.pass(300);
    forming.says.set('c', {
      ...formStateOf(empty('c'), undefined, supportedLevels),
      phase: 'joining',
      initialMembers: [],
    });
    await forming.pass(300);
    forming.says.delete('b');
    await forming.pass(300);
    expect(forming.waiting).toEqual([
      'an answer from b (b:1: silent), c (c:1: silent)',
      'an answer from c (c:1: silent)',
      'c to form the cluster with this member: it is joining a running cluster instead',
    ]);
    expect(forming.written).toEqual([]);
    forming.says.set('b', formStateOf(empty('b'), undefined, supportedLevels));
    forming.says.set('c', formStateOf(empty('c'), undefined, supportedLevels));
    await forming.pass(300);
    expect(forming.written.map(({ phase }) => phase)).toEqual(['forming']);
    await forming.stop();
  });
});

const formedElsewhere = (memberId: string, ids: readonly string[]): FormState => ({
  ...formStateOf({ ...empty(memberId), phase: 'formed', clusterId: 'f00d' }, undefined, supportedLevels),
  members: ids.map((id) => ({ id, directoryId: 'other', peerAddress: `${id}:9` })),
});

describe('a wrong address in initialMembers', () => {
  it.each([
    [
      'does not know it',
      ['b', 'x'],
      /which has formed without member a\..*; if it is to join this one, start it with --join/,
    ],
    [
      'has a member of its name',
      ['a', 'b'],
      /which knows member a with directory other, .* start it with the data directory that it had/,
    ],
  ])('is blamed first if the cluster there %s, without advice to delete data', async (_, ids, advice) => {
    const forming = new Forming();
    forming.says.set('b', formedElsewhere('b', ids));
    await forming.pass(300);
    expect(forming.rejection).toMatch(
      /: b:1, which initialMembers gives for b, belongs to cluster f00d already, which/,
    );
    expect(forming.rejection).toMatch(advice);
    expect(forming.rejection).toContain('correct that address in initialMembers');
    expect(forming.rejection).not.toMatch(/empty|delete|remove/);
    await forming.stop();
  });

  it('is named if another member answers there', async () => {
    const forming = new Forming();
    forming.says.set('b', formedElsewhere('x', ['x']));
    forming.says.set('c', formStateOf(empty('c'), undefined, supportedLevels));
    await forming.pass(300);
    expect(forming.waiting.at(-1)).toBe('an answer from b (b:1 is member x of cluster f00d; correct initialMembers)');
    await forming.stop();
  });
});

describe('a member with an empty directory', () => {
  it('joins a cluster that was restored on another initial member', async () => {
    const forming = new Forming();
    forming.says.set('b', { ...formedElsewhere('b', ['b']), replaces: 'beef' });
    await forming.pass(300);
    expect([forming.found, forming.rejection, forming.written]).toEqual(['left-out', '', []]);
  });

  it('joins any cluster with --auto-join, even if its members respond late', async () => {
    const forming = new Forming('any');
    await forming.pass(300);
    forming.says.set('b', formedElsewhere('b', ['b']));
    await forming.pass(300);
    expect([forming.found, forming.rejection, forming.written]).toEqual(['left-out', '', []]);
  });
});

describe('formStateOf', () => {
  it('names every member of both halves and the learners, with directory and address', () => {
    const record = (id: string) => ({ id, directoryId: Buffer.alloc(16, id).toString('hex'), peerAddress: `${id}:1` });
    const membership = {
      ...votersOnly([record('a'), record('b')]),
      outgoing: [record('b'), record('c')],
      learners: [{ ...record('d'), autoPromote: true }],
    };
    const formed: Identity = { ...empty('a'), phase: 'formed', clusterId: 'f00d' };
    expect(formStateOf(formed, membership, supportedLevels).members).toEqual(['a', 'b', 'c', 'd'].map(record));
    expect(formStateOf(formed, undefined, supportedLevels).members).toEqual([]);
  });
});
