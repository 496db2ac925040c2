import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import * as z from 'zod';
import { FileError, textOf } from '../../base/text/file-text.ts';
import { unknownKeyHint } from '../../base/text/nearest-name.ts';
import { readYaml, type YamlDocument } from '../../base/text/yaml-text.ts';
import { needsQuotes } from './config-fields.ts';

/** A larger file is not a configuration. */
const fileBytesMax = 1024 * 1024;

/** A conflict between several keys, and the key at which to report it. */
export interface ConfigProblem {
  readonly path: readonly (string | number)[];
  readonly text: string;
}

export interface ConfigGroup {
  readonly raw: object;
  /** Maps a problem to its line in the file. */
  readonly document: YamlDocument;
}

/**
 * Parses the top-level keys of a configuration file.
 *
 * @param hostName The value of `${HOSTNAME}`.
 * @param example An example file that lists all keys.
 * @throws FileError
 */
export function readGroup(text: string, file: string, hostName: string, example: string): ConfigGroup {
  const [document, second] = readYaml(text, file).filter(({ value }) => value !== null);
  const raw = withHostname(document?.value, hostName);
  if (document === undefined || typeof raw !== 'object' || raw === null || Array.isArray(raw)) {
    throw new FileError([{ file, line: 1, field: '', text: `has no keys; see ${example} for all of them` }]);
  }
  if (second !== undefined) {
    throw new FileError([second.problem([], 'starts a second document; use a separate file for each process')]);
  }
  return { raw, document };
}

/**
 * Expands `${HOSTNAME}`, so that all members can share one file. Skips `dataDirectory`, which has its own expansion and
 * needs the literal path.
 */
function withHostname(value: unknown, name: string, key: string = ''): unknown {
  if (typeof value === 'string') return key === 'dataDirectory' ? value : value.replaceAll('${HOSTNAME}', name);
  if (Array.isArray(value)) return value.map((each) => withHostname(each, name));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([each, below]) => [each, withHostname(below, name, each)]));
}

/** Converts schema errors to problems, each with a suggested fix. */
export function problemsOf(error: z.ZodError, document: YamlDocument, schema: z.ZodObject): ConfigProblem[] {
  return error.issues.flatMap((issue): ConfigProblem[] => {
    const path = issue.path.map((part) => (typeof part === 'number' ? part : String(part)));
    if (issue.code === 'unrecognized_keys') {
      const instead = (key: string): string => unknownKeyHint(key, keyNamesBelow(path, schema));
      return issue.keys.map((key) => ({
        path: [...path, key],
        text: `is not a configuration key; ${instead(key)}`,
      }));
    }
    // Only groups of keys are checked by zod itself.
    if (issue.code === 'invalid_type' && issue.expected === 'object') {
      const names = keyNamesBelow(path, schema).join(', ');
      return [{ path, text: `is not a group of keys; write ${names} under it` }];
    }
    return [{ path, text: issue.message === needsQuotes ? document.quoted(path) : issue.message }];
  });
}

/**
 * @param example The example file to suggest if the file is missing.
 * @throws FileError
 */
export async function readConfigText(file: string, workingDirectory: string, example: string): Promise<string> {
  const reject = (text: string): never => {
    throw new FileError([{ file, line: 0, field: '', text }]);
  };
  const bytes = await readFile(resolve(workingDirectory, file)).catch((error: unknown) =>
    reject(whyUnreadable(error, example)),
  );
  if (bytes.length > fileBytesMax) {
    reject(`has ${bytes.length} bytes, at most ${fileBytesMax} are allowed; name a configuration file`);
  }
  return textOf(bytes, file);
}

function whyUnreadable(error: unknown, example: string): string {
  const { code } = error as NodeJS.ErrnoException;
  if (code === 'ENOENT') return `does not exist; copy ${example} to start with`;
  if (code === 'EISDIR') return 'is a directory; name a file in it';
  if (code === 'EACCES') return 'cannot be read: permission denied; change its permissions';
  return `cannot be read: ${error instanceof Error ? error.message : String(error)}`;
}

/** The names that are allowed under `path`, for suggestions. */
function keyNamesBelow(path: readonly PropertyKey[], top: z.core.$ZodType): string[] {
  let schema = top;
  for (const part of path) {
    if (schema instanceof z.ZodPrefault || schema instanceof z.ZodDefault) schema = schema.def.innerType;
    if (typeof part === 'number' && schema instanceof z.ZodArray) schema = schema.def.element;
    else if (schema instanceof z.ZodObject) schema = (schema.def.shape as z.core.$ZodShape)[String(part)] ?? schema;
    else if (schema instanceof z.ZodRecord) schema = schema.def.valueType;
  }
  if (schema instanceof z.ZodPrefault) schema = schema.def.innerType;
  return schema instanceof z.ZodObject ? Object.keys(schema.def.shape) : [];
}
