import { randomBytes } from 'node:crypto';
import { mkdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { NewFile } from '../../base/new-file.ts';
import { FileError } from '../../base/text/file-text.ts';
import { messageOf } from '../log.ts';
import { isObject } from './definitions.ts';
import type { SavedState } from './local-state.ts';

const format = 1;

/** The agent's secret and registrations on disk. The file holds tokens, so only its owner may read it. */
export class StateFile {
  readonly key: string;
  /** Undefined at the first start. */
  readonly saved: SavedState | undefined;
  readonly #path: string;
  #written = '';

  private constructor(path: string, key: string, saved: SavedState | undefined) {
    this.#path = path;
    this.key = key;
    this.saved = saved;
  }

  /** @throws FileError */
  static async open(directory: string): Promise<StateFile> {
    const path = join(directory, 'agent.json');
    try {
      await mkdir(directory, { recursive: true, mode: 0o700 });
      const value: unknown = JSON.parse(await readFile(path, 'utf8'));
      if (isStateFile(value)) return new StateFile(path, value.key, value);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'ENOENT') return new StateFile(path, randomBytes(24).toString('base64url'), undefined);
      if (code !== undefined) throw problem(path, `${messageOf(error)}; give --data-dir a writable directory`);
    }
    throw problem(path, 'is corrupt or from a newer version; remove it, and let the programs register again');
  }

  /** Calls must not overlap. Writes nothing if the state is unchanged. */
  async save(state: SavedState): Promise<void> {
    const text = JSON.stringify({ format, key: this.key, ...state });
    if (text === this.#written) return;
    const temporary = `${this.#path}.new`;
    let file: NewFile | undefined;
    try {
      await rm(temporary, { force: true });
      file = await NewFile.open(this.#path, temporary);
      await file.write(Buffer.from(text));
      await file.finish(true);
      this.#written = text;
    } catch (error) {
      await file?.discard();
      throw problem(this.#path, `cannot be written: ${messageOf(error)}`);
    }
  }
}

function isStateFile(value: unknown): value is SavedState & { readonly key: string } {
  if (!isObject(value) || value['format'] !== format || typeof value['key'] !== 'string') return false;
  return [value['services'], value['checks'], value['maintenance']].every(
    (list) => Array.isArray(list) && list.every((each) => isObject(each) && typeof each['id'] === 'string'),
  );
}

function problem(file: string, text: string): FileError {
  return new FileError([{ file, line: 0, field: '', text }]);
}
