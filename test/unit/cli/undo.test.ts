// `undo` and `history`, through a follower of three members on virtual time.
import { beforeEach, describe, expect, it } from 'vitest';
import { assert, must } from '../../../src/base/assert.ts';
import { restoreLimits } from '../../../src/domain/limits/restore-limits.ts';
import type { CliIo } from '../../../src/cli/context.ts';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { jsonDocuments } from '../../../src/cli/output/json-documents.ts';
import { runCli } from '../../../src/cli/program.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import type { Channel } from '../../../src/client/connection/channel.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { allMethods } from '../../../src/registry/api/methods/all.ts';
import { encode } from '../../../src/registry/api/methods/encode.ts';
import { parseRestoreInstances } from '../../../src/registry/api/restore/parse-restore.ts';
import { callable, checks, put, register, tcp, ttl } from '../../kit/doubles/consul-checks.ts';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';
import { Captured, testIo } from '../../kit/fixtures/run-cli.ts';

let cluster: ConsulCluster;
let client: RollcallClient;
let actor: string;

/** Calls the method entries as `actor`. An error fails the test. */
const channel: Channel = {
  call: (path, request, respond) => {
    const method = allMethods.find(({ rpc, service }) => path === `/rollcall.v1.${service}/${rpc}`);
    assert(method !== undefined && 'handle' in method, path);
    const services = must(cluster.services.get(cluster.follower), 'a follower');
    const apis = {
      ...services,
      access: services.access.admin,
      problems: { list: () => expect.unreachable() },
      countUnknownFields: () => undefined,
    };
    void method
      .handle(apis, request, { actor, origin: '10.0.0.9:1' })
      .then((response) => respond(null, encode(method.write, response)));
    return { cancel: () => undefined };
  },
  stream: () => expect.fail('no command opens a stream'),
  close: () => undefined,
};
const runtime = () => ({ clock: cluster.clock, random: cluster.random, connect: () => channel });

async function cli(line: string, prompt?: CliIo['prompt']) {
  const [stdout, stderr] = [new Captured(), new Captured()];
  const exitCode = await cluster.outcome(
    runCli(line.split(' '), testIo({ stdout, stderr, prompt, runtime: runtime() })),
  );
  return { exitCode, stdout: stdout.text, stderr: stderr.text };
}

/** The outcome by instance id. */
async function undo(options: string = '--since 10m'): Promise<Record<string, string>> {
  const { stdout } = await cli(`undo --yes --output json ${options}`);
  const { instances } = jsonDocuments['rollcall.undo.v1'].parse(JSON.parse(stdout));
  return Object.fromEntries(instances.map(({ key, outcome }) => [key.id, outcome]));
}

function instanceAt(id: string, port: number, more: object = {}) {
  return { service: 'web', id, endpoints: [{ name: 'main', protocol: 'http', address: '10.0.0.1', port }], ...more };
}

const add = (...args: Parameters<typeof instanceAt>) =>
  cluster.outcome(client.register({ instance: instanceAt(...args), lifetime: { persistent: true } }));
const remove = (id: string, service: string = 'web') => cluster.outcome(client.deregister({ service, id }));
const stored = async () => (await cluster.outcome(client.discover({ service: 'web' }))).instances;

async function addAndRemove(...args: Parameters<typeof instanceAt>): Promise<void> {
  await add(...args);
  await remove(args[0], instanceAt(...args).service);
}

beforeEach(async () => {
  actor = 'root';
  cluster = await ConsulCluster.started();
  client = new RollcallClient({ servers: 'a:2', ...runtime() });
  return () => client.close();
});

describe('undo', () => {
  it('changes nothing without a confirmation', async () => {
    await addAndRemove('a', 1, { metadata: { rack: '7' } });
    const preview = await cli('undo --since 10m');
    expect(preview.exitCode).toBe(exitCodes.usage);
    expect(preview.stdout).toMatch(/web +a +root +main=http:\/\/10.0.0.1:1 +restore\n/);
    expect(await cli('undo --since 10m --dry-run --yes')).toMatchObject({ exitCode: 0 });
    expect(await cli('undo --since 10m', async () => 'n')).toMatchObject({ exitCode: exitCodes.other });
    expect(await stored()).toEqual([]);
    expect((await cli('undo --since 10m', async () => 'y')).stdout).toContain('restored 1 instance\n');
    expect(await stored()).toMatchObject([{ id: 'a', metadata: { rack: '7' } }]);
    expect(callable(cluster)).toEqual(['a']);
    expect(await undo()).toEqual({ a: 'registered' });
  });

  it('skips an id that is registered during the confirmation prompt', async () => {
    await addAndRemove('a', 1);
    const ask = () => client.register({ instance: instanceAt('a', 2), lifetime: { persistent: true } }).then(() => 'y');
    expect((await cli('undo --since 10m', ask)).stdout).toContain('restored 0 instances\n');
    expect(await stored()).toMatchObject([{ endpoints: [{ port: 2 }] }]);
  });

  it('selects the last removals by time, identity and service', async () => {
    await addAndRemove('old', 1);
    await cluster.run(6_000);
    actor = 'token:script';
    await addAndRemove('a', 2);
    await addAndRemove('twice', 3);
    await addAndRemove('p', 4, { service: 'pay' });
    actor = 'root';
    await addAndRemove('twice', 3);
    expect(await undo('web --since 5s --by token:script')).toEqual({ a: 'restored' });
    expect(await undo('--since 5s')).toEqual({ a: 'registered', p: 'restored', twice: 'restored' });
  });

  it('lists leased instances and copies, but no expired ones', async () => {
    for (const id of ['leased', 'expired'])
      await cluster.outcome(client.register({ instance: instanceAt(id, 1), lifetime: { ttlMs: 1_000 } }));
    await remove('leased');
    await addAndRemove('copy', 2, { metadata: { 'rollcall-sync': 'k8s' } });
    await cluster.run(4_000);
    expect(await undo()).toEqual({ leased: 'leased', copy: 'managed' });
    expect(await stored()).toEqual([]);
  });

  it('skips an address that another instance has taken', async () => {
    await addAndRemove('replaced', 1);
    await add('successor', 1);
    await addAndRemove('reused', 2);
    await add('x', 2, { namespace: 'other', service: 'db' });
    await addAndRemove('first', 3);
    await addAndRemove('last', 3, { service: 'pay' });
    expect(await undo()).toEqual({ replaced: 'occupied', reused: 'occupied', first: 'occupied', last: 'restored' });
    expect((await cli('undo --since 10m')).stdout).toContain('its address is in use by other/db/x');
  });

  it('restores services that shared a port', async () => {
    for (const service of ['web', 'admin', 'stays']) await add(service, 1, { service });
    for (const service of ['web', 'admin']) await remove(service, service);
    await add('stays', 1, { service: 'stays', version: '2' });
    expect(await undo()).toEqual({ web: 'restored', admin: 'restored' });
  });

  it('restores several instances of one service that shared a port', async () => {
    for (const id of ['writer', 'reader', 'stays']) await add(id, 1);
    for (const id of ['writer', 'reader']) await remove(id);
    for (const ID of ['primary', 'replica']) await register(cluster, { ID, Port: 2 });
    for (const id of ['primary', 'replica']) await put(cluster, `agent/service/deregister/${id}`);
    expect(Object.values(await undo())).toEqual(['restored', 'restored', 'restored', 'restored']);
    expect(await stored()).toHaveLength(5);
  });

  it('skips an instance that would hide another owner of its port', async () => {
    await add('old', 1);
    await cluster.outcome(client.register({ instance: instanceAt('leased', 1), lifetime: { ttlMs: 60_000 } }));
    await remove('old');
    expect(await undo()).toEqual({ old: 'occupied' });
  });

  it('restores more instances than fit one request', async () => {
    const instances = Array.from({ length: restoreLimits.removalsMax + 1 }, (_, i) => instanceAt(`i${i}`, i + 1));
    await cluster.outcome(
      Promise.all(instances.map((instance) => client.register({ instance, lifetime: { persistent: true } }))),
    );
    await cluster.outcome(Promise.all(instances.map(({ id }) => client.deregister({ service: 'web', id }))));
    await undo();
    expect(await stored()).toHaveLength(instances.length);
    const removals = instances.map((key) => ({ key, revision: 1 }));
    expect(() => parseRestoreInstances(rollcall.v1.RestoreInstancesRequest.encode({ removals }).finish())).toThrow(
      'removals',
    );
  });

  it('restores nothing for a revision without that removal', async () => {
    const { incarnation } = await add('a', 1);
    await remove('a');
    for (const revision of [incarnation, Number.MAX_SAFE_INTEGER]) {
      const removals = [{ key: { namespace: 'default', service: 'web', id: 'a' }, revision }];
      expect(await cluster.outcome(client.restoreInstances({ removals }))).toEqual([{ outcome: 'unknown' }]);
    }
  });
});

describe('a restored instance', () => {
  it('gets no calls until its probe passes, even if it is the only one', async () => {
    await addAndRemove('a', 1, { check: { kind: 'tcp', intervalMs: 1_000 } });
    cluster.closedPorts.add(1);
    await undo();
    await cluster.run(4_000);
    expect([await stored(), callable(cluster)]).toMatchObject([[{ status: 'starting' }], []]);
    cluster.closedPorts.clear();
    await cluster.run(6_000);
    expect(callable(cluster)).toEqual(['a']);
  });

  it('fails its TTL check until it reports', async () => {
    await add('other', 2);
    await addAndRemove('a', 1, { check: { kind: 'ttl' } });
    await undo();
    await cluster.run(3_000);
    expect(callable(cluster)).toEqual(['other']);
    await cluster.outcome(client.reportHealth({ service: 'web', id: 'a' }));
    await cluster.run(1_000);
    expect(callable(cluster)).toEqual(['a', 'other']);
  });

  it('is a Consul registration again, with critical checks', async () => {
    await register(cluster, { Checks: [tcp('port', 1, { Status: 'passing' }), ttl('alive', '1h')] });
    await put(cluster, 'agent/service/deregister/web');
    cluster.closedPorts.add(1);
    await undo();
    expect(await checks(cluster)).toMatchObject({ port: 'critical', alive: 'critical' });
    await put(cluster, 'agent/check/pass/alive');
    expect(callable(cluster)).toEqual([]);
    cluster.closedPorts.clear();
    await cluster.run(5_000);
    expect(callable(cluster)).toEqual(['web@10.0.0.1']);
  });

  it('returns with its Consul node', async () => {
    const node = { Node: 'db1', Address: '10.0.0.5' };
    const check = { CheckID: 'manual', Name: 'manual', Status: 'passing' };
    await put(cluster, 'catalog/register', {
      ...node,
      NodeMeta: { rack: '7' },
      Service: { Service: 'web', Port: 80 },
      Check: check,
    });
    await put(cluster, 'catalog/deregister', node);
    await undo();
    expect(await cluster.json('health/service/web?passing')).toMatchObject([{ Node: { Meta: { rack: '7' } } }]);
  });

  it('does not duplicate a Consul id that has moved to another address', async () => {
    for (const Address of ['10.0.0.2', '10.0.0.3']) await register(cluster, { Address });
    expect(await undo()).toEqual({ 'web@10.0.0.2': 'registered' });
    await put(cluster, 'agent/service/deregister/web');
    expect(await undo()).toEqual({ 'web@10.0.0.2': 'registered', 'web@10.0.0.3': 'restored' });
  });
});

it('permissions limit history and undo, and check headers survive', async () => {
  const check = { kind: 'http', headers: [{ name: 'Authorization', value: 'top-secret' }] };
  await addAndRemove('a', 1, { check });
  await addAndRemove('hidden', 2, { service: 'pay' });
  const read = 'read service default/web';
  await cluster.enforce({
    reader: [read],
    other: [read, 'register service default/x'],
    web: [read, 'register service default/web'],
  });
  for (const name of ['reader', 'other']) {
    actor = `token:${name}`;
    const { stdout } = await cli('history --since 10m --output json');
    expect(JSON.parse(stdout)).toMatchObject({ truncated: false, changes: [{ removedInstance: { id: 'a' } }, {}] });
    expect(stdout).not.toMatch(/top-secret|hidden/);
  }
  expect(await cli('undo --since 10m --yes')).toMatchObject({ exitCode: exitCodes.denied });
  expect(await stored()).toEqual([]);
  actor = 'token:web';
  expect(await undo()).toEqual({ a: 'restored' });
  expect(await stored()).toMatchObject([{ check }]);
  expect((await cli('history --limit 1 --wide')).stdout).toMatch(/token:web +\S+ +undo /);
});
