// The disk fills after a member has checked its free space, just before a write. Mounting the small disk needs root.
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { canMakeDisks, makeDisk, removeDisk } from '../../kit/chaos/places/small-disks.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';

const diskBytes = 128 * 2 ** 20;
const waitMs = 60_000;
const compacted = 'dropped a log prefix';

/**
 * Runs in every thread of the member. The file `trigger` names a path, and another that must exist by then. The disk
 * fills before the first attempt to create that path, and `attempts` grows by a byte for each.
 */
const filler = `
  const fs = require('node:fs');
  for (const name of ['open', 'mkdir']) {
    const original = fs.promises[name];
    fs.promises[name] = (path, ...rest) => {
      const [wanted, existing] = fs.readFileSync('trigger', 'utf8').split(' ');
      if (existing && String(path).endsWith(wanted) && fs.existsSync('c/' + existing)) {
        if (fs.statSync('attempts').size === 0) {
          // Releasing the reserve would make space.
          fs.rmSync('c/reserve', { force: true });
          try {
            fs.writeFileSync('c/ballast', Buffer.alloc(${diskBytes}));
          } catch {}
        }
        fs.appendFileSync('attempts', '.');
      }
      return original(path, ...rest);
    };
  }`;

describe.runIf(await canMakeDisks())('a member whose disk fills', { timeout: 240_000 }, () => {
  let directory: string;
  let cluster: Cluster;
  let client: RollcallClient;
  const fillBefore = (path: string, existing: string) =>
    writeFileSync(join(directory, 'trigger'), `${path} ${existing}`);
  const attempts = (): number => statSync(join(directory, 'attempts')).size;
  const hasLogged = (id: string, text: string): boolean => readFileSync(cluster.logFileOf(id), 'utf8').includes(text);

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'rollcall-filling-'));
    writeFileSync(join(directory, 'filler.cjs'), filler);
    for (const name of ['trigger', 'attempts']) writeFileSync(join(directory, name), '');
    cluster = new Cluster({
      directory,
      members: await planMembers(3),
      configuration: 'storage:\n  logKeepBytes: 1 MiB',
      environmentOf: (id) => (id === 'c' ? { NODE_OPTIONS: '--require ./filler.cjs' } : {}),
    });
    client = new RollcallClient({ servers: cluster.clientAddresses.slice(0, 2), callTimeoutMs: waitMs });
    await makeDisk(cluster.dataDirectoryOf('c'), diskBytes);
    cluster.startAll();
    await cluster.whole(waitMs);
  });

  afterEach(async () => {
    client.close();
    await cluster.stop();
    await removeDisk(cluster.dataDirectoryOf('c'));
    rmSync(directory, { recursive: true, force: true });
  });

  /** Retries, because a leader with a full disk may reject writes until it has handed over. */
  const put = (key: string) => vi.waitFor(() => client.config.put(key, Buffer.alloc(500_000, key)), waitMs);

  async function writeUntil(isDone: () => boolean): Promise<void> {
    for (let i = 0; i < 40 && !isDone(); i++) await put(`key${i}`);
    await vi.waitUntil(isDone, waitMs);
  }

  /** Frees the disk once the member retries, or has logged `success` because LevelDB happened to delete a file. */
  async function expectRecovery(success: string): Promise<void> {
    // One attempt to create a state counts twice, since LevelDB also makes the directory.
    await vi.waitUntil(() => attempts() > 2 || hasLogged('c', success) || !cluster.isRunning('c'), waitMs);
    rmSync(join(directory, 'c/ballast'));
    await put('last');
    expect([...(await cluster.converged(waitMs)).keys()], `log of c: ${cluster.logTail('c')}`).toEqual(['a', 'b', 'c']);
    await vi.waitUntil(() => hasLogged('c', success), waitMs);
  }

  it('finishes its compaction', async () => {
    fillBefore('log-mark.tmp', 'log');
    await writeUntil(() => attempts() > 0);
    await expectRecovery(compacted);
  });

  async function restartUntilItWaits(): Promise<void> {
    await cluster.kill('c', 'SIGTERM');
    fillBefore('state/CURRENT-STATE.new', 'state');
    cluster.start('c');
    await vi.waitUntil(() => hasLogged('c', 'waits for room') || !cluster.isRunning('c'), waitMs);
  }

  it('waits if its state cannot open, and says so', async () => {
    await restartUntilItWaits();
    const health = await fetch(`http://127.0.0.1:${cluster.members[2]?.http}/healthz`);
    expect([health.status, await health.text()]).toEqual([503, expect.stringContaining('waits for room')]);
    await expectRecovery('waits for room');
  });

  it('stops while it waits to open its state', async () => {
    await restartUntilItWaits();
    expect(await cluster.kill('c', 'SIGTERM')).toBe(0);
  });

  it.each([
    ['state/data-2', 'state'],
    // Each start writes this file too.
    ['state/CURRENT-STATE.new', 'state/data-2'],
  ])('installs a snapshot, with no space for %s', async (path, existing) => {
    await cluster.kill('c', 'SIGTERM');
    await writeUntil(() => hasLogged('a', compacted) && hasLogged('b', compacted));
    fillBefore(path, existing);
    cluster.start('c');
    await expectRecovery('installed a snapshot');
  });
});
