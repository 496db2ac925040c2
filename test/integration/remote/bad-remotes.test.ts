// However a remote cluster misbehaves, this one keeps working and reports it.
import { readFileSync } from 'node:fs';
import { createSecureServer } from 'node:http2';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ClusterFolder } from '../../../src/cli/serve/cluster-folder.ts';
import type { rollcall } from '../../../src/gen/rollcall.js';
import { FakeMember, type Stream, v1 } from '../../kit/doubles/fake-member.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { startPlace } from '../../kit/support/remote/places.ts';

const here = await startPlace('home');
await here.put('web', 1);

type Batch = rollcall.v1.WatchResponse.$Properties;
const { WATCH_BATCH_KIND_DELTA: delta, WATCH_BATCH_KIND_SNAPSHOT: snapshot } = v1.WatchBatchKind;

function put(id: string, { service = 'web', port = 80, metadata = {} } = {}): rollcall.v1.WatchEvent.$Properties {
  const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port }];
  const spec = { namespace: 'default', service, id, endpoints, metadata };
  return { kind: v1.WatchEventKind.WATCH_EVENT_KIND_PUT, instance: { spec } };
}

/** A fake remote that sends one valid instance to its first watch, and then runs `behave`. */
async function remoteThat(name: string, behave: (send: (batch: Batch) => void, stream: Stream) => void): Promise<void> {
  const member = await FakeMember.start({
    unary: () => v1.WhoAmIResponse.encode({ identity: 'anonymous' }),
    watch: (stream) =>
      stream.on('data', (bytes: Buffer) => {
        const { create } = v1.WatchRequest.decode(bytes);
        if (!create) return;
        const { resumeRevision, watchId = 0 } = create;
        const send = (batch: Batch): void =>
          void stream.write(Buffer.from(v1.WatchResponse.encode({ watchId, ...batch }).finish()));
        if (!resumeRevision) send({ kind: snapshot, toRevision: 1, events: [put('good')] });
        behave(send, stream);
      }),
  });
  await here.client.setRemote(name, { servers: [member.address] });
}

async function expectNamed(name: string, problem: RegExp): Promise<void> {
  await here.client.setPolicy('web', { fallback: { clusters: [name] } });
  const found = async () => (await here.client.listRemotes()).remotes.find((each) => each.name === name)?.problem;
  await expect.poll(found).toMatch(problem);
  const { stderr, stdout } = await here.cluster.cli('status');
  expect(stdout + stderr).toContain(`cluster ${name}, as member a sees it`);
  expect(stdout + stderr).not.toContain('\u001b]');
  await here.put('other', 1);
  expect((await here.client.resolve('web')).endpoints).toMatchObject([{ id: 'i1' }]);
  onTestFinished(async () => {
    await here.client.setRemote(name, null);
  });
}

const next = { kind: delta, fromRevision: 1, toRevision: 2 };
/** Large instances fill the limit with little work, so that the fake remote still responds to pings. */
const metadata = { filler: 'x'.repeat(8_000) };

it.each<[string, RegExp, Parameters<typeof remoteThat>[1]]>([
  ['garbage', /cannot be read/, (_send, stream) => stream.write(Buffer.from([0xff, 0xff, 0xff]))],
  ['stranger', /another service/, (send) => send({ ...next, events: [put('a'), put('b', { service: 'db' })] })],
  ['port', /port/, (send) => send({ ...next, events: [put('a', { port: 70_000 })] })],
  ['gap', /does not follow/, (send) => send({ ...next, fromRevision: 9, events: [put('a')] })],
  [
    'escape',
    /owned/,
    (send) => send({ kind: v1.WatchBatchKind.WATCH_BATCH_KIND_ENDED, errorMessage: '\u001b]0;owned\u0007' }),
  ],
  [
    'flood',
    /more than \d+ bytes of instances/,
    (send) => {
      for (let part = 0; part < 10; part++) {
        const events = Array.from({ length: 110 }, (_, i) => put(`i${part}-${i}`, { metadata }));
        send({ ...next, events, more: true });
      }
    },
  ],
])('keeps the last good instances after an invalid response (%s)', async (name, problem, behave) => {
  await remoteThat(name, behave);
  await expectNamed(name, problem);
  expect((await here.client.resolve('web', { cluster: name })).endpoints).toMatchObject([{ id: `${name}/good` }]);
});

it('reports a remote that hangs', async () => {
  const member = await FakeMember.start({ unary: () => 'hang' });
  await here.client.setRemote('silent', { servers: [member.address] });
  await here.cluster.clock.advanceDuring(expectNamed('silent', /no response within 2000 ms/));
  await here.cluster.clock.advanceUntil(() =>
    expect(here.cluster.logOf('a')).toMatch(/silent.*a remote cluster is unreachable/),
  );
});

it('reports a remote whose certificate has expired', async () => {
  const folder = new ClusterFolder(here.cluster.scratch.file('old'), Date.now() - 3 * 365 * 86_400_000);
  await folder.addAuthorities();
  const files = await folder.addInitialMember({ id: 'a', host: '127.0.0.1', port: 7_400 }, []);
  const [cert, key, ca] = ['member.crt', 'member.key', 'members-ca.crt'].map((name) =>
    readFileSync(join(files, name), 'utf8'),
  );
  const port = await listen(createSecureServer({ cert, key }));
  await here.client.setRemote('old', { servers: [`127.0.0.1:${port}`], ca });
  await expectNamed('old', /expired/);
});

it('reports a remote that points to the local cluster', async () => {
  await here.client.setRemote('mirror', { servers: [here.address] });
  await expectNamed('mirror', /members of this cluster/);
});

it.each(['table', 'json'])('`remote add` rejects the address of this cluster (%s)', async (format) => {
  const { exitCode, stderr, stdout } = await here.cluster.cli(`remote add self --servers ${here.address} -o ${format}`);
  expect([exitCode, stdout + stderr]).toEqual([2, expect.stringContaining('these are members of this cluster')]);
  expect((await here.client.listRemotes()).remotes.map(({ name }) => name)).not.toContain('self');
});
