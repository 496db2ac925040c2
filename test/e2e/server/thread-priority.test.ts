import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { describe, expect, it } from 'vitest';
import { consensusNice, priorityText } from '../../../src/server/threads/thread-priority.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';

/** Nice value of a thread, by the system. */
const niceOf = (thread: string): number =>
  Number(readFileSync(`${thread}/stat`, 'utf8').split(') ')[1]?.split(' ')[16]);
const nice = (): number => niceOf('/proc/thread-self');

describe.runIf(process.platform === 'linux')('the priority of the consensus thread', () => {
  it('is raised for that thread alone, or left as it was', async () => {
    const before = nice();
    const url = new URL('../../../src/server/threads/thread-priority.ts', import.meta.url).href;
    const source = `
      import('tsx/esm/api').then(async ({ register }) => {
        register();
        const { raiseThreadPriority } = await import(${JSON.stringify(url)});
        const raised = raiseThreadPriority();
        const stat = require('node:fs').readFileSync('/proc/thread-self/stat', 'utf8');
        require('node:worker_threads').parentPort.postMessage([raised, Number(stat.split(') ')[1].split(' ')[16])]);
      });`;
    const worker = new Worker(source, { eval: true });
    const [raised, niceThere] = await new Promise<[boolean, number]>((resolve, reject) => {
      worker.once('message', resolve);
      worker.once('error', reject);
    });
    await worker.terminate();
    // CAP_SYS_NICE is bit 23 of the effective capabilities.
    const capabilities = /CapEff:\s*([0-9a-f]+)/.exec(readFileSync('/proc/self/status', 'utf8'))?.[1] ?? '0';
    if ((BigInt(`0x${capabilities}`) >> 23n) % 2n === 1n) expect(raised).toBe(true);
    expect([niceThere, nice()]).toEqual([raised ? consensusNice : before, before]);
  });

  it('is logged as the operating system reports it', async () => {
    const cluster = await startCluster({ processes: true });
    const threads = `/proc/${cluster.pidOf('a')}/task`;
    const isRaised = readdirSync(threads).some((id) => niceOf(join(threads, id)) === consensusNice);
    const lines = cluster.logOf('a').trimEnd().split('\n');
    const messages = lines.map((line) => (JSON.parse(line) as { readonly msg: string }).msg);
    expect(messages).toContain(priorityText(isRaised));
    expect(messages).not.toContain(priorityText(!isRaised));
  });
});
