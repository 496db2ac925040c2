import { FileError, type FileProblem } from '../../base/text/file-text.ts';
import { schemaFaults } from '../../client/config/schema-check.ts';
import type { ObjectName } from '../../domain/applied.ts';
import { apiLimits } from '../../domain/limits/api-limits.ts';
import { isLockFlags } from '../../domain/settings/key-flags.ts';
import { isKey, keyBytesMax } from '../../domain/settings/key-names.ts';
import { releasedKeyOf } from '../../domain/settings/special-keys.ts';
import { parseKeys } from '../config/key-file.ts';
import { type FileKey, isGroup } from '../config/key-parts.ts';
import { groupBy } from './batches.ts';
import { collect, type Field, type Place } from './field.ts';

export interface DeclaredSetting extends ObjectName<'setting'>, Place, FileKey {}

interface Reading {
  readonly namespace: string;
  readonly problems: FileProblem[];
  readonly settings: DeclaredSetting[];
}

/** Reads a map in the format of `rollcall config import`. */
export function readSettings(group: Field, reading: Reading, parent = ''): Promise<void> {
  const { namespace, problems, settings } = reading;
  return collect(problems, async () => {
    for (const [name, field] of group.entries('keys with their values, such as { web/timeout: 30s }')) {
      if (name === '')
        field.reject('has an empty name; if envsubst has removed a word such as $value, name its variables');
      const key = parent + name;
      const inner = isGroup(field.value) ? Object.keys(field.value) : [];
      if (inner.length > 0 && !inner.some((each) => each.startsWith('$'))) {
        await readSettings(field, reading, key.endsWith('/') ? key : `${key}/`);
      } else {
        await collect(problems, () =>
          settings.push({ kind: 'setting', namespace, name: key, ...field.place, ...keyOf(key, field) }),
        );
      }
    }
  });
}

function keyOf(key: string, field: Field): FileKey {
  if (!isKey(key)) field.reject(`is not a valid key; write 1 to ${keyBytesMax} bytes without control characters`);
  if (releasedKeyOf(key) !== undefined) field.reject('belongs to a release; use `rollcall config release` instead');
  if (Array.isArray(field.value)) field.reject(`is a list; write it as one string, such as '["a", "b"]'`);
  const given = typeof field.value === 'string' ? { value: Buffer.from(field.value) } : markedValue(field);
  const { configValueBytesMax } = apiLimits;
  if (given.value.length > configValueBytesMax)
    field.reject(`has more than ${configValueBytesMax / 1024} KiB; write a shorter value`);
  return { ...given, key };
}

/** `{ $base64: AAE= }` */
function markedValue(field: Field): Omit<FileKey, 'key'> {
  let marked: FileKey | undefined;
  try {
    [marked] = parseKeys(JSON.stringify({ key: field.value }), '', 'json', '').keys;
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    throw new FileError(error.problems.map(({ text }) => field.place.problem(text)));
  }
  if (marked?.secret === true && marked.value.length === 0 && !marked.unchecked)
    field.reject('is an empty secret; is its variable unset?');
  if (marked !== undefined && !isLockFlags(marked.flags ?? 0)) return marked;
  return field.reject("has the flags of a lock of Consul's clients; remove it");
}

/**
 * Validates values against their schemas, of which the declared ones take precedence.
 *
 * @param checked Default: all that are declared.
 * @param storedAt Reads a schema of the cluster.
 */
export async function schemaProblems(
  declared: readonly DeclaredSetting[],
  checked: readonly DeclaredSetting[] = declared,
  storedAt: (namespace: string, key: string) => Promise<Uint8Array | undefined> = async () => undefined,
): Promise<FileProblem[]> {
  const values = new Map(declared.map(({ key, namespace, value }) => [`${namespace}/${key}`, value]));
  const problems: FileProblem[] = [];
  for (const group of groupBy(
    checked.filter(({ unchecked }) => !unchecked),
    ({ file, namespace }) => `${namespace}/${file}`,
  )) {
    const [{ file, namespace }] = group;
    const text = await schemaFaults(
      group,
      async (key) => values.get(`${namespace}/${key}`) ?? storedAt(namespace, key),
    );
    if (text !== undefined) problems.push({ file, line: 0, field: 'settings', text });
  }
  return problems;
}
