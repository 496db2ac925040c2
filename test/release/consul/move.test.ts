// Follows docs/guides/move.md from a real Consul and back. The tests are its steps, and run in order.
import assert from 'node:assert/strict';
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { eventually } from '../../kit/fixtures/waiting.ts';
import { readText } from '../../kit/project/project.ts';
import { blockStarting, commandsOf } from '../../kit/support/docs/page-blocks.ts';
import type { TerminalCommand } from '../../kit/support/docs/terminal.ts';
import { Caller } from './caller.ts';
import { type Client, clients, Datacenter } from './datacenter.ts';
import type { Machine } from './machine.ts';

vi.setConfig({ testTimeout: 400_000 });

/** `web` is defined in a file, and `cart` registers once through the API. */
const ports = { web: 8_080, cart: 8_081 } as const;
const keys = ['app/Domain Admins', 'app/café', 'app/'.padEnd(2_048, 'k')];
const member = '10.0.0.1:7403';
const callers: Caller[] = [];
let datacenter: Datacenter;
let server: Machine;
let sync: TerminalCommand;
let failing: Client | undefined;

const block = (start: string): string => blockStarting('docs/guides/move.md', start);

beforeAll(async () => {
  datacenter = await Datacenter.open();
  ({ server } = datacenter.machines);
  const machines = clients.map((name) => datacenter.machines[name]);
  const healthOf = (port: number): string => `http://localhost:${port}/health`;
  for (const machine of machines) {
    const check = `check { http = "${healthOf(ports.web)}", interval = "1s" }`;
    machine.write('/etc/consul.d/web.hcl', `service {\n  name = "web"\n  port = ${ports.web}\n  ${check}\n}\n`);
    for (const port of Object.values(ports)) {
      await machine.serve(port, (_, response) =>
        response.writeHead(failing === machine.name ? 503 : 200).end(machine.name),
      );
    }
  }
  await datacenter.start('consul');
  const cart = { Name: 'cart', Port: ports.cart, Check: { HTTP: healthOf(ports.cart), Interval: '1s' } };
  for (const machine of machines) await machine.api('PUT agent/service/register', cart);
  for (const key of keys) await server.api(`PUT kv/${encodeURI(key)}`, key);
  for (const service of Object.keys(ports)) {
    await eventually(async () => assert.equal((await server.dig(`${service}.service.consul`)).length, 2));
    callers.push(...machines.map((machine) => new Caller(machine, service)));
  }
});

afterEach(() => assert.deepEqual(new Set(callers.flatMap(({ failures }) => failures.splice(0))), new Set()));

afterAll(() => Promise.all(callers.map((caller) => caller.stop())));

async function expectCallsReach(names: readonly Client[]): Promise<void> {
  const addresses = names.map((name) => datacenter.machines[name].address);
  for (const caller of callers) caller.reached = [];
  await eventually(async () => {
    for (const { machine, reached, service } of callers)
      expect(reached, `${machine.name} to ${service}`).toEqual(names);
    for (const { machine, service } of callers)
      expect(await machine.dig(`${service}.service.consul`)).toEqual(addresses);
  }, 60_000);
}

async function expectCallsFollowChecks(): Promise<void> {
  for (failing of [undefined, 'alpha', undefined, 'beta', undefined] as const) {
    await expectCallsReach(clients.filter((name) => name !== failing));
  }
}

async function startSync(): Promise<void> {
  const [dryRun = '', start] = commandsOf(block('rollcall import'));
  await server.outputOf(dryRun);
  sync = server.start(`exec ${start}`);
  await eventually(async () => {
    for (const host of [member, '127.0.0.1:8500']) {
      for (const service of Object.keys(ports)) {
        expect((await server.http(host, `GET /v1/health/service/${service}?passing`)).body).toHaveLength(2);
      }
    }
  });
}

async function expectSyncRemoved(unused: string): Promise<void> {
  await sync.interrupt();
  await server.outputOf(block('rollcall sync remove'));
  expect((await server.http(unused, 'GET /v1/catalog/services')).body).toEqual({ consul: [] });
  await expectCallsReach(clients);
}

/** The machines have no systemd, so this runs the command of the unit. The cluster has only the first member. */
async function replaceAgent(name: Client, commands: string): Promise<void> {
  const machine = datacenter.machines[name];
  const unit = must(
    /^ExecStart=(?:\S*\/)?(.*)$/m.exec(readText('cluster-configs/rollcall-agent.service'))?.[1],
    'a unit',
  );
  const state = 'STATE_DIRECTORY=/var/lib/rollcall-agent';
  const actions: Readonly<Record<string, () => Promise<void>>> = {
    'systemctl disable --now consul': () => datacenter.stopAgent(name, 'SIGTERM'),
    'systemctl disable --now rollcall-agent': () => datacenter.stopAgent(name, 'SIGTERM'),
    'systemctl enable --now consul': () => datacenter.startAgent(name, 'consul'),
    'systemctl enable --now rollcall-agent': () =>
      datacenter.startAgent(name, 'rollcall', `env $(cat defaults) ${state} ${unit}`),
  };
  for (const caller of callers) caller.isAgentRestarting = caller.machine === machine;
  for (const command of commandsOf(
    commands.replace(/,\S+ > /, ' > ').replaceAll('/etc/default/rollcall-agent', 'defaults'),
  )) {
    await (actions[command]?.() ?? machine.outputOf(command));
  }
  for (const caller of callers) caller.isAgentRestarting = false;
}

async function expectKeys(machine: Machine, names: readonly string[], query: string = ''): Promise<void> {
  for (const key of names) expect((await machine.api(`GET kv/${encodeURI(key)}?raw${query}`)).body).toBe(key);
}

it('copies services and keys', async () => {
  await datacenter.startServer('rollcall');
  server.write('sync.yaml', block('registries:'));
  await startSync();
  expect(await server.outputOf(block('consul kv export |'))).toContain(`${keys.length} created`);
});

it.each(clients)('moves %s while calls run', async (name) => {
  await replaceAgent(name, block('echo ROLLCALL_MEMBERS'));
  await expectCallsFollowChecks();
  await expectKeys(datacenter.machines[name], keys);
});

it('leaves no copy in Consul', () => expectSyncRemoved('127.0.0.1:8500'));

it('keeps the copied keys in exports and backups', async () => {
  const { alpha } = datacenter.machines;
  for (const format of ['yaml', 'json']) {
    await server.outputOf(`rollcall config export --format ${format} | rollcall config import - --namespace ${format}`);
    await expectKeys(alpha, keys, `&ns=${format}`);
  }
  await server.outputOf('rollcall snapshot save backup');
  await alpha.api('DELETE kv/app/?recurse');
  await server.outputOf('rollcall snapshot restore backup --into-running --keys app/');
  for (const key of keys) expect(await server.outputOf(`rollcall config get '${key}'`)).toContain(key);
});

it('copies services and keys back', async () => {
  await datacenter.machines.alpha.api('PUT kv/new', 'new');
  await startSync();
  await server.outputOf(block('consul kv export -http-addr'));
  await expectKeys(server, [...keys, 'new']);
});

it.each(clients)('moves %s back while calls run', async (name) => {
  await replaceAgent(name, block('consul leave'));
  await expectCallsFollowChecks();
});

it('leaves no copy in Rollcall', () => expectSyncRemoved(member));
