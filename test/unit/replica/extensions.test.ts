// Adds a new kind of record without changing src/: a table, a leader task and a reader.
import { expect, it } from 'vitest';
import { tablesLevel } from '../../../src/domain/feature-levels.ts';
import { fields, text, varint } from '../../../src/base/encoding/record-shape.ts';
import type { LeaderTask, LeaderTaskContext } from '../../../src/core/replica/leader-task.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import type { Table } from '../../../src/core/state-machine/tables/table.ts';
import { type CommandBody, stateMachineLimits } from '../../../src/core/state-machine/types.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';
import { othersOf, started } from './cluster-helpers.ts';

const command = fields<{ id: string; by: number }>({ id: text, by: varint });

/** Sums by id. */
const sums: Table<{ id: string; by: number }, { sum: number }> = {
  name: 'sums',
  commands: command,
  results: fields({ sum: varint }),
  changesMax: 20,
  apply: (turn, { id, by }) => {
    const sum = Number(Buffer.from(turn.get('all', id)?.value ?? '0').toString()) + by;
    turn.put('all', id, Buffer.from(String(sum)), 'added');
    return { sum };
  },
};

function add(id: string, by: number): CommandBody {
  const bytes = Buffer.concat([Buffer.from([id.length]), Buffer.from(id), Buffer.from([by])]);
  return { kind: 'change-table', table: 'sums', command: bytes };
}

/** Counts how often a member becomes leader. */
class CountLeaders implements LeaderTask {
  readonly #parts: LeaderTaskContext;
  #isNew = false;
  constructor(parts: LeaderTaskContext) {
    this.#parts = parts;
  }
  lead(): void {
    this.#isNew = true;
  }
  follow(): void {
    this.#isNew = false;
  }
  applied(): void {}
  tick(): void {
    if (!this.#isNew || this.#parts.state().featureLevel < tablesLevel) return;
    this.#isNew = false;
    this.#parts.propose(add('leaders', 1), 'a new leader').catch(() => undefined);
  }
}

it('an external table, leader task and reader survive a leader change, a restart and a snapshot', async () => {
  const levels = { min: 1, max: 5 };
  const cluster = new MemoryCluster({
    levels,
    logKeepBytes: 4 * 1024,
    segmentBytes: 64 * 1024,
    createState: () => new RegistryState(stateMachineLimits, levels, [sums]),
    leaderTasks: (parts) => [new CountLeaders(parts)],
  });
  const sumAt = (id: string, key: string): number =>
    Number(Buffer.from(cluster.replica(id).state.table('sums').get('all', key)?.value ?? '').toString());
  const write = (id: string, body: CommandBody) => cluster.outcome(cluster.execute(id, body));
  const leader = await started(cluster);
  const [follower = '', lagging = ''] = othersOf(cluster, leader);
  await cluster.until('the level of tables', () => cluster.replica(leader).state.featureLevel === 5 || undefined);

  // A reader: it follows the sums of one member.
  const { feed } = cluster.replica(follower);
  const seen: string[] = [];
  let revision = cluster.replica(follower).state.position.revision;
  const read = async (): Promise<void> => {
    revision = await cluster.outcome(feed.next(revision, 'sums', 'all', new AbortController().signal));
  };
  const from = revision;
  await write(follower, add('x', 3));
  await read();
  const changes = feed.after(from, 'sums', 'all');
  if (changes === 'forgotten') throw new Error('nothing is forgotten yet');
  for (const { id, after = '' } of changes) seen.push(`${id}=${Buffer.from(after).toString()}`);
  expect(seen).toContain('x=3');

  // A snapshot: one member is down while the log is compacted past it.
  cluster.crash(lagging);
  for (let i = 0; i < 200; i++) await write(leader, add('x', 1));
  await cluster.run(1_000);
  await cluster.start(lagging);
  await cluster.until('it has caught up', () => sumAt(lagging, 'x') === 203 || undefined);
  expect(cluster.member(lagging).replaced.length).toBeGreaterThan(0);

  // A new leader, and a restart of the former one.
  const leaders = sumAt(follower, 'leaders');
  cluster.crash(leader);
  await cluster.until('another leader', () => sumAt(follower, 'leaders') > leaders || undefined);
  await cluster.start(leader);
  await cluster.until('it is back', () => sumAt(leader, 'leaders') > leaders || undefined);
  expect(sumAt(leader, 'x')).toBe(203);
  expect(new Set(await cluster.hashes()).size).toBe(1);
  expect(feed.after(0, 'sums', 'all')).toBe('forgotten');

  // The table has forgotten what happened since `from`, so it cannot tell that a scope has not changed.
  const reached = await cluster.outcome(feed.next(from, 'sums', 'unchanged', new AbortController().signal));
  expect(feed.after(reached, 'sums', 'unchanged')).toBe('forgotten');
  await cluster.stop();
});
