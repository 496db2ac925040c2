// A withdrawal succeeds only once every registered relay has it.
import { expect, it } from 'vitest';
import { programNameOf } from '../../../src/domain/security/relays.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { newRoot } from '../../kit/support/client/identities.ts';

const pay = { namespace: 'default', service: 'pay' };
/** Reports name a program by the start of its id. */
const relayId = 'r'.repeat(200);

/** `pay` has a rule and a registered relay. Like those of 0.2.0, the reports name no address. */
async function setUp() {
  const cluster = await startCluster();
  const client = cluster.client();
  const { identities } = client.access;
  const rootFile = async (name: string) => cluster.scratch.write(name, (await newRoot(name)).certificate);
  await cluster.must(`roots add ${await rootFile('old')} --force`);
  const rule = { mode: 'enforce', identity: '', callers: [] } as const;
  await identities.setCallers(pay, rule, { ifRevision: 0, reason: '', force: true });
  const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 1 }];
  const instance = { ...pay, id: relayId, endpoints, metadata: { 'rollcall-relay': 'loopback' } };
  await client.register({ instance, lifetime: { persistent: true } });
  const empty = { expiryTimeMs: 0, failure: '', roots: [], ownRoot: '', connections: [], callers: [] };
  const confirm = async (program: string): Promise<void> => {
    const report = { ...pay, ...empty, program, keptRule: undefined, keptTls: undefined };
    // The second report confirms the response to the first.
    for (const _ of [1, 2]) await identities.sync(report, new AbortController().signal);
  };
  return { cluster, confirm, identities, rootFile };
}

it('lets no other program of the service confirm in place of a relay', async () => {
  const { confirm, identities } = await setUp();
  const behind = async () => [(await identities.callers(pay)).behind, (await identities.trust()).behind];
  await confirm('job');
  expect(await behind()).toEqual([1, 1]);
  await confirm(programNameOf(relayId));
  expect(await behind()).toEqual([0, 0]);
});

it('fails a repeated replacement of the roots until the relay has them', async () => {
  const { cluster, confirm, rootFile } = await setUp();
  const replace = `roots add ${await rootFile('new')} --replace --force --timeout 1s`;
  for (const _ of [1, 2]) expect(await cluster.cli(replace)).toMatchObject({ exitCode: 7 });
  await confirm(programNameOf(relayId));
  await cluster.must(replace);
});
