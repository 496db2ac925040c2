// The failures that other programs which follow Docker are known for. docker-sync.test.ts has those that need a member.
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { isUnusable, type SourceUpdate } from '../../../src/sync/connector.ts';
import { containerWatchTimes } from '../../../src/sync/registries/docker/container-watch.ts';
import { DockerSource } from '../../../src/sync/registries/docker/docker-source.ts';
import { containerIdsIn } from '../../../src/sync/registries/docker/own-container.ts';
import { SourceReader } from '../../../src/sync/source-reader.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { eventually, until } from '../../kit/fixtures/waiting.ts';
import { linesOf, remoteOf } from '../../kit/support/sync/helpers.ts';
import { idOf, type MockContainer, MockDocker } from './mock-docker.ts';

const { relistMs, resubscribeMs } = containerWatchTimes;
const up = 'web/a http://172.18.0.2:80 up';
const inspectionOfA = `/containers/${idOf('a')}/json`;
const labelled = (labels: Readonly<Record<string, string>>) => ({ labels: { 'rollcall.service': 'web', ...labels } });

let docker: MockDocker;
let clock: ManualClock;
let updates: SourceUpdate[];
let source: DockerSource;

beforeEach(async () => {
  [docker, clock, updates] = [await MockDocker.start(), new ManualClock(), []];
});

/** Follows the engine until the test ends. Its time stands still, so only events and `clock` cause updates. */
function read(settings: object = {}, ownIds: readonly string[] = []): SourceReader {
  const remote = { ...remoteOf({ kind: 'docker', url: docker.url, ...settings }), clock, memberHost: 'rollcall' };
  const [end, taken] = [new AbortController(), updates];
  source = new DockerSource(remote, () => Promise.resolve(ownIds));
  const reader: SourceReader = new SourceReader(source, clock, () =>
    queueMicrotask(() => taken.push(reader.take() as SourceUpdate)),
  );
  const running = reader.run(end.signal);
  onTestFinished(() => (end.abort(), running));
  return reader;
}

function lines(): readonly string[] | undefined {
  const last = updates.at(-1);
  return (
    last &&
    linesOf(last)
      .slice(1)
      .map((line) => line.replace(/_+([: ])/, '$1'))
  );
}

/** @param stepMs The time that passes before each look. */
function expectLines(expected: readonly unknown[], stepMs = 0): Promise<void> {
  return eventually(() => {
    clock.advance(stepMs);
    expect(lines()).toEqual(expected);
  }, 20_000);
}

async function lineOf(fields: Partial<MockContainer>, settings?: object, ownIds?: readonly string[]) {
  docker.set('a', fields);
  read(settings, ownIds);
  return (await until(lines)).join('\n');
}

it.each([
  [{ 'com.docker.compose.project': 'shop' }, '15', true],
  [{ 'com.docker.compose.project': 'shop' }, '9', false],
  [{ 'com.docker.compose.project': 'shop', 'com.docker.compose.oneoff': 'True' }, '15', false],
  [{ 'com.docker.compose.project': 'other' }, '15', false],
  [{}, '15', false],
  [{ name: 'rollcall' }, '15', true],
  [{ 'com.docker.compose.project': 'shop', 'com.docker.compose.service': 'db' }, '15', false],
])('a member with the labels %j and the signal %s withdraws the containers: %s', async (labels, signal, expected) => {
  docker.set('sync', { labels: { 'com.docker.compose.project': 'shop' } });
  docker.set('member', { labels: { 'com.docker.compose.service': 'rollcall', ...labels } });
  docker.set('c', { labels: { 'rollcall.service': 'cart' } });
  await lineOf({}, {}, ['sync']);
  docker.emit('member', 'kill', { signal });
  docker.emit('a', 'pause');
  docker.faults.set(`/containers/${idOf('a')}/json`, 'hangs');
  await eventually(() => expect(lines()).toContainEqual(expect.stringContaining('down')));
  expect([source.takeMemberStop(), source.takeMemberStop()]).toEqual([expected, false]);
});

const at = (port: number, requested = ''): Partial<MockContainer> => ({ published: [['', port]], requested });

it.each<[string, Partial<MockContainer>, Partial<MockContainer>, string, string?]>([
  ['one port', {}, {}, '', 'the network shop_default'],
  ['two ports', {}, { exposed: ['81/tcp'] }, ''],
  [
    'a second port of a container that is left out',
    {},
    { exposed: ['80/tcp', '81/tcp'] },
    '',
    'the network shop_default',
  ],
  [
    'a sidecar',
    { exposed: ['80/tcp', '81/tcp'], labels: { 'rollcall.service': 'web', 'rollcall.port': '80' } },
    { mode: `container:${idOf('a')}`, networks: {}, exposed: ['81/tcp'] },
    '',
  ],
  ['two networks', {}, { networks: { other: '172.19.0.2' } }, ''],
  ['random published ports', at(32_768), at(32_769), '10.0.0.7', '10.0.0.7'],
  ['a port in the range of another', at(8010, '8000-8010'), at(8011, '8010-8019'), '10.0.0.7', '10.0.0.7'],
  ['separate ranges', at(8000, '8000-8009'), at(8010, '8010-8019'), '10.0.0.7'],
  ['a fixed and a random port', at(8000, '8000'), at(32_768), '10.0.0.7'],
])('notes whether an old address can lead to another service, with %s', async (_, web, cart, hostAddress, place) => {
  docker.set('c', { ...cart, labels: { 'rollcall.service': 'cart' } });
  await lineOf(web, { hostAddress });
  const expected = place === undefined ? [] : [expect.stringContaining(`cart, web can get the same port of ${place}.`)];
  expect(updates[0]).toMatchObject({ notes: expected, warnings: [] });
  expect(source.confusableIds.length > 0).toBe(place !== undefined);
});

it('notes the port of a stopped container until it is removed', async () => {
  docker.set('c', { labels: { 'rollcall.service': 'cart' } });
  await lineOf({});
  const expectNotes = (count: number) =>
    eventually(() => {
      clock.advance(relistMs);
      expect([lines()?.length, updates.at(-1)?.notes?.length]).toEqual([1, count]);
    });
  docker.set('c', { status: 'exited', networks: { shop_default: '' } });
  // Newer engines send these in this order.
  docker.emit('c', 'disconnect', { name: 'shop_default' });
  docker.emit('c', 'die');
  await expectNotes(1);
  docker.emit('c', 'destroy');
  docker.delete('c');
  await expectNotes(0);
});

describe('labels', () => {
  it('describe the instance, and a container without them is not even inspected', async () => {
    docker.set('plain', { labels: {} });
    const labels = { 'rollcall.port': '9000', 'rollcall.protocol': 'grpc', 'rollcall.version': 'v2' };
    expect(await lineOf(labelled({ ...labels, 'rollcall.tags': 'a, b,' }))).toBe('web/a grpc://172.18.0.2:9000 up');
    expect(updates[0]?.services.get('web')).toMatchObject([
      { version: 'v2', tags: ['a', 'b'], place: 'container a', metadata: { 'rollcall-host': 'there', version: 'v2' } },
    ]);
    docker.emit('plain', 'start');
    docker.emit('a', 'die');
    await until(() => updates.length > 1);
    expect(docker.heard.join()).not.toContain('plain');
  });

  it.each<[Partial<MockContainer>, string]>([
    [{ exposed: ['53/udp'] }, 'it exposes no TCP port; set the label rollcall.port'],
    [{ exposed: ['80/tcp', '443/tcp'] }, 'it exposes the ports 80, 443; set the label rollcall.port'],
    [labelled({ 'rollcall.port': '65536' }), 'rollcall.port is invalid; write the port inside the container'],
    [labelled({ 'rollcall.protocol': 'HTTP/2' }), 'rollcall.protocol is invalid'],
    [labelled({ 'rollcall.version': 'v'.repeat(1_000) }), 'rollcall.version is invalid'],
    [labelled({ 'rollcall.tags': 't'.repeat(1_000) }), 'rollcall.tags is invalid'],
    [labelled({ 'rollcall.service': '' }), 'rollcall.service is invalid'],
    [labelled({ 'rollcall.prot': '80' }), 'rollcall.prot is unknown; write one of rollcall.service, rollcall.port'],
    [labelled({ 'com.docker.compose.oneoff': 'True' }), 'it is from `docker compose run`'],
  ])('skip only their own container, with a reason: %#', async (fields, reason) => {
    docker.set('b', fields);
    expect((await lineOf({})).split('\n').sort((x) => (x === up ? -1 : 1))).toEqual([
      up,
      expect.stringContaining(reason),
    ]);
    expect([...(updates[0]?.services.values() ?? [])].flat().filter(isUnusable)).toMatchObject([{ original: 'b' }]);
  });

  it('cause a warning if no container has them', async () => {
    read();
    expect((await until(() => updates[0])).warnings).toEqual(['no running container has the label rollcall.service']);
  });
});

describe('the address', () => {
  const networks = { shop_z: '10.3.0.2', shop_m: '10.2.0.2', a_private: '10.1.0.2' };
  const inShop = { 'com.docker.compose.project': 'shop' };

  it.each<[string, Readonly<Record<string, string>>, object, readonly string[], string]>([
    ['the first network that the sync shares', {}, {}, ['gone', 'sync'], '10.2.0.2:80 up'],
    ["the label's network", { 'rollcall.network': 'shop_z' }, { network: 'shop_m' }, ['sync'], '10.3.0.2:80 up'],
    ['the full name of the setting', {}, { network: 'a_private' }, ['sync'], '10.1.0.2:80 up'],
    ["never another project's network", { ...inShop, 'rollcall.network': 'z' }, {}, ['apart'], 'it and the sync to'],
    ["Compose's short name", { ...inShop, 'rollcall.network': 'z' }, {}, ['sync'], '10.3.0.2:80 up'],
    ['the setting, if the sync cannot find its container', inShop, { network: 'z' }, ['gone'], '10.3.0.2:80 up'],
    ['never a guess', {}, {}, [], 'or by --network; it is in a_private, shop_m, shop_z'],
    ['never another network than the named one', { 'rollcall.network': 'x' }, {}, ['sync'], 'the network x'],
    ['never a network that the sync lacks', {}, {}, ['apart'], 'connect it to a network of the sync'],
  ])('is %s', async (_, labels, settings, ownIds, expected) => {
    docker.set('sync', { labels: {}, networks: { shop_z: '10.3.0.9', shop_m: '10.2.0.9' } });
    docker.set('apart', { labels: {}, networks: { other: '10.4.0.9' } });
    expect(await lineOf({ ...labelled(labels), networks }, settings, ownIds)).toContain(expected);
  });

  it.each<[Partial<MockContainer>, object, string]>([
    [{ names: { Aliases: ['a___________'] } }, {}, 'docker-a___________'],
    [{ names: { DNSNames: ['a', 'a___________'] } }, {}, 'docker-a___________'],
    [{}, {}, 'main'],
    [
      { names: { Aliases: ['a___________'] }, ...labelled({ 'rollcall.network': 'shop_default' }) },
      { hostAddress: '10.0.0.7' },
      'main',
    ],
  ])('names its container if the DNS of each caller knows that: %#', async (fields, settings, name) => {
    await lineOf(fields, settings);
    expect(updates[0]?.services.get('web')).toMatchObject([{ endpoints: [{ name, address: '172.18.0.2' }] }]);
  });

  it('of the sync is found by its mounts, and then by its host name', () => {
    const [id, short] = ['a1'.repeat(32), 'b2'.repeat(6)];
    const mount = (folder: string): string => `9 8 8:1 ${folder}/hostname /etc/hostname rw - ext4 /dev/sda1 rw\n`;
    const other = `7 6 0:5 / /var/lib/docker/containers/${'c3'.repeat(32)}/mounts/shm rw - tmpfs shm rw\n`;
    expect(containerIdsIn(other + mount(`/var/lib/docker/containers/${id}`), short)).toEqual([id, short]);
    expect(containerIdsIn(mount(`/overlay-containers/${id}/userdata`), 'web')).toEqual([id]);
    expect(containerIdsIn(other, 'web')).toEqual([]);
  });

  it.each<[Partial<MockContainer>, string]>([
    [
      {
        published: [
          ['::', 30_001],
          ['0.0.0.0', 30_002],
        ],
      },
      'http://10.0.0.7:30002 up',
    ],
    [{ published: [['', 30_001]] }, 'http://10.0.0.7:30001 up'],
    [
      {
        published: [
          ['127.0.0.1', 30_001],
          ['10.9.0.7', 30_002],
        ],
      },
      'http://10.9.0.7:30002 up',
    ],
    [{ published: [['127.0.0.1', 30_001]] }, 'its port 80 is published only on loopback; publish it on 10.0.0.7'],
    [{}, 'its port 80 is not published'],
    [{ mode: 'host', networks: { host: '' } }, 'http://10.0.0.7:80 up'],
    [labelled({ 'rollcall.network': 'shop_default' }), up],
  ])('for other hosts is never empty or loopback: %j', async (fields, expected) => {
    expect(await lineOf(fields, { hostAddress: '10.0.0.7' })).toContain(expected);
  });

  it("in the host's network needs the host's address", async () => {
    expect(await lineOf({ mode: 'host', networks: { host: '' } })).toContain('start the sync with --host-address');
  });

  it('is that of the container whose network it uses, as long as that one runs', async () => {
    docker.set('vpn', { labels: {} });
    expect(await lineOf({ mode: `container:${idOf('vpn')}`, networks: {} })).toBe(up);
    docker.set('vpn', { startedAt: '2026-01-01T00:00:00.75Z' });
    docker.emit('vpn', 'restart');
    await expectLines([expect.stringContaining('the container whose network it uses has stopped')]);
  });

  it('follows networks that are attached and detached later', async () => {
    expect(await lineOf({ networks: {} })).toContain('it has no IPv4 address');
    docker.set('a', { networks: { shop_default: '172.18.0.2' } });
    docker.emit('a', 'connect');
    await expectLines([up]);
    docker.faults.set(inspectionOfA, 'hangs');
    docker.emit('a', 'disconnect', { name: 'shop_default' });
    await expectLines([expect.stringContaining('it has no IPv4 address')]);
  });
});

describe('the status', () => {
  it.each<[Partial<MockContainer>, string]>([
    [{ health: 'healthy' }, up],
    [{ health: 'starting' }, up.replace(/up$/, 'starting')],
    [{ health: 'unhealthy' }, up.replace(/up$/, 'down')],
    [{ health: 'healthy', status: 'paused' }, up.replace(/up$/, 'down')],
    [{ status: 'restarting' }, ''],
  ])('follows %j', async (fields, expected) => {
    expect(await lineOf(fields)).toBe(expected);
  });

  it('comes from the inspection, even if a health event is wrong or missing', async () => {
    await lineOf({ health: 'healthy' });
    docker.emit('a', 'health_status: unhealthy');
    await until(() => docker.heard.filter((path) => path === inspectionOfA).length === 2);
    expect(lines()).toEqual([up]);
    docker.set('a', { health: 'unhealthy' });
    await expectLines([up.replace(/up$/, 'down')], relistMs);
  });

  it.each([
    [undefined, '15'],
    ['SIGQUIT', '3'],
    ['SIGRTMIN+3', '37'],
    ['2', '9'],
  ])('is draining from the stop signal %s or SIGKILL, and needs no inspection', async (stopSignal, signal) => {
    await lineOf(stopSignal === undefined ? {} : { stopSignal });
    docker.faults.set(inspectionOfA, 'hangs');
    docker.emit('a', 'kill', { signal });
    await expectLines([up.replace(/up$/, 'draining')]);
    docker.emit('a', 'die');
    await expectLines([]);
  });

  it('is down from a pause, which needs no inspection', async () => {
    await lineOf({});
    docker.faults.set(inspectionOfA, 'hangs');
    docker.emit('a', 'pause');
    await expectLines([up.replace(/up$/, 'down')]);
  });

  it('stays draining if its stop has no timeout', async () => {
    await lineOf({ stopTimeout: -1 });
    docker.emit('a', 'kill', { signal: '15' });
    await expectLines([up.replace(/up$/, 'draining')]);
    clock.advance(3_600_000);
    docker.set('b');
    docker.emit('b', 'start');
    await expectLines([up.replace(/up$/, 'draining'), expect.stringMatching(/up$/)]);
  });

  it('ignores a reload, and is up again once the container survives its stop signal or restarts', async () => {
    await lineOf({});
    const count = updates.length;
    docker.emit('a', 'kill', { signal: '1' });
    await until(() => updates.length > count);
    expect(lines()).toEqual([up]);
    for (const isRestart of [false, true]) {
      docker.emit('a', 'kill', { signal: '15' });
      await expectLines([up.replace(/up$/, 'draining')]);
      if (isRestart) docker.set('a', { startedAt: '2026-01-02T00:00:00Z' });
      docker.emit('a', 'start');
      await expectLines([up], isRestart ? 0 : relistMs);
    }
  });
});

describe('the engine', () => {
  it('chooses the API version, also after an upgrade', async () => {
    const reader = read();
    await expectLines([]);
    docker.stop();
    await until(() => (clock.advance(resubscribeMs), reader.problem.includes('start Docker')));
    docker.version = '1.52';
    docker.set('a');
    await docker.listen();
    await expectLines([up], resubscribeMs);
    expect(reader.problem).toBe('');
  });

  it('is subscribed to before it is listed, and listed again in case an event was lost', async () => {
    await lineOf({});
    expect(docker.heard.filter((path) => path !== '/_ping')).toEqual(['/events', '/containers/json', inspectionOfA]);
    docker.delete('a');
    await expectLines([], relistMs);
  });

  it('may cut the stream of events, which is no failure', async () => {
    await lineOf({});
    clock.advance(resubscribeMs);
    docker.delete('a');
    docker.cutStreams();
    await eventually(() => (clock.advance(1), expect(lines()).toEqual([])));
    docker.set('a');
    docker.emit('a', 'start');
    await expectLines([up]);
    expect(updates.map(({ kind }) => kind)).not.toContain('list-after-restart');
  });

  it('may fail for one container, which affects no other', async () => {
    docker.set('b');
    docker.faults.set(`/containers/${idOf('b')}/json`, 500);
    expect(await lineOf({})).toBe(up);
    expect(updates[0]?.warnings).toEqual([expect.stringMatching(/^the container b_+ is left out: .* 500: a fault/)]);
  });
});
