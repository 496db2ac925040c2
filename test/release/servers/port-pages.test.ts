// Follows the pages that use `listen.web` or DNS of `rollcall dev`, or a Consul. A second member stands in for Consul.
import { spawnSync } from 'node:child_process';
import { expect, it, type TestContext } from 'vitest';
import { devDocument, startDev } from '../../kit/support/cli/rollcall-process.ts';
import { readText } from '../../kit/project/project.ts';
import { blocksOf, stepsOf } from '../../kit/support/docs/page-blocks.ts';
import { Reader } from '../../kit/support/docs/reader.ts';

interface Addresses {
  readonly server: string;
  readonly web: string;
  readonly dns: string;
}

async function startMember({ onTestFinished }: TestContext): Promise<Addresses> {
  const { process: dev } = await startDev();
  onTestFinished(() => dev.kill());
  return JSON.parse(devDocument.exec(dev.stdout)?.[0] ?? '') as Addresses;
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
      else for (const step of stepsOf(text)) await reader.type(step);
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

it.concurrent.for(['docs/guides/consul.md', 'docs/reference/http.md'])('%s works as written', async (path, context) => {
  await expectPageWorks(path, await startMember(context));
});

it.concurrent('docs/guides/dns.md works as written', async (context) => {
  if (spawnSync('dig', ['-v']).status !== 0) context.skip('needs dig');
  await expectPageWorks('docs/guides/dns.md', await startMember(context));
});

it.concurrent('docs/guides/sync.md copies both ways', async (context) => {
  const [rollcall, consul] = await Promise.all([startMember(context), startMember(context)]);
  await Promise.all([register(rollcall, 'web'), register(consul, 'cart')]);

  await expectPageWorks('docs/guides/sync.md', rollcall, consul.web);
  for (const side of [rollcall, consul]) expect(await servicesOf(side)).toEqual(['cart', 'web']);
});
