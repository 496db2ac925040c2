// Calls that need the current feature level, on a member that has just started.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { supportedLevels } from '../../../src/domain/feature-levels.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import { must } from '../../../src/base/assert.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { until } from '../../kit/fixtures/waiting.ts';

const startMsMax = 60_000;
let directory: string;
let cluster: Cluster;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'rollcall-restarted-'));
  cluster = new Cluster({ directory, members: await planMembers(3) });
  cluster.startAll();
  await cluster.leader(startMsMax);
}, startMsMax);

afterAll(async () => {
  await cluster.stop();
  rmSync(directory, { recursive: true, force: true });
});

it('config writes and drains never fail permanently on a starting member or a new cluster', async () => {
  const [member] = cluster.members;
  const { id, client: port } = must(member, 'a member');
  // The only address: nobody else can take the calls.
  const client = new RollcallClient({ servers: `127.0.0.1:${port}`, callTimeoutMs: startMsMax });
  try {
    const change = async (i: number): Promise<void> => {
      await client.config.put('web/limit', `${i}`);
      await client.drain('web', { selector: { version: `${i % 9}` } });
    };
    await change(0);
    await until(async () => {
      return (await client.status()).featureLevel === supportedLevels.max || undefined;
    }, 'the level');
    await cluster.kill(id, 'SIGKILL');
    cluster.start(id);
    for (let i = 1; i < 20; i++) await change(i);
    expect((await client.config.get('web/limit')).entry?.text).toBe('19');
  } finally {
    client.close();
  }
});
