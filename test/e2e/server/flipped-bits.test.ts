// One bit of a member's directory flips while it is off and the others serve.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import type { MemberPlan } from '../../kit/cluster/member-plan.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { eventually, until } from '../../kit/fixtures/waiting.ts';
import { cases, firstSeed } from '../../kit/project/effort.ts';

const random = new SeededRandom(firstSeed);
const instances = 300;
const flips = cases(25);

// The log is compacted, so a lost state cannot be rebuilt from it.
const configuration = 'storage: { segmentBytes: 4MiB, logKeepBytes: 1MiB }';
const cluster = await startCluster({ size: 3, processes: true, configuration });
const client = cluster.client();

beforeAll(async () => {
  const metadata = { filler: 'x'.repeat(8_000) };
  for (let written = 0; written < 6 * instances; written += 10) {
    const i = written % instances;
    const ten = Array.from({ length: 10 }, (_, at) => {
      const endpoints = [{ name: 'main', protocol: 'tcp', address: '10.0.0.1', port: 1 + i + at }];
      return { service: 'web', id: `web-${i + at}`, endpoints, metadata };
    });
    await client.batchRegister({ instances: ten, lifetime: { persistent: true } });
  }
  await until(async () => Number((await cluster.statusOf('c'))?.firstKeptIndex) > 1);
});

/** All files of the member, by name. Empty ones have no bit. */
function filesOf(member: string): string[] {
  const data = cluster.dataDirectoryOf(member);
  const found = readdirSync(data, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  const paths = found.map((entry) => relative(data, join(entry.parentPath, entry.name)));
  return paths.filter((path) => readFileSync(join(data, path)).length > 0).toSorted();
}

/** Flips a bit of a member that is off; returns in which file. */
function flip(member: string): string {
  const files = filesOf(member);
  const file = must(files[random.below('file', files.length)], 'file');
  const path = join(cluster.dataDirectoryOf(member), file);
  const bytes = readFileSync(path);
  const at = random.below('byte', bytes.length);
  bytes[at] = (bytes[at] ?? 0) ^ (1 << random.below('bit', 8));
  writeFileSync(path, bytes);
  return file;
}

/** The member's own instance count, or an indication that it is not serving. */
async function answerOf(member: MemberPlan, callTimeoutMs: number): Promise<number | 'ended' | undefined> {
  if (!cluster.isRunning(member.id)) return 'ended';
  const own = cluster.client({ servers: cluster.addressOf(member.id), callTimeoutMs });
  try {
    return (await own.discover({ service: 'web', consistency: 'stale' })).instances.length;
  } catch {
    return undefined;
  } finally {
    own.close();
  }
}

it(
  'a member with a flipped bit serves the correct data, or rejoins if its identity is lost',
  async () => {
    let member = cluster.member('c');
    for (let i = 0; i < flips; i++) {
      await cluster.kill(member.id, 'SIGTERM');
      const file = flip(member.id);
      cluster.start(member.id);
      // A short timeout notices an exit soon, but a busy machine needs longer for a response of 2.4 MB.
      let attempts = 0;
      const response = await until(() => answerOf(member, 300 * ++attempts), `an answer after a flip in ${file}`);
      if (response === 'ended') {
        expect(file).toBe('identity.json');
        expect(cluster.logTail(member.id, 3)).toContain(file);
        const lost = member.id;
        member = { ...member, id: `${lost}c` };
        cluster.forget(lost);
        cluster.join(member, ['--learner']);
        // Rejected until the member has joined and caught up.
        await eventually(() => client.cluster.replaceMember({ memberId: lost, byMemberId: member.id }));
      } else expect([file, response]).toEqual([file, instances]);
      await cluster.converged();
    }
  },
  flips * 60_000,
);
