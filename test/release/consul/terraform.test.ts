// Terraform sends its whole state in one transaction, and splits it only if it can read the 413.
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { productDefaults, startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { AgentProcess } from '../../kit/cluster/agent-process.ts';

const cluster = await startCluster({ size: 3, processes: true, configuration: productDefaults });
const agent = new AgentProcess(cluster.directory, 'builder', cluster.members);
cleanUp(() => agent.stop());
await agent.start();

it.each(['member', 'agent'])(
  'saves a state of 5 MiB twenty times through the %s',
  { timeout: 900_000 },
  async (way) => {
    const cwd = new Scratch().path;
    const address = way === 'agent' ? agent.httpAddress : `127.0.0.1:${cluster.members[1]?.web}`;
    const lines = [
      `terraform {\n backend "consul" {\n address = "${address}"\n path = "state/${way}"\n }\n}`,
      'output "large" {\n value = file("large.txt")\n sensitive = true\n}',
    ];
    writeFileSync(join(cwd, 'main.tf'), `${lines.join('\n')}\n`);
    const env = { PATH: process.env['PATH'], HOME: cwd, CHECKPOINT_DISABLE: '1' };
    const terraform = async (...args: string[]): Promise<string> =>
      (await promisify(execFile)('terraform', args, { cwd, env, maxBuffer: 2 ** 24 })).stdout;
    await terraform('init', '-input=false');
    let large = '';
    for (let round = 0; round < 20; round++) {
      large = randomBytes(2.5 * 1024 * 1024).toString('hex');
      writeFileSync(join(cwd, 'large.txt'), large);
      await terraform('apply', '-auto-approve', '-input=false');
    }
    expect((await terraform('output', '-raw', 'large')) === large).toBe(true);
  },
);
