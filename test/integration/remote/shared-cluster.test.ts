import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { noteLoopback } from '../../../src/cli/instances/loopback-note.ts';
import type { CliContext } from '../../../src/cli/context.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { startPlace } from '../../kit/support/remote/places.ts';

it('a remote that wants a token names the file for it, and then works', async () => {
  const tokens = new Scratch();
  const [home, far] = await Promise.all([
    startPlace('home', { configuration: `remoteTokens: ${tokens.path}` }),
    startPlace('far', { tls: true }),
  ]);
  await home.client.setRemote('far', { servers: [far.address], ca: readFileSync(far.cluster.tls.ca, 'utf8') });
  const report = async () => (await home.client.listRemotes()).remotes[0];
  await expect.poll(report).toMatchObject({ problem: expect.stringContaining(tokens.file('far.token')) });
  expect((await report())?.problem).toContain('`rollcall token create NAME`');
  tokens.write('far.token', await far.cluster.must('token create home'));
  await expect.poll(report).toMatchObject({ problem: '', identity: 'token:home' });
});

it.each([
  ['127.0.0.1', 'shared.example:7400', 1],
  ['127.0.0.1', '[::1]:7400', 0],
  ['10.0.0.7', 'shared.example:7400', 0],
])('an endpoint at %s in the cluster at %s causes %i warnings', (address, server, count) => {
  const messages: string[] = [];
  const context = { servers: [server], output: { message: (text: string) => void messages.push(text) } };
  const endpoints = [{ name: 'main', protocol: 'http', address, port: 80 }];
  noteLoopback(context as unknown as CliContext, { service: 'web', id: 'a', endpoints });
  expect(messages).toEqual(Array(count).fill(expect.stringContaining(`the cluster at ${server}`)));
});
