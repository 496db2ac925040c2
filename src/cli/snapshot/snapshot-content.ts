import { levelProblem, supportedLevels } from '../../domain/feature-levels.ts';
import { accessTableName } from '../../core/state-machine/tables/access-table.ts';
import { configTableName } from '../../core/state-machine/tables/config-table.ts';
import { parseKey } from '../../core/state-machine/keys.ts';
import { lockTableName } from '../../core/state-machine/tables/lock-table.ts';
import { metaOf } from '../../core/state-machine/codecs/view-codec.ts';
import { BackupFileError, type BackupHeader, readBackup } from '../../core/storage/snapshots/backup-file.ts';
import type { StateChange } from '../../core/storage/state/state-store.ts';
import type { JsonFields } from '../output/json-documents.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { checkFreeMemory, withoutGarbage } from './command-memory.ts';

/** Record counts by kind. */
type SnapshotCounts = JsonFields<'rollcall.snapshot.v1'>['counts'];

export interface SnapshotContent {
  readonly head: BackupHeader;
  readonly bytes: number;
  readonly counts: SnapshotCounts;
}

/** Verifies and summarizes a backup as a stream, in little memory. @param file Its name, for messages. */
export async function contentOf(chunks: AsyncIterable<Uint8Array>, file: string): Promise<SnapshotContent> {
  checkFreeMemory();
  let bytes = 0;
  async function* measured(): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const chunk of chunks) {
      bytes += chunk.length;
      yield chunk;
    }
  }
  const counter = new Counter();
  const { head } = await eachPair(measured(), file, (pair) => counter.add(pair));
  return { head, bytes, counts: counter.counts };
}

/** Calls `take` with each pair, in key order. The pairs are unverified until the promise resolves. */
export async function eachPair(
  chunks: AsyncIterable<Uint8Array>,
  file: string,
  take: (pair: StateChange) => void | Promise<void>,
): Promise<{ readonly head: BackupHeader }> {
  let head: BackupHeader | undefined;
  const onHead = (found: BackupHeader): void => {
    head = found;
    checkLevel(found, file);
  };
  try {
    for await (const pairs of readBackup(withoutGarbage(chunks), onHead)) {
      for (const pair of pairs) {
        const taken = take(pair);
        if (taken !== undefined) await taken;
      }
    }
  } catch (error) {
    if (!(error instanceof BackupFileError)) throw error;
    const { advice, offset, problem } = error;
    throw badFile(`${file}, byte ${offset}: ${problem}`, `${advice.slice(0, 1).toLowerCase()}${advice.slice(1)}`);
  }
  if (head === undefined) throw badFile(`${file} has no header`, 'use another backup');
  return { head };
}

/** Records of a higher level may have another meaning. */
function checkLevel({ featureLevel, version }: BackupHeader, file: string): void {
  if (levelProblem(featureLevel, supportedLevels) === undefined) return;
  const problem = `${file} has feature level ${featureLevel}, this version reads up to ${supportedLevels.max}`;
  throw badFile(problem, `use Rollcall ${version} or a later version`);
}

function badFile(problem: string, hint: string): CliError {
  return new CliError(exitCodes.usage, problem, hint, { field: 'file' });
}

/** The table records to count, by table and scope. The scope of a key also includes its namespace. */
const kinds: Readonly<Record<string, 'keys' | 'locks' | 'roles' | 'tokens'>> = {
  [`${configTableName}/=`]: 'keys',
  [`${lockTableName}/held`]: 'locks',
  [`${accessTableName}/role`]: 'roles',
  [`${accessTableName}/token`]: 'tokens',
};

class Counter {
  readonly counts = {
    instances: 0,
    persistentInstances: 0,
    services: 0,
    leases: 0,
    sessions: 0,
    keys: 0,
    locks: 0,
    roles: 0,
    tokens: 0,
  };
  #service = '';

  add({ key, value }: StateChange): void {
    const { counts } = this;
    const parsed = parseKey(key);
    if (parsed.kind === 'lease') counts.leases += 1;
    else if (parsed.kind === 'session') counts.sessions += 1;
    else if (parsed.kind === 'instance' && value !== undefined) {
      const { namespace, service } = parsed.name;
      counts.instances += 1;
      if (metaOf(value).leaseId === 0) counts.persistentInstances += 1;
      // The instances of a service are adjacent.
      if (this.#service !== `${namespace}/${service}`) counts.services += 1;
      this.#service = `${namespace}/${service}`;
    } else if (parsed.kind === 'table-record') {
      const kind = kinds[`${parsed.table}/${parsed.scope.startsWith('=') ? '=' : parsed.scope}`];
      if (kind !== undefined) counts[kind] += 1;
    }
  }
}
