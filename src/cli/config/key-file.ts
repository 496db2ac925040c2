import { isKey, keyBytesMax } from '../../domain/settings/key-names.ts';
import type { FileProblem } from '../../base/text/file-text.ts';
import { FileError } from '../../base/text/file-text.ts';
import type { Path, YamlDocument } from '../../base/text/yaml-text.ts';
import { readYaml } from '../../base/text/yaml-text.ts';
import { looksLikeEnv, parseDocker, parseEnv } from './env-text.ts';
import { exportedKeys } from './foreign-keys.ts';
import { withoutJsonComments } from './json-text.ts';
import { bytesOf, type FileKey, flagsOf, isGroup, type PlacedKey } from './key-parts.ts';
import { readProperties } from './properties-text.ts';
import { hasSpringCondition, springKeys } from './spring-keys.ts';

export interface KeyFile {
  readonly keys: readonly FileKey[];
  /** Warnings for the user. */
  readonly notes: readonly string[];
}

/** `docker`: for `docker run --env-file`, which has no quoting. */
export type KeyFormat = 'yaml' | 'json' | 'env' | 'docker';
/** `spring`: YAML or `.properties` with lists, empty values and profiles, as Spring Boot reads it. */
export type ImportFormat = KeyFormat | 'properties' | 'spring';

/** Field names for values that are binary or have attributes. */
export const valueFields = {
  value: '$value',
  base64: '$base64',
  secret: '$secret',
  flags: '$flags',
  unchecked: '$unchecked',
} as const;

const valueBytesMax = 512 * 1024;

/** Infers the format from the file name. */
export function formatOf(file: string): ImportFormat {
  if (/\.properties$/i.test(file)) return 'properties';
  if (/\.json[c5]?$/i.test(file)) return 'json';
  return /(?:^|[/\\])\.env(?:\.[^/\\]*)?$|\.env$/i.test(file) ? 'env' : 'yaml';
}

/**
 * Reads keys with their values from YAML, JSON, `.env`, `.properties`, or an export of Consul or etcd.
 *
 * @param file Its name, for the messages.
 * @param prefix Prepended to each key.
 * @param isSecret Messages give only line numbers, since what looks like a name may be a part of a value.
 * @throws FileError with everything that is wrong.
 */
export function parseKeys(text: string, file: string, format: ImportFormat, prefix: string, isSecret = false): KeyFile {
  try {
    return checkedKeys(text, { file, format, prefix }, (key) => (isSecret ? 'this name' : key));
  } catch (error) {
    if (!isSecret || !(error instanceof FileError)) throw error;
    throw new FileError(error.problems.map((problem) => ({ ...problem, field: '' })));
  }
}

interface Reading {
  readonly file: string;
  readonly format: ImportFormat;
  readonly prefix: string;
}

function checkedKeys(text: string, reading: Reading, named: (key: string) => string): KeyFile {
  const { file } = reading;
  const problems: FileProblem[] = [];
  const notes: string[] = [];
  const keys = new Map<string, FileKey>();
  for (const { key, problem, ...facts } of placedKeys(text, reading, problems, notes)) {
    if (!isKey(key)) {
      problems.push(
        problem(
          `${named(`"${key}"`)} is not a valid key; write 1 to ${keyBytesMax} bytes of text without control characters`,
        ),
      );
    } else if (keys.has(key)) problems.push(problem(`${named(key)} appears twice; write it once`));
    else if (facts.value.length > valueBytesMax) {
      problems.push(
        problem(`the value of ${named(key)} has more than ${valueBytesMax / 1024} KiB; write a shorter one`),
      );
    } else keys.set(key, { key, ...facts });
  }
  if (problems.length > 0) throw new FileError(problems);
  if (keys.size === 0 && notes.length === 0) {
    throw new FileError([{ file, line: 0, field: '', text: 'has no keys; write them as `web/timeout: 30s`' }]);
  }
  return { keys: [...keys.values()], notes };
}

function placedKeys(
  text: string,
  { file, format, prefix }: Reading,
  problems: FileProblem[],
  notes: string[],
): PlacedKey[] {
  const prefixed = (each: PlacedKey): PlacedKey => ({ ...each, key: prefix + each.key });
  if (format === 'env') return parseEnv(text, file).map(prefixed);
  if (format === 'docker') return parseDocker(text, file).map(prefixed);
  const syntax = format === 'spring' ? springSyntax(text, file) : format;
  if (syntax === 'properties') {
    const documents = readProperties(text, file, true);
    if (format === 'spring' || documents.some(hasSpringCondition))
      return springKeys(documents, prefix, problems, notes);
    return readProperties(text, file, false).flatMap(({ problem, value }) =>
      Object.entries(value).map(([key, each]) =>
        prefixed({ key, value: Buffer.from(String(each)), problem: (what) => problem([key], what) }),
      ),
    );
  }
  if (looksLikeEnv(text)) {
    const problem =
      'has lines NAME=value, whose quotes and backslashes depend on the program that reads them; ' +
      'add --format properties for Java, --format docker for `docker run`, or --format env for a .env file';
    throw new FileError([{ file, line: 1, field: '', text: problem }]);
  }
  const documents = readYaml(withoutJsonComments(text, file, syntax === 'json'), file, true);
  if (format === 'spring' || documents.some(hasSpringCondition)) return springKeys(documents, prefix, problems, notes);
  return keysOfYaml(documents, problems, notes).map(prefixed);
}

/** Standard input has no name that would show the syntax. */
function springSyntax(text: string, file: string): ImportFormat {
  return looksLikeEnv(text) && !/\.ya?ml$/i.test(file) && formatOf(file) !== 'env' ? 'properties' : formatOf(file);
}

function keysOfYaml(documents: readonly YamlDocument[], problems: FileProblem[], notes: string[]): PlacedKey[] {
  return documents.flatMap((document) => {
    const { value } = document;
    if (value === null) return [];
    const report = (path: Path, what: string): void => void problems.push(document.problem(path, what));
    const exported = exportedKeys(document, report, notes);
    if (exported !== undefined) return exported;
    if (isGroup(value)) return keysOfGroup(value, [], '', document, report);
    report([], 'holds no keys; write them as `web/timeout: 30s`');
    return [];
  });
}

type Report = (path: Path, text: string) => void;

function keysOfGroup(
  group: Readonly<Record<string, unknown>>,
  path: Path,
  parent: string,
  document: YamlDocument,
  report: Report,
): PlacedKey[] {
  return Object.entries(group).flatMap(([name, value]) => {
    const at = [...path, name];
    const key = `${parent}${name}`;
    const problem = (text: string): FileProblem => document.problem(at, text);
    if (typeof value === 'string') return [{ key, value: Buffer.from(value), problem }];
    if (isGroup(value) && Object.keys(value).length > 0) {
      if (Object.keys(value).some((each) => each.startsWith('$'))) {
        const marked = markedValue(value, at, report);
        return marked === undefined ? [] : [{ key, ...marked, problem }];
      }
      return keysOfGroup(value, at, key.endsWith('/') ? key : `${key}/`, document, report);
    }
    if (Array.isArray(value))
      report(at, `is a list; write it as one string, such as '["a", "b"]', or add --format spring`);
    else report(at, 'has no value; write "" if it is to be empty');
    return [];
  });
}

/** `{ $value: hunter2, $secret: true }` */
function markedValue(
  marked: Readonly<Record<string, unknown>>,
  path: Path,
  report: Report,
): Omit<FileKey, 'key'> | undefined {
  const { base64, flags, secret, unchecked, value } = valueFields;
  const known: readonly string[] = Object.values(valueFields);
  const foreign = Object.keys(marked).find((name) => !known.includes(name));
  if (foreign !== undefined) {
    report(
      [...path, foreign],
      `is not allowed here: keys with "$" in a group are ${known.join(', ')}; write the whole key`,
    );
    return undefined;
  }
  const given = [marked[value], marked[base64]].filter((each) => each !== undefined);
  const bytes = given.length !== 1 ? undefined : marked[value] === undefined ? bytesOf(given[0]) : textIn(given[0]);
  if (bytes === undefined) report(path, `needs either ${value} with a string, or ${base64} with bytes in base64`);
  const isSecret = marked[secret];
  for (const name of [secret, unchecked]) {
    if (![undefined, 'true', 'false'].includes(marked[name] as string | undefined))
      report([...path, name], 'write true or false');
  }
  const number = flagsOf(marked[flags] ?? '0');
  if (number === undefined) report([...path, flags], 'write a whole number below 2^64');
  if (bytes === undefined || number === undefined) return undefined;
  return {
    value: bytes,
    secret: isSecret === undefined ? undefined : isSecret === 'true',
    flags: marked[flags] === undefined ? undefined : number,
    ...(marked[unchecked] === 'true' && { unchecked: true }),
  };
}

function textIn(value: unknown): Uint8Array | undefined {
  return typeof value === 'string' ? Buffer.from(value) : undefined;
}
