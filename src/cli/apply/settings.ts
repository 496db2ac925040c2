import { FileError } from '../../base/text/file-text.ts';
import { formatBytes } from '../../base/text/quantities.ts';
import type { ConfigEntry } from '../../client/config/config-types.ts';
import { readSchema } from '../../client/config/schema-check.ts';
import type { ObjectName } from '../../domain/applied.ts';
import { nextKeyOf } from '../../domain/settings/special-keys.ts';
import { readCurrentEntries, readPermittedEntries, stepOf } from '../config/config-import.ts';
import { isText } from '../config/config-text.ts';
import { exactFlagsOf } from '../config/entry-flags.ts';
import type { FileKey } from '../config/key-parts.ts';
import { emptySecretWarnings } from '../config/secret-warnings.ts';
import { groupBy } from './batches.ts';
import { type Comparing, type Comparison, type Content, digestOf, type Obstacle } from './comparison.ts';
import { type DeclaredSetting, schemaProblems } from './setting-fields.ts';

type Setting = DeclaredSetting | ObjectName;

/** @throws FileError if a schema in the cluster rejects a new value. */
export async function compareSettings(
  declared: readonly DeclaredSetting[],
  { client, dropped }: Comparing,
): Promise<Comparison[]> {
  const settings: Setting[] = [...declared, ...dropped.filter(({ kind }) => kind === 'setting')];
  const compared: Comparison[] = [];
  const changed: DeclaredSetting[] = [];
  for (const group of groupBy(settings, ({ namespace }) => namespace)) {
    const [{ namespace }] = group;
    const entries = await readCurrentEntries(
      client,
      namespace,
      group.map(({ name }) => ({ key: name })),
    );
    const nextKeys = group.map(({ name }) => nextKeyOf(name));
    const { entries: releases } = await readPermittedEntries(client, namespace, nextKeys);
    for (const setting of group) {
      const comparison = compare(setting, entries.get(setting.name), releases.get(nextKeyOf(setting.name)));
      compared.push(comparison);
      if ('value' in setting && !comparison.isEqual) changed.push(setting);
    }
  }
  const pruned = new Set(dropped.map(({ namespace, name }) => `${namespace}/${name}`));
  const problems = await schemaProblems(declared, changed, async (namespace, key) =>
    pruned.has(`${namespace}/${key}`)
      ? undefined
      : readSchema(async () => (await client.config.get(key, { namespace })).entry?.value),
  );
  if (problems.length > 0) throw new FileError(problems);
  return compared;
}

function compare(setting: Setting, entry: ConfigEntry | undefined, release: ConfigEntry | undefined): Comparison {
  const { name, namespace } = setting;
  const declared = 'value' in setting ? setting : undefined;
  const step = declared && stepOf(declared, entry);
  const isHidden = entry?.secret === true || declared?.secret === true;
  const flags = entry && exactFlagsOf(entry);
  return {
    kind: 'setting',
    namespace,
    name,
    place: declared,
    present: entry && contentOfValue({ ...entry, flags }, isHidden),
    wanted: step && contentOfValue({ ...step.after, flags: declared?.flags ?? flags }, isHidden),
    isEqual: step === undefined ? entry === undefined : step.outcome === 'unchanged',
    isPartial: entry?.withheld === true && declared?.secret === true,
    warnings:
      step && step.outcome !== 'unchanged' ? emptySecretWarnings(`${namespace}/${name}`, entry, step.after) : [],
    obstacle: obstacleOf(declared, entry, release),
    phase: step === undefined ? 'removals' : 'settings',
    operation: { key: step?.after ?? { delete: name }, version: entry?.version ?? 0 },
  };
}

function contentOfValue({ flags, secret, value }: Omit<FileKey, 'key'>, isHidden: boolean): Content {
  const digest = secret ? 'secret' : digestOf(value);
  const valueText = (): string => {
    if (isHidden) return secret ? '(secret)' : '(hidden, not secret)';
    if (!isText(value)) return `(binary, ${formatBytes(value.length)}, digest ${digest})`;
    return Buffer.from(value).toString() || '(empty)';
  };
  return { digest, text: () => `${valueText()}${flags ? `\n(flags ${flags})` : ''}` };
}

function obstacleOf(
  declared: DeclaredSetting | undefined,
  entry: ConfigEntry | undefined,
  release: ConfigEntry | undefined,
): Obstacle | undefined {
  if (entry?.lock) return { text: "Consul's clients use it as a lock", isFinal: true, isForeign: true };
  if (entry?.secret && declared === undefined)
    return { text: 'it is secret; to remove it, use `rollcall config delete`', isFinal: true, isForeign: true };
  if (entry?.secret && declared?.secret !== true)
    return { text: 'it is secret in the cluster; remove it from the file, or overwrite it with --force' };
  if (release === undefined) return undefined;
  const next = 'end that with `rollcall config promote` or `abort`, or add --force';
  return { text: `a release gives ${release.flags} % of the instances another value; ${next}` };
}
