import { type Command, InvalidArgumentError } from 'commander';
import { ClientError } from '../../client/client-error.ts';
import type { RollcallClient } from '../../client/client.ts';
import { isReached } from '../../client/config/config-release.ts';
import type { ConfigEntry, ConfigWritten } from '../../client/config/config-types.ts';
import { nextKeyOf, releasedKeyOf } from '../../client/config/next-key.ts';
import { isSchemaKey } from '../../client/config/schema-check.ts';
import { counted } from '../../base/text/quantities.ts';
import { isSecretRelease } from '../../domain/settings/release-secrecy.ts';
import { withKeyAdvice } from './config-errors.ts';
import { putPreserving } from './config-put.ts';
import { nextOf } from './config-shares.ts';
import { givenValue, type ValueFlags } from './config-value.ts';
import { noSchemaText, printWritten, withChangeOptions } from './config-writes.ts';
import { type CliContext, type CliIo, contextOf } from '../context.ts';
import { keptFlagsOf } from './entry-flags.ts';
import { checkSecret } from './secret-warnings.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { quoteIfNeeded } from '../../format/shell-quote.ts';
import { parseInteger } from '../values.ts';
import { writtenBy } from '../output/written-by.ts';

interface ReleaseFlags extends ValueFlags {
  readonly share: number;
  readonly service?: string;
  readonly secret?: boolean;
  readonly schema: boolean;
  readonly reason?: string;
}

/** Attempt limit for conflicts with concurrent writers. */
const attemptsMax = 5;

/** Maximum number of instances listed in a message. */
const namedInstancesMax = 10;

export function addReleases(config: Command, io: CliIo, given: readonly string[] | undefined): void {
  const release = config
    .command('release <key> [value]')
    .usage('<key> [value] [options]\n       rollcall config release <key> [options] -- <value>')
    .summary('roll out a value to a share of the instances')
    .description(
      'Gives a new value to a share of the instances, or changes the share of a release that has begun. Instances ' +
        'that have the value keep it while the share grows. It reaches programs that `rollcall run --with-config` ' +
        'starts, and client libraries that know their instance id. All others keep the current value.',
    )
    .requiredOption('--share <percent>', 'percentage of instances that get it, from 1 to 100', parseShare)
    .option('--service <name>', 'list the instances of this service that get it; default: the first part of the key')
    .option('--file <file>', 'take the value from this file, byte for byte')
    .option('--secret', 'show the value only with --reveal')
    .option('--no-secret', 'show the value')
    .option('--no-schema', noSchemaText);
  withChangeOptions(release)
    .addHelpText(
      'after',
      `
Examples:
  rollcall config release web/timeout 60s --share 10
  rollcall config release web/timeout --share 50
  rollcall config promote web/timeout`,
    )
    .action(async (key: string, value: string | undefined, flags: ReleaseFlags) => {
      const context = contextOf(release, io);
      checkReleasable(key);
      const isGiven = value !== undefined || flags.file !== undefined || given !== undefined;
      const bytes = isGiven ? await givenValue(value, flags, given, context) : undefined;
      await withKeyAdvice(context, nextKeyOf(key), async (client) => {
        const write = bytes && { value: bytes, secret: flags.secret, isPiped: (value ?? flags.file) === '-' };
        const warnings = write ? await checkSecret(client, context, key, { ...write, nextKey: nextKeyOf(key) }) : [];
        const written = await startRelease(client, context.namespace, key, bytes, flags);
        await printStarted(client, context, key, flags, written);
        for (const warning of warnings) context.output.message(warning);
      });
    });
  addEnds(config, io);
}

function addEnds(config: Command, io: CliIo): void {
  const promote = config
    .command('promote <key>')
    .summary('give the new value of a release to all instances')
    .description('Gives all instances the new value. Exits with 3 if no release of the key is in progress.');
  withChangeOptions(promote)
    .addHelpText('after', '\nExamples:\n  rollcall config promote web/timeout')
    .action(async (key: string, { reason }: { readonly reason?: string }) => {
      const context = contextOf(promote, io);
      checkReleasable(key);
      const written = await withKeyAdvice(context, key, (client) => promoted(client, context, key, reason));
      await printWritten(context, key, written);
    });
  const abort = config
    .command('abort <key>')
    .summary('cancel a release')
    .description(
      'Cancels a release: its instances revert to the current value. Exits with 3 if the key has no active release.',
    );
  withChangeOptions(abort)
    .addHelpText('after', '\nExamples:\n  rollcall config abort web/timeout --reason errors')
    .action(async (key: string, { reason }: { readonly reason?: string }) => {
      const context = contextOf(abort, io);
      checkReleasable(key);
      const { namespace, output } = context;
      const options = { namespace, reason };
      const { existed, header } = await withKeyAdvice(context, key, (client) =>
        client.config.delete(nextKeyOf(key), options),
      );
      if (!existed) throw noRelease(key);
      if (output.format === 'json') {
        await output.json('rollcall.config-delete.v1', { namespace, key: nextKeyOf(key), ...writtenBy(header) });
      } else output.message(`no instance gets the new value of ${key} any more`);
    });
}

/** Reads the current entry of a key and its pending release. */
async function releaseOf(
  client: RollcallClient,
  namespace: string,
  key: string,
): Promise<readonly [present: ConfigEntry | undefined, next: ConfigEntry | undefined]> {
  const [{ entry }, next] = await Promise.all([client.config.get(key, { namespace }), nextOf(client, namespace, key)]);
  return [entry, next];
}

export async function startRelease(
  client: RollcallClient,
  namespace: string,
  key: string,
  value: Uint8Array | undefined,
  { reason, schema, secret, share }: ReleaseFlags,
): Promise<ConfigWritten> {
  const [present, next] = await releaseOf(client, namespace, key);
  const after = value ?? next?.value;
  if (after === undefined) {
    throw new CliError(exitCodes.notFound, `no release of ${key} has begun`, 'write the new value after the key', {
      reason: 'UNKNOWN_KEY',
      field: 'value',
    });
  }
  const grown = value === undefined ? next : undefined;
  const options = {
    flags: share,
    // Members below feature level 11 do not know that the release of a secret is one.
    secret: secret ?? (isSecretRelease(present, next) || (grown === undefined && present?.secret) || undefined),
    schema: schema && grown === undefined,
    // When only the share changes, the value must be unchanged since the read, and keeps its reason.
    ifVersion: grown?.version,
    reason: reason ?? grown?.reason,
  };
  return putPreserving(client, namespace, nextKeyOf(key), after, options);
}

async function promoted(
  client: RollcallClient,
  { namespace, output }: CliContext,
  key: string,
  reason: string | undefined,
): Promise<ConfigWritten> {
  for (let attempt = 1; attempt <= attemptsMax; attempt++) {
    const [present, next] = await releaseOf(client, namespace, key);
    if (next === undefined) throw noRelease(key);
    const [secret, value] = [isSecretRelease(present, next), next.value];
    const { header, succeeded, versions } = await client.config.txn({
      namespace,
      compare: { [key]: present?.version ?? 0, [next.key]: next.version },
      // The flags of the `.next` key hold the share, so they are not copied.
      then: [{ put: key, value, secret, flags: keptFlagsOf(present) }, { delete: next.key }],
      // The value was validated when the release began.
      checkSchema: false,
      reason: reason ?? (next.reason === '' ? `released to ${next.flags} % before` : next.reason),
    });
    if (!succeeded) continue;
    if (present?.secret === true && !secret) {
      output.message(`note: ${key} is plain now, as its release was; to hide it, set it again with --secret`);
    }
    return { header, version: versions[0] ?? 0, changed: true };
  }
  const hint = `see who changes it: \`rollcall config history ${quoteIfNeeded(key)}\``;
  throw new CliError(exitCodes.conflict, `too many concurrent changes to ${key}`, hint, {
    reason: 'CHANGED_MEANWHILE',
  });
}

async function printStarted(
  client: RollcallClient,
  { namespace, output }: CliContext,
  key: string,
  { service, share }: ReleaseFlags,
  { header, version }: ConfigWritten,
): Promise<void> {
  if (output.format === 'json') {
    return output.json('rollcall.config-release.v1', { namespace, key, share, version, ...writtenBy(header) });
  }
  const word = quoteIfNeeded(key);
  const reached = await reachedText(client, namespace, service ?? key.split('/')[0] ?? '', { key, share });
  output.message(reached ?? `each instance gets the new value of ${key} with a chance of ${share} %`);
  if (reached === undefined && service !== undefined)
    output.message(`warning: ${service} has no instance that you may read; check its name`);
  else if (reached === undefined) output.message('to see which instances of a service get it, add --service NAME');
  if ((await client.config.get(key, { namespace })).entry === undefined)
    output.message(`note: there is no key ${key} yet, so the other instances have no value; check its name`);
  output.message(
    `next: \`rollcall config promote ${word}\` gives it to all, \`rollcall config abort ${word}\` to none`,
  );
}

/** @throws CliError for keys that no instance gets: schemas, and `web/timeout/.next`, which is part of a release. */
function checkReleasable(key: string): void {
  if (isSchemaKey(key)) {
    const hint = `set it for all: \`rollcall config set ${quoteIfNeeded(key)}\``;
    throw new CliError(exitCodes.usage, 'no instance gets a schema, so it cannot be released', hint, { field: 'key' });
  }
  const released = releasedKeyOf(key);
  if (released === undefined) return;
  const message = `${key} holds the next value of ${released}`;
  throw new CliError(exitCodes.usage, message, `name the key itself: ${released}`, { field: 'key' });
}

function noRelease(key: string): CliError {
  const hint = `begin one: \`rollcall config release ${quoteIfNeeded(key)} VALUE --share 10\``;
  return new CliError(exitCodes.notFound, `there is no release of ${key}`, hint, {
    reason: 'UNKNOWN_KEY',
    field: 'key',
  });
}

function parseShare(text: string): number {
  const share = parseInteger(text.replace(/ ?%$/, ''), 1);
  if (share > 100) throw new InvalidArgumentError('Write a number from 1 to 100.');
  return share;
}

/**
 * Describes which instances of a service get the new value. The share is a probability per instance, so in a small
 * service none may get it.
 *
 * @returns Undefined if the service has no instances, or the user may not read them.
 */
async function reachedText(
  client: RollcallClient,
  namespace: string,
  service: string,
  { key, share }: { readonly key: string; readonly share: number },
): Promise<string | undefined> {
  const ids = await idsOf(client, namespace, service);
  if (ids.length === 0) return undefined;
  const reached = ids.filter((id) => isReached(id, share));
  if (reached.length > 0) {
    const rest = reached.length > namedInstancesMax ? ', ...' : '';
    const present = `${counted(ids.length, 'instance')} of ${service}`;
    const names = `${reached.slice(0, namedInstancesMax).join(', ')}${rest}`;
    return `the new value of ${key} goes to ${reached.length} of ${present}: ${names}`;
  }
  let enough = share;
  while (!ids.some((id) => isReached(id, enough))) enough++;
  return `the new value of ${key} goes to no instance of ${service} yet: --share ${enough} reaches the first one`;
}

async function idsOf(client: RollcallClient, namespace: string, service: string): Promise<readonly string[]> {
  try {
    return (await client.discover({ namespace, service })).instances.map(({ id }) => id);
  } catch (error) {
    // The release has begun, whether or not the user may see the instances.
    if (error instanceof ClientError) return [];
    throw error;
  }
}
