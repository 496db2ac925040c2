// An entry that members cannot apply, and the setting that names it.
import { describe, expect, it } from 'vitest';
import { assert, must } from '../../../src/base/assert.ts';
import { supportedLevels, tablesLevel } from '../../../src/domain/feature-levels.ts';
import { fields, text } from '../../../src/base/encoding/record-shape.ts';
import type { ReplicaEvent } from '../../../src/core/replica/events.ts';
import {
  type EntryName,
  formatEntryName,
  SkippedEntries,
  type SkippedEntriesOptions,
  UnappliedEntryError,
} from '../../../src/core/replica/serving/skipped-entries.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import type { Table } from '../../../src/core/state-machine/tables/table.ts';
import { type CommandBody, stateMachineLimits } from '../../../src/core/state-machine/types.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';
import { started } from './cluster-helpers.ts';

const ids = ['a', 'b', 'c'];

/** A table with one record per command. If `fails` is true, the fault occurs after the first change. */
function notes(fails: () => boolean): Table<{ id: string; value: string }, object> {
  return {
    name: 'notes',
    commands: fields({ id: text, value: text }),
    results: fields({}),
    changesMax: 20,
    apply: (turn, { id, value }) => {
      turn.put('all', id, Buffer.from(value), 'noted');
      assert(id !== 'trap' || !fails(), 'a fault of this build');
      return {};
    },
  };
}

function note(id: string, value: string): CommandBody {
  const sized = (part: string): Buffer => Buffer.concat([Buffer.from([part.length]), Buffer.from(part)]);
  return { kind: 'change-table', table: 'notes', command: Buffer.concat([sized(id), sized(value)]) };
}

/** Members with a build of their own each, and with a configuration that the test can change. */
class FaultyCluster {
  readonly faulty: readonly string[];
  skips: readonly EntryName[] = [];
  readonly cluster: MemoryCluster;

  constructor(faulty: readonly string[] = ids, able: readonly string[] = []) {
    this.faulty = faulty;
    this.cluster = new MemoryCluster({
      ids: [...faulty, ...able],
      createState: (id) => new RegistryState(stateMachineLimits, supportedLevels, [notes(() => faulty.includes(id))]),
      skipEntries: () => this.skips,
    });
  }

  /** All members run, and one of them gets the command that the faulty ones cannot apply. */
  async trapped(times = 1): Promise<EntryName> {
    const { cluster } = this;
    const leader = await started(cluster);
    await cluster.until('tables', () => cluster.replica(leader).state.featureLevel >= tablesLevel || undefined);
    await cluster.outcome(cluster.execute(leader, note('before', '1')));
    // Nothing is committed before all of them are in the log.
    const others = cluster.members.filter(({ id }) => id !== leader);
    for (const { id } of others) cluster.network.cut(leader, id);
    for (let i = 0; i < times; i++) {
      cluster.execute(leader, note('trap', 'secret')).catch(() => undefined);
      await cluster.run(10);
    }
    for (const { id } of others) cluster.network.heal(leader, id);
    return (await this.endsAt()).entry;
  }

  /**
   * Restarts each faulty member when it exits, like a service manager, until each has exited twice. They then stay
   * down. Returns the entry at which all exited, and the setting that they suggest.
   */
  async endsAt(): Promise<{ readonly entry: EntryName; readonly setting: string }> {
    const found = new Map<string, UnappliedEntryError[]>(this.faulty.map((id) => [id, []]));
    while ([...found.values()].some(({ length }) => length < 2)) {
      const id = await this.cluster.until('a member that ends', () =>
        this.faulty.find((one) => this.cluster.member(one).fatal.length > 0),
      );
      found.get(id)?.push(this.#failureOf(id));
      this.cluster.kill(id);
      await this.cluster.start(id);
    }
    for (const id of this.faulty) this.cluster.kill(id);
    const errors = [...found.values()].flat();
    if (new Set(errors.map(({ message }) => message)).size > 1) throw new Error(`not one error: ${errors.join('; ')}`);
    const { index, hash, message } = must(errors[0], 'failure of a member');
    return { entry: { index, hash }, setting: /write (storage\..*\]) into/.exec(message)?.[1] ?? '' };
  }

  #failureOf(id: string): UnappliedEntryError {
    const [error] = this.cluster.member(id).fatal.splice(0);
    if (error instanceof UnappliedEntryError) return error;
    throw new Error(`not told as the fault of an entry: ${String(error)}`);
  }

  /** Starts these members with this configuration, and waits until all that run serve. */
  async restart(some: readonly string[], skips: readonly EntryName[]): Promise<void> {
    this.skips = skips;
    for (const id of some) await this.cluster.start(id);
    await this.serves();
  }

  async serves(): Promise<void> {
    for (const { id, replica } of this.cluster.members) {
      if (replica === undefined) continue;
      await this.cluster.until(`member ${id} answers`, () => (this.#isBack(id) ? true : undefined), 30_000);
      await this.cluster.outcome(this.cluster.replica(id).readBarrier());
    }
  }

  async flushes(id: string, { index }: EntryName): Promise<void> {
    await this.cluster.until('a flush', () => this.cluster.replica(id).status().flushedIndex >= index || undefined);
  }

  noteAt(id: string, key: string): string {
    return Buffer.from(this.cluster.replica(id).state.table('notes').get('all', key)?.value ?? '').toString();
  }

  events<Kind extends ReplicaEvent['kind']>(id: string, kind: Kind): Extract<ReplicaEvent, { kind: Kind }>[] {
    return this.cluster.member(id).events.filter((event): event is never => event.kind === kind);
  }

  #isBack(id: string): boolean {
    const { applied, fenced, leader, waitingFor } = this.cluster.replica(id).status();
    return leader !== '' && !fenced && waitingFor === '' && applied >= (this.skips[0]?.index ?? 0);
  }
}

describe('an entry that members cannot apply', () => {
  it('is skipped consistently when configured, even after a restart without the setting', async () => {
    const faulty = new FaultyCluster();
    const { cluster } = faulty;
    const entry = await faulty.trapped();
    await faulty.restart(ids, [entry]);
    await cluster.outcome(cluster.execute('a', note('after', '2')));
    expect(new Set(await cluster.hashes()).size).toBe(1);
    for (const id of ids) {
      expect([faulty.noteAt(id, 'before'), faulty.noteAt(id, 'trap'), faulty.noteAt(id, 'after')]).toEqual([
        '1',
        '',
        '2',
      ]);
      expect(faulty.events(id, 'entry-skipped')).toMatchObject([{ entry: formatEntryName(entry) }]);
      expect(faulty.events(id, 'command-skipped')).toMatchObject([
        { actor: 'test', origin: 'test', command: 'change-table notes', names: 'trap' },
      ]);
    }
    await cluster.until('the setting is of no use', () => faulty.events('a', 'skip-over')[0]);

    for (const id of ids) cluster.kill(id);
    await faulty.restart(ids, []);
    await cluster.outcome(cluster.execute('b', note('later', '3')));
    expect(new Set(await cluster.hashes()).size).toBe(1);
    expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);
    await cluster.stop();
  });

  it('crashes them at each start if the setting has the wrong hash', async () => {
    const faulty = new FaultyCluster();
    const entry = await faulty.trapped();
    const other = { ...entry, hash: '0123456789abcdef' };
    faulty.skips = [other, { ...entry, index: 1_000 }];
    for (const id of ids) await faulty.cluster.start(id);
    const setting = `storage.skipEntries: [${formatEntryName(entry)}]`;
    expect(await faulty.endsAt()).toEqual({ entry, setting });
    for (const id of ids) {
      expect(faulty.events(id, 'entry-skipped')).toEqual([]);
      const problems = new Set(
        faulty.events(id, 'skip-void').map(({ problem }) => problem.replace(/ends at \d$/, 'ends before it')),
      );
      expect(problems).toEqual(new Set(['the log ends before it', `the log has ${formatEntryName(entry)}`]));
    }
  });

  it('is skipped together with its retry, whose error names both entries', async () => {
    const faulty = new FaultyCluster();
    const { cluster } = faulty;
    const first = await faulty.trapped(2);
    faulty.skips = [first];
    for (const id of ids) await cluster.start(id);
    const { entry, setting } = await faulty.endsAt();
    expect(entry.index).toBe(first.index + 1);
    expect(setting).toBe(`storage.skipEntries: [${formatEntryName(first)}, ${formatEntryName(entry)}]`);
    await faulty.restart(ids, [first, entry]);
    expect(new Set(await cluster.hashes()).size).toBe(1);
    await cluster.stop();
  });

  it('is named by the error even if it cannot be decoded', () => {
    const skipped = new SkippedEntries({} as SkippedEntriesOptions);
    const entry = { index: 1, term: 1, hash: '0123456789abcdef', data: Buffer.from([1, 2, 3]) };
    expect(() => skipped.apply(new RegistryState(), entry)).toThrow(
      /^entry 1 of the log \(unreadable\) cannot be applied: batch: .*\[1:0123456789abcdef\] into/,
    );
  });

  it('is kept if a reachable member has applied it: the others fetch its state', async () => {
    const faulty = new FaultyCluster(['a', 'b'], ['c']);
    const { cluster } = faulty;
    const entry = await faulty.trapped();
    await faulty.restart(['a', 'b'], [entry]);
    await cluster.outcome(cluster.execute('a', note('after', '2')));
    expect(new Set(await cluster.hashes()).size).toBe(1);
    for (const id of ['a', 'b', 'c']) {
      expect([id, faulty.noteAt(id, 'trap')]).toEqual([id, 'secret']);
      expect(faulty.events(id, 'entry-skipped')).toEqual([]);
    }
    expect(faulty.events('a', 'skip-refused')).toMatchObject([{ entry: formatEntryName(entry), appliedBy: 'c' }]);
    await cluster.stop();
  });

  it('is kept even if the members that applied it no longer have the hash at that index', async () => {
    const able = ['c', 'd', 'e'];
    const faulty = new FaultyCluster(['a', 'b'], able);
    const { cluster } = faulty;
    const entry = await faulty.trapped();
    await cluster.leader();
    await cluster.outcome(cluster.execute('c', note('after', '2')));
    for (const id of able) await faulty.flushes(id, { ...entry, index: entry.index + 1 });
    for (const id of able) cluster.kill(id);
    await faulty.restart([...able, 'a', 'b'], [entry]);
    expect(new Set(await cluster.hashes()).size).toBe(1);
    for (const id of ['a', 'b']) {
      expect([id, faulty.noteAt(id, 'trap')]).toEqual([id, 'secret']);
      expect(faulty.events(id, 'entry-skipped')).toEqual([]);
    }
    await cluster.stop();
  });

  it('fences a member that applied it while unreachable, which then fetches the state of the leader', async () => {
    const faulty = new FaultyCluster(['a', 'b'], ['c']);
    const { cluster } = faulty;
    const entry = await faulty.trapped();
    await faulty.flushes('c', entry);
    cluster.kill('c');
    await faulty.restart(['a', 'b'], [entry]);
    expect([faulty.noteAt('a', 'trap'), faulty.noteAt('b', 'trap')]).toEqual(['', '']);
    await cluster.start('c');
    await cluster.until('it is found', () => faulty.events('c', 'fenced')[0]);
    await faulty.serves();
    expect(faulty.noteAt('c', 'trap')).toBe('');
    expect(new Set(await cluster.hashes()).size).toBe(1);
    await cluster.stop();
  });
});
