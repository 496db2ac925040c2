// Programs in other languages must not be able to tell the gateway from the service behind it.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, type TestContext } from 'vitest';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { root } from '../../kit/project/project.ts';
import { ChattyService, failure } from '../../kit/support/gateway/chatty-service.ts';
import { TestGateway } from '../../kit/support/gateway/gateway-harness.ts';

const programs = join(root, 'test/release/examples/gateway-clients');
const folder = new Scratch().path;
/** Compiling gRPC for the first time takes two minutes of two cores. */
const buildMs = 400_000;

/** What the client has seen of the service at this port. */
async function transcript(service: ChattyService, command: readonly string[], port: number): Promise<string> {
  const { cancelled, hanging } = service;
  const [file = '', ...args] = command;
  const client = spawn(file, [...args, `127.0.0.1:${port}`], { cwd: root, stdio: ['pipe', 'pipe', 'inherit'] });
  cleanUp(() => client.kill());
  const printed = text(client.stdout);
  const ended = once(client, 'exit');
  // The first such call ends by its deadline; the client cancels the second one when it reads a line.
  await expect.poll(() => service.hanging, { timeout: 60_000 }).toBe(hanging + 2);
  client.stdin.write('cancel\n');
  expect(await ended).toEqual([0, null]);
  await expect.poll(() => service.cancelled, { timeout: 10_000 }).toBe(cancelled + 2);
  return printed;
}

async function expectSame(command: readonly string[]): Promise<void> {
  const service = await ChattyService.start();
  const gateway = await TestGateway.start({ ports: [service.port] });
  const direct = await transcript(service, command, service.port);
  expect(direct.trim().split('\n')).toHaveLength(8);
  expect(JSON.parse(direct.split('\n')[1] ?? '')).toContain(failure.message);
  expect(await transcript(service, command, gateway.port)).toBe(direct);
}

function builtGo(context: TestContext): string {
  const file = join(folder, 'client');
  const options = { cwd: join(root, 'clients/go'), encoding: 'utf8', timeout: buildMs } as const;
  const env = { ...process.env, GOPROXY: 'off', GOTOOLCHAIN: 'local' };
  const go = (...args: string[]) => spawnSync('go', args, { ...options, env });
  if (go('mod', 'download').status !== 0) context.skip('needs Go 1.27 and `go mod download` in clients/go');
  const { status, stderr } = go('build', '-o', file, join(programs, 'client.go'));
  if (status !== 0) throw new Error(stderr);
  return file;
}

it('a client in Go sees the same through the gateway', (context) => expectSame([builtGo(context)]), buildMs + 120_000);

it('a client in Python sees the same through the gateway', async (context) => {
  const python = join(root, 'clients/python/.venv/bin/python');
  if (spawnSync(python, ['-c', 'import grpc']).status !== 0) {
    context.skip('needs Python 3.15 with grpcio: run `make -C clients/python programs`');
  }
  await expectSame([python, join(programs, 'client.py')]);
});

it('a client in JavaScript sees the same through the gateway', () =>
  expectSame([process.execPath, '--import', 'tsx', join(programs, 'client.ts')]));
