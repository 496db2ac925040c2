import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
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
