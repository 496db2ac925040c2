// The disk fills after a member has checked its free space, just before a write. Mounting the small disk needs root.
import { rmSync } from 'node:fs';
import { beforeEach, describe, expect, it } from 'vitest';
import type { RollcallClient } from '../../../src/client/client.ts';
import { canMakeDisks, makeDisk, removeDisk } from '../../kit/chaos/places/small-disks.ts';
import { fastElections, planCluster, type TestCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { eventually, until } from '../../kit/fixtures/waiting.ts';

const diskBytes = 128 * 2 ** 20;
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

describe.runIf(await canMakeDisks())('a member whose disk fills', () => {
  let cluster: TestCluster;
  let client: RollcallClient;
  const fillBefore = (path: string, existing: string) => cluster.scratch.write('trigger', `${path} ${existing}`);
  const attempts = (): number => cluster.scratch.read('attempts').length;
  const hasLogged = (id: string, text: string): boolean => cluster.logOf(id).includes(text);

  beforeEach(async () => {
    cluster = await planCluster({
      size: 3,
      processes: true,
      // `a` wins the first election at once.
      configuration: (id) => `${id === 'a' ? fastElections : ''}storage: { logKeepBytes: 1 MiB }`,
      environmentOf: (id) => (id === 'c' ? { NODE_OPTIONS: '--require ./filler.cjs' } : {}),
    });
    cluster.scratch.write('filler.cjs', filler);
    for (const name of ['trigger', 'attempts']) cluster.scratch.write(name, '');
    await makeDisk(cluster.dataDirectoryOf('c'), diskBytes);
    cleanUp(() => cluster.stop().then(() => removeDisk(cluster.dataDirectoryOf('c'))));
    client = cluster.client({ servers: cluster.clientAddresses.slice(0, 2) });
    cluster.startAll();
    await cluster.ready();
  });

  /** Retries, because a leader with a full disk may reject writes until it has handed over. */
  const put = (key: string) => eventually(() => client.config.put(key, Buffer.alloc(500_000, key)));

  async function writeUntil(isDone: () => boolean): Promise<void> {
    for (let i = 0; i < 40 && !isDone(); i++) await put(`key${i}`);
    await until(isDone);
  }

  /** Frees the disk once the member retries, or has logged `success` because LevelDB happened to delete a file. */
  async function expectRecovery(success: string): Promise<void> {
    // One attempt to create a state counts twice, since LevelDB also makes the directory.
    await until(() => attempts() > 2 || hasLogged('c', success) || !cluster.isRunning('c'));
    rmSync(cluster.scratch.file('c/ballast'));
    await put('last');
    expect([...(await cluster.converged()).keys()], `log of c: ${cluster.logTail('c')}`).toEqual(['a', 'b', 'c']);
    await until(() => hasLogged('c', success));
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
    await until(() => hasLogged('c', 'waits for room') || !cluster.isRunning('c'));
  }

  it('waits if its state cannot open, and says so', async () => {
    await restartUntilItWaits();
    const health = await fetch(`${cluster.httpOf('c')}/healthz`);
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
