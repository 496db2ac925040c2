// Compares the gateway's CPU time per request with that of a minimal node:http proxy. See `--help`.
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startRegistry } from '../../src/testkit/index.ts';
import { RollcallClient } from '../../src/client/client.ts';
import { freePorts } from '../../test/kit/fixtures/free-ports.ts';
import { killOnExit } from '../../test/kit/processes/launcher.ts';
import { readOptions, integerOption } from '../command-line.ts';
import { median, send, usedSeconds } from './gateway/proxy-load.ts';

const help = `Usage: npm run bench -- gateway-cost [options]    (after npm run build)

Sends calls in turn through the gateway and through a plain pipe of node:http, and prints the median processor time of
a call of each. Linux only.

  --rounds N    rounds per proxy (default 10)
  --calls N     calls per round (default 5000)
`;

const { values } = readOptions({
  options: {
    rounds: { type: 'string', default: '10' },
    calls: { type: 'string', default: '5000' },
    help: { type: 'boolean', default: false },
  },
});

async function ready(args: readonly string[]): Promise<ChildProcess> {
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  killOnExit(child);
  for await (const text of child.stdout) if (String(text).includes('"serves"')) break;
  child.stdout.resume();
  return child;
}

async function main(): Promise<void> {
  if (values.help) {
    process.stdout.write(help);
    return;
  }
  const rounds = integerOption('rounds', values.rounds, 1);
  const calls = integerOption('calls', values.calls, 1);
  const body = 'x'.repeat(200);
  const instance = createServer((_request, response) => response.end(body)).listen(0, '127.0.0.1');
  // A plain pipe does not survive a connection that ends between two rounds.
  instance.keepAliveTimeout = 600_000;
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-gateway-cost-'));
  const registry = await startRegistry();
  const client = new RollcallClient({ servers: registry.address });
  const [gatewayPort = 0, pipePort = 0] = await freePorts(2);
  const { port } = instance.address() as AddressInfo;
  const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port }];
  await client.register({ instance: { service: 'web', id: 'a', endpoints }, lifetime: { persistent: true } });
  const file = join(directory, 'gateway.yaml');
  const registryLine = `registry: { servers: ["${registry.address}"] }`;
  writeFileSync(file, `listen: 127.0.0.1:${gatewayPort}\nanonymous: true\n${registryLine}\nservices: { web: {} }\n`);
  const gateway = await ready([join(import.meta.dirname, '../../dist/cli/launcher.cjs'), 'gateway', '--config', file]);
  const pipe = await ready(['--import', 'tsx', 'scripts/bench/gateway/pipe.ts', `${pipePort}`, `${port}`]);
  const subjects = [
    { name: 'gateway', child: gateway, port: gatewayPort, path: '/web/', costs: [] as number[] },
    { name: 'plain pipe', child: pipe, port: pipePort, path: '/', costs: [] as number[] },
  ];
  for (const subject of subjects) await send({ port: subject.port, path: subject.path }, calls);
  for (let round = 0; round < rounds; round++) {
    for (const { child, costs, path, port: to } of subjects) {
      const before = usedSeconds(child);
      await send({ port: to, path }, calls);
      costs.push(((usedSeconds(child) - before) / calls) * 1e6);
    }
  }
  const [ours = 0, plain = 0] = subjects.map(({ costs }) => median(costs));
  for (const { costs, name } of subjects) process.stdout.write(`${name}: ${median(costs).toFixed(0)} µs a call\n`);
  process.stdout.write(`the gateway takes ${(ours / plain).toFixed(2)} times as much\n`);
  gateway.kill();
  pipe.kill();
  client.close();
  instance.close();
  await registry.stop();
  rmSync(directory, { recursive: true, force: true });
}

await main();
