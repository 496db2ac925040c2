// The exact bytes of the log and a snapshot at feature level 1. Existing data must stay readable: a new encoding needs
// a new format number, and a feature level if other members read it. `REWRITE=1` regenerates the files.
import { describe, expect, it } from 'vitest';
import { firstLevel } from '../../../src/domain/feature-levels.ts';
import { extendPrefixHash } from '../../../src/base/encoding/hash.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { encodeFeatureLevel, encodeMembership } from '../../../src/core/raft/system-entries.ts';
import { encodeBatch, encodeCommand } from '../../../src/core/state-machine/codecs/command-codec.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import type { BackupHeader } from '../../../src/core/storage/snapshots/backup-file.ts';
import { encodeBackup, readBackup } from '../../../src/core/storage/snapshots/backup-file.ts';
import type { Entry } from '../../../src/core/storage/log/log-types.ts';
import { MemoryDisk } from '../../kit/fakes/memory-disk.ts';
import { MemoryStateEngine } from '../../kit/fakes/memory-state-engine.ts';
import { encodeSnapshot, receiveSnapshot } from '../../../src/core/storage/snapshots/snapshot-stream.ts';
import { openStateDirectory } from '../../../src/core/storage/state/state-directory.ts';
import { loadState } from '../../../src/core/storage/state/state-loader.ts';
import type { StateDirectory, StateSnapshot } from '../../../src/core/storage/state/state-store.ts';
import { command, nameOf, register } from '../../kit/support/state-machine/driver.ts';
import { golden } from '../../kit/project/golden.ts';
import { emptyBase, membership, shown } from '../../kit/doubles/log-entries.ts';
import { newLogDisk, openLog } from '../../kit/doubles/log-fixture.ts';

/** A new cluster's log: a leader's first entry, commands, a membership change and a feature level. */
function someEntries(): Entry[] {
  const batch = encodeBatch({
    wallMs: 1_790_000_000_000,
    elapsedMs: 12,
    commands: [encodeCommand(command(register(nameOf('web-1')))), encodeCommand(command(register(nameOf('web-2'))))],
  });
  const said = encodeMembership({ ...membership, removedIds: ['x'] });
  const entries: Entry[] = [];
  let last = emptyBase;
  for (const data of [new Uint8Array(0), batch, said, encodeFeatureLevel(firstLevel)]) {
    const index = last.index + 1;
    last = { index, term: 1, hash: extendPrefixHash(last.hash, index, 1, data) };
    entries.push({ ...last, data });
  }
  return entries;
}

async function filesOf(disk: MemoryDisk): Promise<Map<string, Uint8Array>> {
  const files = new Map<string, Uint8Array>();
  for (const name of await disk.list('log')) {
    const content = await disk.read(`log/${name}`);
    if (content !== undefined && content.some((byte) => byte !== 0)) files.set(`log/${name}`, content);
  }
  return files;
}

async function emptyDirectory(): Promise<StateDirectory> {
  const disk = new MemoryDisk();
  return openStateDirectory({ disk, engine: new MemoryStateEngine({ disk, clock: new SystemClock() }) });
}

/** A snapshot of the state after the first two entries. */
async function someSnapshot(): Promise<StateSnapshot> {
  const state = new RegistryState();
  for (const { index, term, data } of someEntries().slice(0, 2)) state.apply({ index, term, data });
  const directory = await emptyDirectory();
  const frozen = state.freeze();
  const { index, term, revision } = frozen.position;
  const prefixHash = someEntries()[1]?.hash ?? '';
  await directory.store.flush([...frozen.changes()], {
    index,
    term,
    revision,
    stateHash: frozen.stateHash,
    prefixHash,
  });
  return directory.store.openSnapshot();
}

async function joined(chunks: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const all: Uint8Array[] = [];
  for await (const chunk of chunks) all.push(chunk);
  return Buffer.concat(all);
}

async function* each(chunks: Iterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield* chunks;
}

describe('golden files of feature level 1', () => {
  it('the log reads back as written', async () => {
    const entries = someEntries();
    const disk = await newLogDisk();
    const { log } = await openLog(disk);
    await log.append(entries.slice(0, 1), 0);
    await log.append(entries.slice(1), 1);
    await log.close();
    const kept = golden('log-v1.hex', await filesOf(disk));
    const found = new MemoryDisk();
    await found.makeDirectory('log');
    for (const [path, content] of kept) await found.writeWhole(path, content);
    const { log: again, recovered } = await openLog(found);
    expect(shown(recovered.entries)).toEqual(shown(entries));
    expect(recovered).toMatchObject({ base: emptyBase, membership, torn: undefined });
    await again.close();
  });

  it('a snapshot loads into the same state', async () => {
    const snapshot = await someSnapshot();
    const { checkpoint } = snapshot;
    const kept = golden('snapshot-v1.hex', new Map([['snapshot', await joined(encodeSnapshot(snapshot, membership))]]));
    const taken = await emptyDirectory();
    const received = await receiveSnapshot(each(kept.values()), taken);
    expect(received).toMatchObject({ membership, mark: checkpoint });
    await taken.activate(received.staged);
    const loaded = new RegistryState();
    await loadState(taken.store, {
      begin: (mark) => loaded.beginLoad(mark),
      add: (key, value) => loaded.addLoaded(key, value),
      finish: () => loaded.finishLoad(),
    });
    expect([loaded.stateHash(), loaded.featureLevel]).toEqual([checkpoint.stateHash, firstLevel]);
  });

  it('a backup stays readable', async () => {
    const snapshot = await someSnapshot();
    const { checkpoint } = snapshot;
    const head: BackupHeader = {
      clusterId: 'c'.repeat(32),
      memberId: 'a',
      timeMs: 1_790_000_000_000,
      version: '1.0.0',
      featureLevel: firstLevel,
      appliedIndex: checkpoint.index,
      revision: checkpoint.revision,
    };
    const written = await joined(encodeBackup(head, encodeSnapshot(snapshot, membership)));
    const kept = golden('backup-v1.hex', new Map([['backup', written]]));
    const heads: unknown[] = [];
    const loaded = new RegistryState();
    loaded.beginLoad(checkpoint);
    for await (const pairs of readBackup(each(kept.values()), (...found) => heads.push(found))) {
      for (const { key, value } of pairs) loaded.addLoaded(key, value ?? new Uint8Array(0));
    }
    expect(heads).toEqual([[head, { mark: checkpoint, membership }]]);
    expect(loaded.finishLoad().stateHash).toBe(checkpoint.stateHash);
  });
});
