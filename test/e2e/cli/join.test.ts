import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { RollcallProcess, startDev } from '../../kit/support/cli/rollcall-process.ts';
import { cli } from './steady-cli.ts';

interface Members {
  readonly members: readonly { readonly memberId: string; readonly kind: string }[];
}

describe('a member that joins a running cluster', () => {
  const scratch = new Scratch();
  let dev: RollcallProcess;
  let joined: RollcallProcess;
  let address = '';
  let replica = '';

  beforeAll(async () => {
    ({ process: dev, address } = await startDev());
    vi.stubEnv('ROLLCALL_SERVER', address);
    const [client, peer, http] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
    replica = client ?? '';
    const settings = {
      memberId: 'd',
      dataDirectory: scratch.file('data'),
      initialMembers: [{ id: 'd', peer, client }],
      listen: { client, peer, http },
    };
    writeFileSync(scratch.file('d.yaml'), JSON.stringify(settings));
    joined = new RollcallProcess(['serve', '--config', scratch.file('d.yaml'), '--join', address, '--read-replica']);
  });

  afterAll(async () => {
    vi.unstubAllEnvs();
    await joined.kill();
    await dev.kill();
    scratch.remove();
  });

  async function kinds(): Promise<string[]> {
    const { stdout } = await cli('cluster', 'members', '--output', 'json');
    const { members } = JSON.parse(stdout) as Members;
    return members.map(({ memberId, kind }) => `${memberId} ${kind}`);
  }

  it('is listed as a read replica, and serves the commands that prefer it', async () => {
    await joined.says('"event":"joined"');
    const roles = async (): Promise<string> => (await cli('cluster', 'status')).stdout;
    await expect.poll(roles, { timeout: 60_000 }).toMatch(/^d +learner \(read replica\) +0 /m);
    expect((await cli('status', '--timeout', '10s')).stdout).toContain('\n1 read replica: d\n');
    vi.stubEnv('ROLLCALL_PREFERRED_SERVER', replica);
    const listing = async (...flags: string[]): Promise<string> =>
      (await cli('services', '--output', 'json', ...flags)).stdout;
    await expect.poll(listing, { timeout: 60_000 }).toMatch(/"member": ?"d"/);
    expect(await listing('--server', address)).toMatch(/"member": ?"dev"/);
    vi.stubEnv('ROLLCALL_PREFERRED_SERVER', undefined);
  });

  it('is added as a learner, promoted, becomes leader, and is permanently removed', async () => {
    await joined.says('"event":"joined"');
    let known = await kinds();
    while (known.length < 2) known = await kinds();
    expect(known).toEqual(['d learner', 'dev voter']);
    // By default, promote rejects a lagging learner.
    let promoted = await cli('cluster', 'promote', 'd');
    while (promoted.exitCode === exitCodes.conflict) promoted = await cli('cluster', 'promote', 'd');
    expect([promoted.exitCode, promoted.stdout.split('\n')[0]]).toEqual([exitCodes.ok, 'd is a voter']);
    expect(promoted.stderr).toMatch(/^warning: 2 voters, an even number/);
    expect(await cli('cluster', 'transfer', 'd')).toMatchObject({ stdout: 'd leads\n', stderr: '' });
    const status = await cli('cluster', 'status');
    expect(status.stdout).toMatch(/^d +leader .*\ndev +follower /m);
    const removed = await cli('cluster', 'remove', 'd');
    expect([removed.exitCode, await kinds()]).toEqual([exitCodes.ok, ['dev voter']]);
    expect(await joined.exitCode).toBe(exitCodes.other);
    expect(joined.stdout).toContain('member d was removed from cluster');
  });
});
