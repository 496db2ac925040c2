import { randomBytes } from 'node:crypto';
import { access, constants, mkdir, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { NewFile } from '../../base/new-file.ts';
import { FileError } from '../../base/text/file-text.ts';
import type { Tokens } from '../config/consul-config.ts';
import { type AgentLog, messageOf } from '../log.ts';
import { isObject, planFor, serviceNameIn, serviceWithId } from './definitions.ts';
import type { SavedState } from './local-state.ts';

/** Fields may be added without a new format, if a file without them still opens. */
const format = 1;
/** Disk errors that may be transient. Other errors mean a wrong `--data-dir`. */
const diskFaults: ReadonlySet<unknown> = new Set(['ENOSPC', 'EDQUOT', 'EROFS', 'EIO']);

export interface FileContent extends SavedState {
  /** Imported from Consul's data directory. */
  readonly tokens?: Tokens;
}

interface Stored extends FileContent {
  readonly key?: string;
}

/** The agent's secret and registrations on disk. The files hold tokens, so only their owner may read them. */
export class StateFile {
  /** Undefined at the first start. */
  readonly saved: FileContent | undefined;
  /** Undefined if Consul's tokens must be imported: at the first start, and after a corrupt file. */
  readonly importedTokens: Tokens | undefined;
  readonly #directory: string;
  readonly #written = new Map<string, string>();
  #key: string | undefined;
  #machine = '';

  private constructor(directory: string, stored: Stored | undefined, importedTokens?: Tokens) {
    this.importedTokens = importedTokens;
    this.#directory = directory;
    this.#key = stored?.key;
    this.saved = stored;
  }

  /** A corrupt file is set aside, since the machine needs DNS and the API more than its old state. @throws FileError */
  static async open(directory: string, log: AgentLog): Promise<StateFile> {
    const path = join(directory, 'agent.json');
    const tolerate = (error: NodeJS.ErrnoException): undefined => {
      if (error.code === 'ENOENT' || diskFaults.has(error.code)) return undefined;
      throw problem(path, `${messageOf(error)}; give --data-dir a writable directory`);
    };
    await mkdir(directory, { recursive: true, mode: 0o700 }).catch(tolerate);
    await access(directory, constants.W_OK).catch(tolerate);
    const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) =>
      error.code === 'EIO' ? '' : tolerate(error),
    );
    if (text === undefined) return new StateFile(directory, undefined);
    const value = jsonIn(text);
    if (isObject(value) && Number(value['format']) > format) {
      throw problem(
        path,
        'is from a newer version; start that, or remove the file and let the programs register again',
      );
    }
    const stored = storedIn(value);
    if (stored !== undefined) return new StateFile(directory, stored, stored.tokens ?? {});
    await rename(path, `${path}.corrupt`).catch(tolerate);
    log.warn(`${path} is corrupt, and was renamed to agent.json.corrupt; programs must register again`);
    return new StateFile(directory, { services: [], checks: [], maintenance: [] });
  }

  /**
   * The secret of the lease. A second file has a copy, so that the agent keeps its node if the state is lost. The copy
   * counts only for its own name and address, since it may be part of a machine image.
   */
  async keyFor(name: string, address: string): Promise<string> {
    this.#machine = `${name} ${address}`;
    const copy = jsonIn(await readFile(join(this.#directory, 'lease.json'), 'utf8').catch(() => ''));
    if (isObject(copy) && copy['machine'] === this.#machine && typeof copy['key'] === 'string')
      this.#key ??= copy['key'];
    return (this.#key ??= randomBytes(24).toString('base64url'));
  }

  /** Call `keyFor` first. Calls must not overlap. Writes nothing if the content is unchanged. */
  async save(content: FileContent): Promise<void> {
    await this.#write('agent.json', { format, key: this.#key, ...content });
    await this.#write('lease.json', { key: this.#key, machine: this.#machine });
  }

  async #write(name: string, value: object): Promise<void> {
    const text = JSON.stringify(value);
    if (text === this.#written.get(name)) return;
    const path = join(this.#directory, name);
    const temporary = `${path}.new`;
    let file: NewFile | undefined;
    try {
      await mkdir(this.#directory, { recursive: true, mode: 0o700 });
      await rm(temporary, { force: true });
      file = await NewFile.open(path, temporary);
      await file.write(Buffer.from(text));
      await file.finish(true);
      this.#written.set(name, text);
    } catch (error) {
      await file?.discard();
      throw problem(path, `cannot be written: ${messageOf(error)}`);
    }
  }
}

function jsonIn(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Undefined if the value is not a valid state. An entry without `service` is from a version whose ids were unique. */
function storedIn(value: unknown): Stored | undefined {
  if (!isStateFile(value)) return undefined;
  try {
    const services = value.services.map((each) => ({ ...each, service: serviceNameIn(each.body).toLowerCase() }));
    const placed = <T extends { readonly service?: string }>(each: T, id: string): T => ({
      ...each,
      service: each.service ?? serviceWithId(id, services),
    });
    for (const check of value.checks) planFor(check);
    for (const change of value.pending ?? []) {
      if (change.steps.length === 0) return undefined;
      if (change.kind === 'check') for (const { before } of change.steps) if (before !== undefined) planFor(before);
    }
    const checks = value.checks.map((each) => placed(each, each.serviceId));
    return { ...value, services, checks, maintenance: value.maintenance.map((each) => placed(each, each.id)) };
  } catch {
    return undefined;
  }
}

function isStateFile(value: unknown): value is Stored {
  if (!isObject(value) || value['format'] !== format || typeof value['key'] !== 'string') return false;
  return [value['services'], value['checks'], value['maintenance']].every(
    (list) => Array.isArray(list) && list.every((each) => isObject(each) && typeof each['id'] === 'string'),
  );
}

function problem(file: string, text: string): FileError {
  return new FileError([{ file, line: 0, field: '', text }]);
}
