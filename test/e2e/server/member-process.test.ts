import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { fastElections, planCluster, startCluster, type TestCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { LoadClient } from '../../kit/load/load-client.ts';
import { sleep, until } from '../../kit/fixtures/waiting.ts';
import { RegistryStore } from '../../kit/load/registry-store.ts';
import { effort } from '../../kit/project/effort.ts';
import { failedStart } from './failed-start.ts';

const threads = [
  ['a thread of its own', 'consensusThread: true'],
  ['the thread of the calls', 'consensusThread: false'],
] as const;

describe('member processes', () => {
  async function write(cluster: TestCluster, count: number): Promise<LoadClient> {
    const breaches: string[] = [];
    const client = new LoadClient({
      name: 'c0',
      store: new RegistryStore('test'),
      addresses: () => cluster.clientAddresses,
      first: 0,
      keptMax: 1_000,
      lanes: 4,
      pauseMs: 0,
      onAcknowledged: () => undefined,
      onBreach: (text) => breaches.push(text),
    });
    cleanUp(() => client.close());
    client.start();
    await until(() => client.counts.acknowledged >= count, 'acknowledged writes');
    await client.pause();
    expect(breaches).toEqual([]);
    return client;
  }

  it('serve, report health over HTTP, log elections as JSON, and expose no client data in either', async () => {
    // A timer of an election timeout that outlived the member would keep its process for minutes.
    const configuration = 'raft: { tickMs: 200, electionTicksMax: 2000 }';
    const cluster = await startCluster({ processes: true, configuration });
    await write(cluster, 20);
    const health = await fetch(`${cluster.httpOf()}/healthz`);
    expect([health.status, await health.json()]).toMatchObject([200, { status: 'serving', role: 'leader' }]);
    const metrics = await (await fetch(`${cluster.httpOf()}/metrics`)).text();
    expect(metrics).toMatch(/^rollcall_instances \d+$/m);
    expect(metrics).toMatch(/rollcall_grpc_calls_total\{method="Register",code="OK"\} \d+/);
    expect(metrics).not.toMatch(/load-\d|c0-\d/);
    expect(await cluster.kill('a', 'SIGTERM')).toBe(0);
    const log = cluster.logOf('a');
    const lines = log
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as { level: string; msg: string; event?: string });
    expect(lines.some(({ event }) => event === 'leading')).toBe(true);
    expect(lines.at(-1)?.msg).toBe('stopped');
    expect(lines.filter(({ level }) => level === 'error' || level === 'fatal')).toEqual([]);
    expect(log).not.toMatch(/load-\d|c0-\d/);
  });

  it('exit on SIGTERM at any point during startup, and leave nothing running', async () => {
    const cluster = await planCluster({ processes: true });
    const codes: (number | null)[] = [];
    for (const delayMs of [150, 250, 350, 450, 600, 900]) {
      cluster.start('a');
      await sleep(delayMs);
      codes.push(await cluster.kill('a', 'SIGTERM'));
    }
    // Before the program has taken over the signal, the system's default ends it: no exit code.
    expect(codes.filter((code) => code !== 0 && code !== null)).toEqual([]);
    cluster.start('a');
    await cluster.leader();
    expect(await cluster.kill('a', 'SIGTERM')).toBe(0);
  });

  it('reject a directory that another process uses, without changing it', async () => {
    const cluster = await startCluster();
    expect(await failedStart(cluster)).toMatch(/in use by another process/);
    await write(cluster, 5);
  });

  it("reject another member's directory and name that member", async () => {
    const cluster = await startCluster();
    await cluster.kill('a', 'SIGTERM');
    const text = cluster.scratch.read('a.yaml');
    cluster.scratch.write('a.yaml', text.replace('memberId: a', 'memberId: b').replace('- id: a', '- id: b'));
    const output = await failedStart(cluster);
    expect(output).toMatch(/member a's|belongs to member a/);
    expect(output).toContain(`The data directory is ${cluster.dataDirectoryOf('a')}.`);
  });

  it('exit with the file and offset of a corrupt log', async () => {
    const cluster = await startCluster();
    await write(cluster, 50);
    await cluster.kill('a', 'SIGTERM');
    const logDirectory = join(cluster.dataDirectoryOf('a'), 'log');
    const segment = must(
      readdirSync(logDirectory).find((name) => name.endsWith('.seg')),
      'a segment',
    );
    const bytes = readFileSync(join(logDirectory, segment));
    const at = 2 * 4_096 + 100;
    bytes.writeUInt8(bytes.readUInt8(at) ^ 0xff, at);
    writeFileSync(join(logDirectory, segment), bytes);
    expect(await failedStart(cluster)).toMatch(/\.seg at byte \d+/);
  });

  it.each(effort === 'quick' ? threads.slice(0, 1) : threads)(
    'keep acknowledged writes and converge after a full restart, with consensus on %s',
    async (_name, lines) => {
      const cluster = await startCluster({ size: 3, processes: true, configuration: `${fastElections}${lines}` });
      const client = await write(cluster, 200);
      await Promise.all(['a', 'b', 'c'].map((id) => cluster.kill(id, 'SIGKILL')));
      cluster.startAll();
      await cluster.leader();
      const statuses = await cluster.converged();
      const present = [...client.known.values()].filter(({ state }) => state === 'present').length;
      expect([...statuses.values()].map(({ instances }) => Number(instances))).toEqual([present, present, present]);
      expect([...statuses.values()].every(({ boot }) => Number(boot) === 2)).toBe(true);
    },
  );
});
