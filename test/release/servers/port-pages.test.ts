// Follows the pages that use `listen.web` or DNS of `rollcall dev`, or a Consul. A second member stands in for Consul.
import { spawnSync } from 'node:child_process';
import { expect, it, type TestContext, vi } from 'vitest';
import { devDocument, startDev } from '../../kit/support/cli/rollcall-process.ts';
import { freePorts } from '../../kit/processes/free-ports.ts';
import { readText, root } from '../../kit/project/project.ts';
import { blocksOf, blockStarting, type Step, stepsOf } from '../../kit/support/docs/page-blocks.ts';
import { Reader } from '../../kit/support/docs/reader.ts';
import { isInstalled, TerminalCommand } from '../../kit/support/docs/terminal.ts';

interface Addresses {
  readonly server: string;
  readonly web: string;
  readonly dns: string;
}

/** Needs Consul's program, so it has a test of its own. */
const exportsKeys = 'consul kv export ';

async function startMember({ onTestFinished }: TestContext): Promise<Addresses> {
  const { process: dev } = await startDev();
  onTestFinished(() => dev.kill());
  return JSON.parse(devDocument.exec(dev.stdout)?.[0] ?? '') as Addresses;
}

/** A sync goes on until the page says to stop it. */
function stopped(step: Step): Step {
  if (!step.command.startsWith('rollcall sync --config')) return step;
  return { ...step, output: ['...syncing this registry...', '^C'] };
}

async function expectPageWorks(path: string, { dns, server, web }: Addresses, consul = ''): Promise<void> {
  const page = readText(path)
    .replaceAll('127.0.0.1:7403', web)
    .replaceAll('127.0.0.1:8500', consul)
    .replaceAll('-p 7453', `-p ${dns.split(':')[1]}`);
  const reader = await Reader.of(page);
  try {
    await reader.type({ command: `set -a; ROLLCALL_SERVER=${server}`, output: undefined });
    for (const { file, text } of blocksOf(page)) {
      if (file !== undefined) reader.write(file, text);
      else if (!text.startsWith(exportsKeys)) for (const step of stepsOf(text)) await reader.type(stopped(step));
    }
  } finally {
    await reader.leave();
  }
}

async function register({ web }: Addresses, name: string): Promise<void> {
  const body = JSON.stringify({ Name: name, Address: '10.0.0.7', Port: 80 });
  expect((await fetch(`http://${web}/v1/agent/service/register`, { method: 'PUT', body })).status).toBe(200);
}

async function servicesOf({ web }: Addresses): Promise<string[]> {
  const services = Object.keys((await (await fetch(`http://${web}/v1/catalog/services`)).json()) as object);
  return services.filter((name) => name !== 'consul').sort();
}

it.concurrent.for(['docs/consul.md', 'docs/reference/http.md'])('%s works as written', async (path, context) => {
  await expectPageWorks(path, await startMember(context));
});

it.concurrent('docs/dns.md works as written', async (context) => {
  if (spawnSync('dig', ['-v']).status !== 0) context.skip('needs dig');
  await expectPageWorks('docs/dns.md', await startMember(context));
});

it.concurrent('docs/move.md leaves no copy behind, and docs/sync.md copies both ways', async (context) => {
  const [rollcall, consul] = await Promise.all([startMember(context), startMember(context)]);
  await Promise.all([register(rollcall, 'web'), register(consul, 'cart')]);

  await expectPageWorks('docs/move.md', rollcall, consul.web);
  expect([await servicesOf(rollcall), await servicesOf(consul)]).toEqual([['web'], ['cart']]);

  await expectPageWorks('docs/sync.md', rollcall, consul.web);
  for (const side of [rollcall, consul]) expect(await servicesOf(side)).toEqual(['cart', 'web']);
});

it.concurrent('docs/move.md copies the keys of a real Consul', async (context) => {
  if (!isInstalled('consul')) context.skip('needs consul');
  const [{ server }, [http, lan, raft]] = await Promise.all([startMember(context), freePorts(3)]);
  const used = `-http-port ${http} -serf-lan-port ${lan} -server-port ${raft}`;
  const unused = '-dns-port -1 -grpc-port -1 -serf-wan-port -1 -hcl disable_update_check=true';
  const agent = new TerminalCommand(`exec consul agent -dev -bind 127.0.0.1 ${used} ${unused}`, root, process.env);
  const reader = await Reader.of('');
  context.onTestFinished(async () => void (await Promise.all([reader.leave(), agent.end()])));
  const put = async () =>
    (await fetch(`http://127.0.0.1:${http}/v1/kv/web/colour`, { method: 'PUT', body: 'green' })).ok;
  await vi.waitFor(async () => expect({ isPut: await put(), log: agent.output }).toMatchObject({ isPut: true }), {
    timeout: 40_000,
  });

  await reader.type({
    command: `set -a; ROLLCALL_SERVER=${server} CONSUL_HTTP_ADDR=127.0.0.1:${http}`,
    output: undefined,
  });
  for (const step of stepsOf(blockStarting('docs/move.md', exportsKeys))) await reader.type(step);
  await reader.type({ command: 'rollcall config get web/colour', output: ['green'] });
});
