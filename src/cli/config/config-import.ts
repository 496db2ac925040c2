import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { ConfigEntry, ConfigOperation } from '../../client/config/config-types.ts';
import { nextKeyOf, releasedKeyOf } from '../../client/config/next-key.ts';
import { apiLimits } from '../../domain/limits/api-limits.ts';
import { permissionWarnings } from '../access/preview-permissions.ts';
import { keyError } from './config-errors.ts';
import { printableLine, valueText } from './config-text.ts';
import { type CliContext, withRetryNotices } from '../context.ts';
import { exactFlagsOf, keptFlagsOf } from './entry-flags.ts';
import { CliError } from '../exit-codes.ts';
import type { JsonFields } from '../output/json-documents.ts';
import type { ImportFormat, KeyFile } from './key-file.ts';
import type { FileKey } from './key-parts.ts';
import { emptySecretWarnings } from './secret-warnings.ts';
import { counted } from '../../base/text/quantities.ts';
import { formerItems } from './spring-lists.ts';
import { groupBy } from '../../base/group-by.ts';

export interface ImportFlags {
  readonly prefix?: string;
  readonly format?: ImportFormat;
  readonly dryRun?: true;
  readonly reason?: string;
  readonly reveal?: true;
  readonly secret?: true;
  readonly schema: boolean;
}

type Imported = JsonFields<'rollcall.config-import.v1'>;
type Outcome = Imported['keys'][number]['outcome'];

/** Maximum number of keys listed in a message. */
const namedMax = 10;

/** The planned change for one key of the file. */
export interface Step {
  readonly outcome: Outcome;
  /** The file says that it is not secret. */
  readonly isPlain?: boolean;
  /** It is the release of a key that the user may not read, so members may keep it secret. */
  readonly maybeSecret?: boolean;
  /** As in `FileKey`. */
  readonly list?: string | undefined;
  readonly before: ConfigEntry | undefined;
  readonly after: Extract<ConfigOperation, { readonly put: string }> & {
    readonly value: Uint8Array;
    readonly secret: boolean;
    readonly flags: number | bigint;
  };
}

type Change = Omit<Step, 'outcome'> & { readonly outcome: Outcome | 'deleted' };

const limits = {
  /** The server's limit per transaction. */
  operationsMax: 128,
  /** The server's size limit, minus headroom for the rest of the request. */
  bytesMax: 1024 * 1024 - 4 * 1024,
  /** Overhead per operation, besides key and value. */
  operationBytes: 32,
  /** Up to this many keys are read individually; more are listed by their common prefix. */
  singlyMax: 64,
} as const;

export async function importKeys(context: CliContext, { keys, notes }: KeyFile, flags: ImportFlags): Promise<void> {
  const { output } = context;
  const { reasonBytesMax } = apiLimits;
  // A member would say so only in the real run.
  if (Buffer.byteLength(flags.reason ?? '') > reasonBytesMax)
    throw ClientError.invalidField('reason', `has over ${reasonBytesMax} bytes; shorten it`);
  for (const note of notes) output.message(`note: ${note}`);
  await withRetryNotices(context, async (client) => {
    const steps = await planSteps(client, context.namespace, keys, flags.secret);
    const deletions = await planDeletions(client, context, keys, flags.secret);
    const changes = [...deletions, ...steps.filter(({ outcome }) => outcome !== 'unchanged')];
    if (flags.schema) {
      const unchecked = new Set(keys.filter((each) => each.unchecked).map(({ key }) => key));
      const checked = changes.filter(({ after, outcome }) => outcome !== 'deleted' && !unchecked.has(after.put));
      const values = Object.fromEntries(checked.map(({ after }) => [after.put, after.value]));
      await client.config.check(values, { namespace: context.namespace });
    }
    const versions = new Map<Change, number>();
    let failure: CliError | undefined;
    const batches = batchesByList(changes, context);
    for (const batch of flags.dryRun === true ? [] : batches) {
      failure = await writeKeys(client, context.namespace, batch, versions, flags.reason);
      if (failure !== undefined) break;
    }
    await report(context, [...steps, ...deletions], versions, flags);
    const written = (flags.dryRun ? changes : [...versions.keys()]).filter(({ outcome }) => outcome !== 'deleted');
    for (const { after, before } of written)
      for (const warning of emptySecretWarnings(after.put, before, after)) output.message(warning);
    await noteReleases(client, context, written);
    const settings = changes.map(({ after }) => ({ kind: 'setting', namespace: context.namespace, name: after.put }));
    for (const each of flags.dryRun ? await permissionWarnings(client, settings) : [])
      output.message(`warning: ${each}`);
    if (failure === undefined) return;
    const { hint, message } = failure;
    const left = changes.length - versions.size;
    const state =
      versions.size === 0
        ? 'nothing was written'
        : `${counted(versions.size, 'key')} written, ${left} not; the same command writes the rest`;
    throw new CliError(failure.exitCode, `${message}; ${state}`, hint, failure);
  });
}

/** Plans a step for each key. A release that changes is secret if its key is, unless it says otherwise. */
export async function planSteps(
  client: RollcallClient,
  namespace: string,
  keys: readonly FileKey[],
  isSecret?: true,
): Promise<Step[]> {
  const present = await readCurrentEntries(client, namespace, keys);
  const planned = keys.map((key) => ({ key, step: stepOf(key, present.get(key.key), isSecret) }));
  const written = new Map(planned.map(({ step: { after } }) => [after.put, after]));
  const others = keys.flatMap(({ key }) => releasedKeyOf(key) ?? []).filter((key) => !written.has(key));
  const { denied, entries: released } = await readPermittedEntries(client, namespace, others);
  return planned.map(({ key, step }) => {
    const name = releasedKeyOf(key.key);
    if (name === undefined || key.secret !== undefined || step.outcome === 'unchanged') return step;
    if (denied.has(name)) return { ...step, maybeSecret: true };
    return (written.get(name) ?? released.get(name))?.secret === true ? stepOf(key, step.before, true) : step;
  });
}

/** A secret that the file lacks may be kept out of it on purpose. */
async function planDeletions(
  client: RollcallClient,
  { namespace, output }: CliContext,
  keys: readonly FileKey[],
  hasSecrets?: true,
): Promise<Change[]> {
  return (await formerItems(client, namespace, keys)).flatMap(({ entry, list }) => {
    const { key, secret } = entry;
    if (!secret || hasSecrets) return { ...stepOf({ key, value: new Uint8Array() }, entry), outcome: 'deleted', list };
    output.message(
      `warning: the secret ${key} is not in the file, and stays; check that it still belongs to that item`,
    );
    return [];
  });
}

/** Leaves out the keys that the user may not read: a rule for a key need not cover its release, nor the reverse. */
export async function readPermittedEntries(
  client: RollcallClient,
  namespace: string,
  names: readonly string[],
): Promise<{ readonly entries: ReadonlyMap<string, ConfigEntry>; readonly denied: ReadonlySet<string> }> {
  const read = (some: readonly string[]): Promise<ReadonlyMap<string, ConfigEntry> | undefined> => {
    const keys = some.map((key) => ({ key }));
    return readCurrentEntries(client, namespace, keys).catch((error: unknown) => {
      if (error instanceof ClientError && error.reason === 'PERMISSION_DENIED') return undefined;
      throw error;
    });
  };
  const listed = names.length > limits.singlyMax ? await read(names) : undefined;
  const denied = new Set<string>();
  if (listed !== undefined) return { entries: listed, denied };
  const entries = new Map<string, ConfigEntry>();
  for (let first = 0; first < names.length; first += limits.singlyMax) {
    const some = names.slice(first, first + limits.singlyMax);
    const found = await Promise.all(some.map((name) => read([name])));
    for (const name of some.filter((_, i) => found[i] === undefined)) denied.add(name);
    for (const [key, entry] of found.flatMap((each) => [...(each ?? [])])) entries.set(key, entry);
  }
  return { entries, denied };
}

/** Reads the current entries of these keys. Secrets may be `withheld`. */
export async function readCurrentEntries(
  client: RollcallClient,
  namespace: string,
  keys: readonly Pick<FileKey, 'key'>[],
): Promise<ReadonlyMap<string, ConfigEntry>> {
  if (keys.length <= limits.singlyMax) {
    const found = await Promise.all(keys.map(({ key }) => client.config.get(key, { namespace, allowWithheld: true })));
    return new Map(found.flatMap(({ entry }) => (entry === undefined ? [] : [[entry.key, entry]])));
  }
  const names = keys.map(({ key }) => key).sort();
  const [first = '', last = ''] = [names[0], names.at(-1)];
  let alike = 0;
  while (alike < first.length && first[alike] === last[alike]) alike++;
  // The keys may differ within a surrogate pair.
  const prefix = first.slice(0, alike).replace(/\p{Cs}$/u, '');
  const { entries } = await client.config.list({ namespace, prefix, allowWithheld: true });
  return new Map(entries.map((entry) => [entry.key, entry]));
}

/** Attributes that the file omits keep their current values. */
export function stepOf(
  { flags, key, list, secret, value }: FileKey,
  before: ConfigEntry | undefined,
  isSecret?: true,
): Step {
  const hasSameFlags = flags === undefined || flags === (before === undefined ? 0 : exactFlagsOf(before));
  // The number 0 would keep the current flags.
  const clearsFlags = flags === 0 && before?.consulFlags !== undefined;
  const after = {
    put: key,
    value,
    secret: isSecret ?? secret ?? before?.secret ?? false,
    flags: hasSameFlags ? keptFlagsOf(before) : clearsFlags ? 0n : flags,
  };
  const step = { list, isPlain: secret === false, before, after };
  if (before === undefined) return { outcome: 'created', ...step };
  const isSame = hasValue(before, value) && before.secret === after.secret && hasSameFlags;
  return { outcome: isSame ? 'unchanged' : 'changed', ...step };
}

/** False if the value is withheld. */
function hasValue(entry: ConfigEntry, value: Uint8Array): boolean {
  return !entry.withheld && Buffer.compare(entry.value, value) === 0;
}

/** Splits the steps into batches that each fit one transaction. */
export function batchesOf<T extends Change>(steps: readonly T[]): T[][] {
  const batches: T[][] = [];
  let bytes = 0;
  for (const step of steps) {
    const size = Buffer.byteLength(step.after.put) + step.after.value.length + limits.operationBytes;
    const batch = batches.at(-1);
    bytes += size;
    if (batch !== undefined && batch.length < limits.operationsMax && bytes <= limits.bytesMax) batch.push(step);
    else {
      batches.push([step]);
      bytes = size;
    }
  }
  return batches;
}

/** If the changes need several transactions, each list gets its own. */
function batchesByList(changes: readonly Change[], { output }: CliContext): Change[][] {
  const all = batchesOf(changes);
  if (all.length <= 1) return all;
  return [...groupBy(changes, ({ list }) => list ?? '')].flatMap(([list, own]) => {
    const batches = batchesOf(own);
    if (list !== '' && batches.length > 1)
      output.message(`warning: the list ${list} changes in ${batches.length} steps, and programs may see each`);
    return batches;
  });
}

export async function writeKeys(
  client: RollcallClient,
  namespace: string,
  batch: readonly Change[],
  versions: Map<Change, number>,
  reason: string | undefined,
): Promise<CliError | undefined> {
  try {
    // A key that was plain when it was read may have become secret since.
    const then = batch.map(({ after, before, isPlain, outcome }) =>
      outcome === 'deleted'
        ? { delete: after.put }
        : { ...after, secret: after.secret || isPlain || before?.secret === true ? after.secret : undefined },
    );
    const done = await client.config.txn({ namespace, then, checkSchema: false, reason });
    for (const [i, step] of batch.entries()) versions.set(step, done.versions[i] ?? 0);
    return undefined;
  } catch (error) {
    if (error instanceof ClientError) return keyError(error, batch[0]?.after.put ?? '');
    throw error;
  }
}

/** Warns about written keys with an active release, since some instances will not get the new value. */
async function noteReleases(client: RollcallClient, context: CliContext, written: readonly Change[]): Promise<void> {
  const { namespace, output } = context;
  if (written.length === 0) return;
  try {
    const next = await readCurrentEntries(
      client,
      namespace,
      written.map(({ after }) => ({ key: nextKeyOf(after.put) })),
    );
    const released = written.map(({ after }) => after.put).filter((key) => next.has(nextKeyOf(key)));
    if (released.length === 0) return;
    output.message(`note: releases give some instances other values of ${released.slice(0, namedMax).join(', ')}`);
  } catch (error) {
    // The user may have permission to write these keys, but not to read their `.next` keys.
    if (!(error instanceof ClientError)) throw error;
  }
}

async function report(
  { namespace, output }: CliContext,
  steps: readonly Change[],
  versions: ReadonlyMap<Change, number>,
  flags: ImportFlags,
): Promise<void> {
  const dryRun = flags.dryRun === true;
  const done = steps.filter((step) => dryRun || step.outcome === 'unchanged' || versions.has(step));
  const count = (wanted: Outcome): number => done.filter(({ outcome }) => outcome === wanted).length;
  const [created, changed, unchanged] = [count('created'), count('changed'), count('unchanged')];
  const deleted = done.flatMap(({ after, outcome }) => (outcome === 'deleted' ? after.put : []));
  if (output.format === 'json') {
    const keys = done.flatMap((step) => {
      const version = versions.get(step) ?? step.before?.version ?? 0;
      return step.outcome === 'deleted' ? [] : { key: step.after.put, outcome: step.outcome, version };
    });
    return output.json('rollcall.config-import.v1', { namespace, dryRun, created, changed, unchanged, keys, deleted });
  }
  await output.lines(done.filter(({ outcome }) => outcome !== 'unchanged').map((step) => stepLine(step, flags.reveal)));
  const would = dryRun ? 'would be ' : '';
  const gone = deleted.length > 0 ? `${deleted.length} ${would}deleted from lists, ` : '';
  output.message(`${created} ${would}created, ${changed} ${would}changed, ${gone}${unchanged} unchanged`);
}

/** `+ web/retries = 3`, `~ web/timeout = 40s  (was 30s)` */
function stepLine({ after, before, maybeSecret, outcome }: Change, reveal: boolean | undefined): string {
  const { flags, put: key, secret, value } = after;
  if (outcome === 'deleted') return printableLine(`- ${key}`);
  if (maybeSecret && !reveal) return printableLine(`${before === undefined ? '+' : '~'} ${key}`);
  const text = valueText({ value, text: Buffer.from(value).toString(), secret, deleted: false }, reveal);
  if (before === undefined) return printableLine(`+ ${key} = ${text}`);
  const secrecy = secret ? 'now secret' : 'no longer secret';
  const attribute = secret === before.secret ? `flags ${flags}, was ${exactFlagsOf(before)}` : secrecy;
  // The former value may be the one that becomes secret.
  const former = valueText({ ...before, secret: before.secret || secret }, reveal && !before.withheld);
  return printableLine(`~ ${key} = ${text}  (${hasValue(before, value) ? attribute : `was ${former}`})`);
}
