// The rules of a sync, between two registries in memory, on virtual time.
import { setImmediate as nextTurn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type Copy,
  omitted,
  type SourceUpdate,
  type Original,
  SyncError,
  type Target,
} from '../../../src/sync/connector.ts';
import { Mirror, mirrorTimes } from '../../../src/sync/mirror.ts';
import { Owner } from '../../../src/sync/owner.ts';
import { relistSourceMs, retryMsMax } from '../../../src/sync/source-reader.ts';
import { ServiceNames } from '../../../src/sync/names.ts';
import { cases, firstSeed } from '../../kit/project/effort.ts';
import { markedId } from '../../../src/sync/registries/exported-copies.ts';
import type { Remote } from '../../../src/sync/registries/remote-http.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { registry } from '../../kit/support/sync/helpers.ts';
import { MemoryTarget } from './memory-target.ts';

const waitMs = 85_000;

/** `web/1` is up, `web/1!` is down, and `web/1*` is a copy. */
function newsOf(kind: SourceUpdate['kind'], names: readonly string[]): SourceUpdate {
  const services = new Map<string, Original[]>();
  for (const name of names) {
    const [, service = '', id, mark] = /^([^/]+)(?:\/([\w~-]+)([!*])?)?$/.exec(name) ?? [];
    const metadata = mark === '*' ? { 'rollcall-sync': 'any' } : {};
    const found =
      id === undefined ? [] : [{ id, endpoints: [], metadata, status: mark === '!' ? 'down' : 'up' } as const];
    services.set(service, [...(services.get(service) ?? []), ...found]);
  }
  return { kind, services };
}

class World {
  readonly clock = new ManualClock();
  readonly target = new MemoryTarget();
  readonly mirror: Mirror;
  /** How often the source was opened. */
  follows = 0;
  /** The number of the last acknowledged `report`. */
  acknowledged = 0;
  #reports = 0;
  /** The initial list of the next `follow`; undefined makes it fail. */
  listed: readonly string[] | undefined;
  #tell: ((news: SourceUpdate | Error) => void) | undefined;

  constructor(
    present: readonly string[],
    {
      cluster = 'ours',
      drainDelayMs = 0,
      fields = {},
      staysOpen = false,
      takesOver = false,
      before = undefined as Mirror['status'] | undefined,
    } = {},
  ) {
    for (const [service, all] of newsOf('list', present).services) {
      for (const each of all)
        this.target.copies.set(`${service}/${each.id}`, this.target.copyOf(service, each as Original, '', cluster));
    }
    this.mirror = new Mirror({
      direction: 'import',
      source: { staysOpen, follow: () => this.#follow() },
      target: this.target,
      names: new ServiceNames(registry(fields), 'import'),
      clock: this.clock,
      waitMs,
      drainDelayMs,
      warnings: () => [],
      owner: new Owner('ours', takesOver),
      before,
      onChanged: () => undefined,
    });
  }

  async start(listed: readonly string[] | undefined): Promise<this> {
    this.listed = listed;
    void this.mirror.run(new AbortController().signal);
    await nextTurn();
    return this;
  }

  async list(names: readonly string[], kind: SourceUpdate['kind'] = 'list'): Promise<void> {
    this.listed = names;
    await this.tell(newsOf(kind, names));
  }

  async report(...names: readonly string[]): Promise<void> {
    const number = ++this.#reports;
    await this.tell({ ...newsOf('events', names), acknowledge: () => void (this.acknowledged = number) });
  }

  async tell(news: SourceUpdate | Error): Promise<void> {
    if (news instanceof Error) this.listed = undefined;
    this.#tell?.(news);
    await nextTurn();
  }

  async pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= 1_000) {
      this.clock.advance(1_000);
      await nextTurn();
    }
  }

  async *#follow(): AsyncGenerator<SourceUpdate> {
    this.follows += 1;
    if (this.listed === undefined) throw new SyncError('the source is down');
    yield newsOf('list', this.listed);
    for (;;) {
      const news = await new Promise<SourceUpdate | Error>((resolve) => (this.#tell = resolve));
      if (news instanceof Error) throw news;
      yield news;
    }
  }
}

const inStep = (names: readonly string[]): Promise<World> => new World(names).start(names);
const many = (count: number): string[] => Array.from({ length: count }, (_, i) => `big/${100 + i}`);

describe('a mirror', () => {
  it('writes new copies before removing old ones, and skips unchanged ones', async () => {
    const world = await new World(['web/1', 'db/1']).start(['web/2', 'db/1']);
    expect(world.target.log).toEqual(['+web/2', '-web/1']);
    await world.pass(2 * mirrorTimes.rereadTargetMs);
    expect(world.target.log).toHaveLength(2);
  });

  it('skips copies and unselected services', async () => {
    const fields = { import: ['web*', 'db'], except: ['web-test'] };
    const world = await new World([], { fields }).start(['web/1', 'web/2*', 'web-test/1', 'DB/1!', 'cart/1']);
    expect(world.target.names).toEqual(['db/1!', 'web/1']);
  });

  it('changes nothing before the first list, however long that takes', async () => {
    const world = await new World(['web/1', 'web/2']).start(undefined);
    await world.pass(3 * waitMs);
    expect(world.target.log).toEqual([]);
    expect(world.mirror.status).toMatchObject({ problem: 'the source is down', currentMs: 0 });
  });

  it('rewrites the copies that the target has forgotten, also while the source fails', async () => {
    const world = new World([]);
    const { target } = world;
    const isLost = ({ id, service }: Copy): boolean => !target.copies.has(`${service}/${id}`);
    target.renewal = { everyMs: 5_000, renew: (copies) => Promise.resolve(copies.filter(isLost)) };
    await world.start(['web/1', 'web/2']);
    await world.tell(new SyncError('cut'));
    target.copies.delete('web/2');
    await world.pass(5_000);
    expect(target.log).toEqual(['+web/1', '+web/2', '+web/2']);
  });

  it.each([
    ['keeps expiring copies current', 'ours', ['web/1']],
    ['leaves the copies of another cluster alone', 'theirs', ['web/2']],
  ])('%s while the target cannot be listed, and acknowledges nothing', async (_, cluster, names) => {
    const world = new World([]);
    const { target } = world;
    const isLost = ({ id, service }: Copy): boolean => !target.copies.has(`${service}/${id}`);
    target.renewal = { everyMs: 5_000, renew: (copies) => Promise.resolve(copies.filter(isLost)) };
    await world.start(['web/1', 'web/2']);
    target.copies.set('web/2', target.copyOf('web', { id: '2', status: 'up' }, '', cluster));
    await world.pass(mirrorTimes.rereadTargetMs);
    target.read = () => Promise.reject(new SyncError('no list'));
    await world.pass(mirrorTimes.rereadTargetMs);
    target.copies.delete('web/1');
    await world.report('web/1');
    await world.pass(5_000 + retryMsMax);
    expect([target.names, world.mirror.status.problem, world.acknowledged]).toEqual([names, 'no list', 0]);
  });

  it('reads a target again when it reports a change', async () => {
    const world = new World([]);
    let report = (): void => undefined;
    world.target.untilChanged = () => new Promise((resolve) => (report = resolve));
    await (await world.start(['web/1'])).pass(1_000);
    world.target.copies.clear();
    report();
    await nextTurn();
    expect(world.target.names).toEqual(['web/1']);
  });

  it('keeps the copies of a service while it cannot be read', async () => {
    const world = await inStep(['web/1']);
    await world.tell({
      kind: 'list',
      services: new Map([['web', [{ id: '*', reason: 'hidden', isUnreadable: true }]]]),
    });
    await world.pass(2 * waitMs);
    expect(world.mirror.status).toMatchObject({ copies: 1, leftOutInstances: [{ reason: 'hidden' }] });
    await world.list(['web/2']);
    expect(world.target.names).toEqual(['web/2']);
  });

  it('removes an omitted copy at once, and does not report it', async () => {
    const world = await inStep(['web/1']);
    (world.target as Target).copyOf = (_, { id }) => omitted(id);
    await world.list(['web/1!']);
    expect(world.mirror.status).toMatchObject({ copies: 0, leftOut: 0 });
  });

  it("warns if it finds nothing, and prefers the source's explanation", async () => {
    const world = await inStep([]);
    expect(world.mirror.status.warnings).toEqual([expect.stringMatching(/^no instance .* `scope`/)]);
    await world.tell({ ...newsOf('list', []), warnings: ['no such path'] });
    await world.tell(newsOf('events', []));
    expect(world.mirror.status.warnings).toEqual(['no such path']);
    await world.list(['web/1']);
    expect(world.mirror.status.warnings).toEqual([]);
    const named = await new World([], { fields: { import: ['web', 'bd'] } }).start(['WEB/1', 'db/1']);
    expect(named.mirror.status.warnings).toEqual([expect.stringContaining('no instance of bd was')]);
  });

  it('repairs copies that were removed or changed externally', async () => {
    const world = await inStep(['web/1', 'web/2']);
    world.target.copies.delete('web/1');
    world.target.copies.set('web/2', world.target.copyOf('web', { id: '2', status: 'down' }));
    await world.pass(mirrorTimes.rereadTargetMs);
    expect(world.target.names).toEqual(['web/1', 'web/2']);
  });

  it('recovers from a missed event by relisting', async () => {
    const world = await inStep(['web/1']);
    world.listed = ['web/1', 'web/2'];
    await world.pass(relistSourceMs);
    await world.tell(newsOf('events', []));
    expect(world.target.names).toEqual(['web/1', 'web/2']);
  });

  it('reports rejected copies, and retries them only after rereading the target', async () => {
    const world = new World([]);
    world.target.rejected.add('web/1');
    await (await world.start(['web/1', 'web/2'])).pass(10_000);
    expect(world.target.log).toEqual(['+web/1', '+web/2']);
    expect(world.mirror.status).toMatchObject({ copies: 1, leftOutInstances: [{ id: '1', reason: 'taken' }] });
    world.target.rejected.clear();
    await world.pass(mirrorTimes.rereadTargetMs);
    expect(world.mirror.status).toMatchObject({ copies: 2, leftOut: 0 });
  });

  it('keeps the service in use when two names collide', async () => {
    const world = await new World([]).start(['a:b/1']);
    await world.list(['a:b/1', 'a-b/2']);
    expect(world.target.names).toEqual(['a-b/1']);
    expect(world.mirror.status.leftOutInstances).toMatchObject([
      { id: '2', reason: expect.stringContaining('rename') },
    ]);
    const renamed = await new World([], { fields: { rename: { 'A:B': 'c' } } }).start(['a:b/1', 'a-b/2']);
    expect(renamed.target.names).toEqual(['a-b/2', 'c/1']);
  });
});

describe('the acknowledgement of a drain', () => {
  it('waits for a failing target, while the source stays open', async () => {
    const world = await new World([], { staysOpen: true }).start(['web/1']);
    world.target.isDown = true;
    await world.pass(relistSourceMs);
    await world.report('web/1!');
    await world.pass(retryMsMax);
    expect([world.acknowledged, world.mirror.status.problem]).toEqual([0, 'the target is down']);
    world.target.isDown = false;
    await world.pass(retryMsMax);
    expect([world.acknowledged, world.follows, world.target.names]).toEqual([1, 1, ['web/1!']]);
  });

  it('waits for the drain delay after another process has stopped', async () => {
    const before = (await inStep(['web/1!'])).mirror.status;
    const world = await new World(['web/1!'], { before, drainDelayMs: 30_000 }).start(['web/1!']);
    await world.report('web/1!');
    await world.pass(29_000);
    expect(world.acknowledged).toBe(0);
    await world.pass(1_000);
    expect(world.acknowledged).toBe(1);
  });

  it('waits for the drain delay, which holds back no other change', async () => {
    const world = await new World([], { drainDelayMs: 30_000 }).start(['web/1']);
    await world.report('db/1');
    await world.report('web/1!');
    await world.pass(29_000);
    await world.report('db/2');
    expect([world.acknowledged, world.target.names]).toEqual([1, ['db/2', 'web/1!']]);
    await world.pass(1_000);
    expect(world.acknowledged).toBe(2);
    await world.pass(29_000);
    expect(world.acknowledged).toBe(3);
  });

  it('waits until a copy that cannot be changed is removed, while other services stay current', async () => {
    const world = await inStep(['web/1', 'db/1']);
    world.target.rejected.add('web/1');
    world.target.irremovable.add('web/1');
    await world.report('web/1!');
    await world.report('db/2');
    expect([world.acknowledged, world.target.names]).toEqual([0, ['db/2', 'web/1']]);
    expect(world.mirror.status.warnings).toEqual(['web/1 cannot be removed, and still gets calls: forbidden']);
    world.target.irremovable.clear();
    await world.pass(mirrorTimes.rereadTargetMs);
    expect([world.acknowledged, world.target.names, world.mirror.status.warnings]).toEqual([2, ['db/2'], []]);
  });
});

describe('a removal', () => {
  it('is immediate if the source reports it, even for the last instance or for many', async () => {
    const world = await inStep(['web/1', ...many(20)]);
    await world.tell(newsOf('events', ['web', 'big']));
    expect(world.target.names).toEqual([]);
  });

  it('is immediate if its original now has a copy with another id, even after a restart', async () => {
    const world = await new World([]).start(['web/1']);
    world.target.copyOf = (service) => ({ service, id: 'moved', isCallable: true, content: '' });
    await world.list(['web/1'], 'list-after-restart');
    expect(world.target.names).toEqual(['web/moved']);
  });

  it('of the last instance is delayed and reported if it is only missing from a list', async () => {
    const world = await inStep(['web/1', 'web/2', 'db/1']);
    await world.list(['web/1']);
    const waiting = [{ reason: 'last', copies: 1, untilMs: world.clock.wallMs() + waitMs }];
    expect(world.mirror.status.waiting).toEqual(waiting);
    await world.pass(waitMs - 1_000);
    expect(world.target.names).toEqual(['db/1', 'web/1']);
    await world.pass(1_000);
    expect([world.target.names, world.mirror.status.waiting]).toEqual([['web/1'], []]);
  });

  it('of the last instance proceeds once there is a replacement', async () => {
    const world = await inStep(['web/1', 'db/1', 'cart/1']);
    await world.list(['cart/1']);
    await world.list(['cart/1', 'web/2']);
    expect(world.target.names).toEqual(['cart/1', 'db/1', 'web/2']);
    world.target.others.add('db');
    await world.pass(1_000);
    expect(world.target.names).toEqual(['cart/1', 'web/2']);
  });

  it.each([
    [9, 20, false],
    [10, 20, true],
    [19, 200, false],
    [20, 200, true],
  ])('of %i of %i instances is delayed: %s', async (gone, all, waits) => {
    const rest = many(all - gone).map((name) => `other-${name}`);
    const world = await inStep([...many(gone), ...rest.slice(1), 'big/1!']);
    await world.list([...rest.slice(1), 'big/1!']);
    expect(world.target.names).toHaveLength(waits ? all : all - gone);
    expect(world.mirror.status.waiting).toMatchObject(waits ? [{ reason: 'many', copies: gone }] : []);
  });

  it('of many instances is immediate while others serve, in the source or in the target', async () => {
    const world = await inStep(many(24));
    await world.list(many(12));
    expect(world.target.names).toEqual(many(12));
    await world.list([]);
    expect(world.target.names).toEqual(many(12));
    world.target.others.add('big');
    await world.pass(1_000);
    expect(world.target.names).toEqual([]);
  });

  it('of many instances is immediate if they were replaced or not callable', async () => {
    const world = await inStep(many(20));
    const next = many(20).map((name) => `${name}0`);
    await world.list(next);
    expect(world.target.names).toEqual(next);
    await world.list(['big/1', ...next.map((name) => `${name}!`)]);
    await world.list(['big/1']);
    expect(world.target.names).toEqual(['big/1']);
  });

  it('is not triggered by an empty response, even if the services have other instances', async () => {
    const world = await inStep(['web/1', 'db/1']);
    world.target.others.add('web').add('db');
    await world.list([]);
    await world.pass(60_000);
    await world.list(['web/1', 'db/1']);
    await world.pass(waitMs);
    expect(world.target.log).toEqual([]);
  });

  it('is delayed after a source restart, while instances register again', async () => {
    const world = await inStep(['web/1', 'web/2', 'web/3']);
    await world.list(['web/1'], 'list-after-restart');
    await world.tell(newsOf('events', ['web/1', 'web/2']));
    await world.pass(waitMs - 1_000);
    expect(world.target.log).toEqual([]);
    await world.pass(1_000);
    expect(world.target.log).toEqual(['-web/3']);
  });

  it('never happens while the source is failing, and its delay counts from the first absence', async () => {
    const world = await inStep(['web/1', 'web/2', 'db/1']);
    await world.list(['web/1', 'web/2']);
    await world.tell(new SyncError('cut'));
    await world.pass(3 * waitMs);
    expect(world.target.log).toEqual([]);
    for (let failures = 0; failures < 8; failures++) {
      await world.tell(new SyncError('cut'));
      world.listed = ['web/1'];
      await world.pass(10_000);
    }
    expect(world.target.log).toEqual(['-db/1']);
    await world.pass(10_000);
    expect(world.target.names).toEqual(['web/1']);
  });
});

describe('copies of another cluster', () => {
  it('are left unchanged', async () => {
    const world = await new World(['web/1', 'web/2'], { cluster: 'production' }).start(['web/1', 'web/3']);
    await world.pass(2 * waitMs);
    expect(world.target.log).toEqual([]);
    expect(world.mirror.status.problem).toMatch(/another cluster of Rollcall \(production\).*--take-over/);
  });

  it.each([
    ['whose hashes depend on it, as for Dubbo', '', true],
    ['that begin with the same 64 characters', 'x'.repeat(64), false],
  ])('are replaced at once if their ids name the cluster: ids %s', async (_, prefix, hashesCluster) => {
    const copy = (cluster: string, id: string): string =>
      `web/${markedId({ cluster, config: registry({}) } as Remote, { id: prefix + id, endpoints: [], status: 'up' }, hashesCluster ? cluster : '')}`;
    const world = new World([copy('former', '1'), copy('former', '2')], { cluster: 'former', takesOver: true });
    await world.start([copy('ours', '1')]);
    expect(world.target.log).toEqual([`+${copy('ours', '1')}`, `-${copy('former', '1')}`]);
    await world.report(copy('ours', '1'), copy('ours', '2'));
    expect(world.target.names).toEqual([copy('ours', '1'), copy('ours', '2')].sort());
  });

  it('are taken over once, and kept until instances have had time to register', async () => {
    const world = await new World(['web/1', 'web/2'], { cluster: 'former', takesOver: true }).start(['web/1']);
    await world.pass(waitMs - 1_000);
    expect(world.target.log).toEqual(['+web/1']);
    await world.pass(1_000);
    expect(world.target.names).toEqual(['web/1']);
    world.target.copies.set('db/1', world.target.copyOf('db', { id: '1', status: 'up' }, '', 'third'));
    await world.pass(mirrorTimes.rereadTargetMs);
    expect(world.mirror.status.problem).toContain('third');
  });
});

it('converges after any updates and failures, and never removes a copy whose original exists', async () => {
  const name = fc.constantFrom(...['a', 'b', 'c'].flatMap((service) => [1, 2, 3].map((id) => `${service}/${id}`)));
  const action = fc.constantFrom('list', 'list-after-restart', 'events', 'source fails', 'target fails');
  const step = fc.record({ names: fc.uniqueArray(name), action, seconds: fc.constantFrom(1, 2, 30) });
  await fc.assert(
    fc.property(fc.array(step, { minLength: 1, maxLength: 8 }), async (steps) => {
      const world = await inStep([]);
      for (const { action: what, names, seconds } of steps) {
        const from = world.target.log.length;
        world.target.isDown = what === 'target fails';
        if (what === 'source fails') await world.tell(new SyncError('cut'));
        else if (what === 'events') await world.list(['a', 'b', 'c', ...names], what);
        else await world.list(names, what === 'list' ? what : 'list-after-restart');
        await world.pass(seconds * 1_000);
        const wrong = world.target.log
          .slice(from)
          .filter((line) => what === 'source fails' || names.some((each) => line === `-${each}`));
        expect(wrong).toEqual([]);
      }
      const { names = [] } = steps.at(-1) ?? {};
      world.target.isDown = false;
      await world.list(names);
      await world.pass(waitMs + 2 * retryMsMax);
      expect([world.target.names, world.mirror.status.copies]).toEqual([names.toSorted(), names.length]);
    }),
    { numRuns: cases(200), seed: firstSeed },
  );
});
