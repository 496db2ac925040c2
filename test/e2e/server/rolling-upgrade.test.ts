// Real members of two versions: the older one is this build with the table of levels as it was before.
import { describe, expect, it } from 'vitest';
import { planCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { supportedLevels } from '../../../src/domain/feature-levels.ts';

const level = supportedLevels.max;

/** A preload hook that patches the program as it is loaded. */
const olderTable = `
const fs = require('node:fs');
const { readFileSync } = fs;
fs.readFileSync = (path, ...options) => {
  const content = readFileSync(path, ...options);
  if (!String(path).endsWith('/dist/cli/member.cjs')) return content;
  const newest = /(supportedLevels\\s*=\\s*\\{\\s*min:\\s*firstLevel,\\s*max:\\s*)\\d+/;
  return Buffer.from(content.toString('latin1').replace(newest, '$11'), 'latin1');
};
`;

const cluster = await planCluster({ size: 3, processes: true });
const client = cluster.client();
const older = ['--require', cluster.scratch.write('older.cjs', olderTable)];
for (const { id } of cluster.members) cluster.start(id, [], older);
await cluster.leader();

async function levels(): Promise<string> {
  const statuses = await cluster.statuses();
  return [...statuses].map(([id, { featureLevel }]) => `${id}:${featureLevel}`).join(' ');
}

/** Writes until stopped. Returns the results as a retrying client sees them. */
async function writing(ended: () => boolean): Promise<{ readonly written: number; readonly failures: unknown[] }> {
  const failures: unknown[] = [];
  let written = 0;
  while (!ended()) {
    const endpoints = [{ name: 'grpc', protocol: 'grpc', address: '127.0.0.1', port: 1 }];
    const instance = { service: 'web', id: `web-${written}`, endpoints };
    await client.register({ instance, lifetime: { persistent: true } }).then(
      () => written++,
      (error: unknown) => failures.push(error),
    );
  }
  return { written, failures };
}

/** Members of the older version would halt at the name. */
function registerNewName(): Promise<unknown> {
  const endpoints = [{ name: 'grpc', protocol: 'grpc', address: '127.0.0.1', port: 1 }];
  return client.register({ instance: { service: 'billing_api', id: 'a', endpoints }, lifetime: { persistent: true } });
}

describe('a rolling upgrade of real members', () => {
  it('fails no write, and raises the feature level once the last member is new', async () => {
    let done = false;
    // A failure must end the writes too.
    cleanUp(() => (done = true));
    const work = writing(() => done);
    for (const { id } of cluster.members) {
      expect(await cluster.statusOf(id, 10_000)).toMatchObject({ featureLevel: 1, featureLevelMax: 1 });
      await expect(registerNewName()).rejects.toMatchObject({ reason: 'INVALID_FIELD', field: 'instance.service' });
      await cluster.kill(id, 'SIGTERM');
      cluster.start(id);
      await cluster.whole();
      expect(await cluster.statusOf(id, 10_000)).toMatchObject({ featureLevelMax: level });
    }
    await expect.poll(levels).toBe(`a:${level} b:${level} c:${level}`);
    done = true;
    await registerNewName();
    const { written, failures } = await work;
    expect(failures).toEqual([]);
    expect(written).toBeGreaterThan(0);
    const statuses = [...(await cluster.converged()).values()];
    expect(statuses.map(({ instances }) => Number(instances))).toEqual([written + 1, written + 1, written + 1]);
  });

  it('prevents a downgrade: the older version exits with an explanation', async () => {
    const { id } = cluster.member();
    await cluster.kill(id, 'SIGTERM');
    cluster.start(id, [], older);
    await until(() => !cluster.isRunning(id), 'the older version to end');
    expect(cluster.logTail(id, 3)).toContain(
      `the cluster writes feature level ${level}, this version supports level 1 alone: ` +
        'start a newer version, that of the other members',
    );
    cluster.start(id);
    await cluster.whole();
  });
});
