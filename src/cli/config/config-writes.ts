import type { Command } from 'commander';
import type { ConfigWritten } from '../../client/config/config-types.ts';
import { ClientError } from '../../client/client-error.ts';
import { unknownKey, withKeyAdvice } from './config-errors.ts';
import { putPreserving } from './config-put.ts';
import { noteRelease, rejectDuringRelease } from './config-shares.ts';
import { type CliContext, type CliIo, contextOf } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { givenValue, type ValueFlags } from './config-value.ts';
import { checkSecret } from './secret-warnings.ts';
import { quoteIfNeeded } from '../../format/shell-quote.ts';
import { parseInteger } from '../values.ts';
import { writtenBy } from '../output/written-by.ts';

interface ChangeFlags {
  readonly reason?: string;
  readonly ifVersion?: number;
}

interface SetFlags extends ChangeFlags, ValueFlags {
  readonly secret?: boolean;
  readonly schema: boolean;
  readonly ifAbsent?: true;
}

interface RollbackFlags extends ChangeFlags {
  readonly to?: number;
}

export const noSchemaText = 'skip validation against the JSON Schema in a sibling or ancestor .schema key';

export function withChangeOptions(command: Command): Command {
  return command.option('--reason <text>', 'reason for the change, shown in the key history');
}

function withVersionOption(command: Command): Command {
  return withChangeOptions(command).option(
    '--if-version <version>',
    'only if this is still its version; otherwise exit with 6',
    (text) => parseInteger(text, 1),
  );
}

export function addConfigWrites(config: Command, io: CliIo, given: readonly string[] | undefined): void {
  const set = config
    .command('set <key> [value]')
    .usage('<key> <value> [options]\n       rollcall config set <key> [options] -- <value>')
    .summary('set the value of a key')
    .description(
      'Creates a key, or gives it a new value. The value may also come from a file, or from standard input for "-". ' +
        'A secret key stays secret.',
    )
    .option('--file <file>', 'take the value from this file, byte for byte')
    .option('--secret', 'show the value only with --reveal from now on')
    .option('--no-secret', 'show the value from now on')
    .option('--no-schema', noSchemaText)
    .option('--if-absent', 'only if there is no such key; otherwise exit with 6');
  withVersionOption(set)
    .addHelpText(
      'after',
      `
Examples:
  rollcall config set web/timeout 30s --reason 'slow partner'
  rollcall config set web/nginx.conf --file nginx.conf --if-version 3
  pass show web | rollcall config set web/password - --secret
  rollcall config set web/offset -- -5`,
    )
    .action(async (key: string, value: string | undefined, flags: SetFlags) => {
      const context = contextOf(set, io);
      const bytes = await givenValue(value, flags, given, context);
      if (flags.ifAbsent === true && flags.ifVersion !== undefined) {
        const hint = 'leave out one of them';
        throw new CliError(exitCodes.usage, '--if-absent cannot be used with --if-version', hint, {
          field: 'if-absent',
        });
      }
      await withKeyAdvice(context, key, async (client) => {
        const isPiped = (value ?? flags.file) === '-' && flags.ifAbsent !== true;
        const warnings = await checkSecret(client, context, key, { value: bytes, secret: flags.secret, isPiped });
        await printWritten(context, key, await putPreserving(client, context.namespace, key, bytes, flags));
        for (const warning of warnings) context.output.message(warning);
        await noteRelease(client, context, key);
      });
    });
  addDelete(config, io);
  addRollback(config, io);
}

function addDelete(config: Command, io: CliIo): void {
  const remove = config
    .command('delete <key>')
    .summary('delete a key')
    .description(
      'Deletes a key. Its last versions stay for `history` and `rollback`. Exits with 3 if there is no such key.',
    );
  withVersionOption(remove)
    .addHelpText('after', '\nExamples:\n  rollcall config delete web/timeout')
    .action(async (key: string, { ifVersion, reason }: ChangeFlags) => {
      const context = contextOf(remove, io);
      const { namespace, output } = context;
      const options = { namespace, ifVersion, reason };
      await withKeyAdvice(context, key, async (client) => {
        const { existed, header } = await client.config.delete(key, options);
        if (!existed) throw unknownKey(context, key);
        if (output.format === 'json') {
          await output.json('rollcall.config-delete.v1', { namespace, key, ...writtenBy(header) });
        } else output.message(`deleted ${key}; to undo: \`rollcall config rollback ${quoteIfNeeded(key)}\``);
        await noteRelease(client, context, key);
      });
    });
}

function addRollback(config: Command, io: CliIo): void {
  const rollback = config
    .command('rollback <key>')
    .summary('restore an earlier value')
    .description('Gives a key the value of an earlier version, as a new version. A deleted key comes back.')
    .option('--to <version>', 'the version to restore; default: the previous one', (text) => parseInteger(text, 1));
  withVersionOption(rollback)
    .addHelpText(
      'after',
      '\nExamples:\n  rollcall config rollback web/timeout\n  rollcall config rollback web/timeout --to 3',
    )
    .action(async (key: string, { ifVersion, reason, to }: RollbackFlags) => {
      const context = contextOf(rollback, io);
      const options = { namespace: context.namespace, toVersion: to, ifVersion, reason };
      await withKeyAdvice(context, key, async (client) => {
        if (to === undefined) await rejectDuringRelease(client, context, key);
        const { namespace } = context;
        const written = await client.config.rollback(key, options).catch(async (error: unknown) => {
          if (!(error instanceof ClientError) || error.field !== 'key') throw error;
          const { entries } = await client.config.history(key, { namespace });
          throw entries.length === 0 ? unknownKey(context, key) : error;
        });
        await printWritten(context, key, { ...written, changed: true });
        await noteRelease(client, context, key);
      });
    });
}

export async function printWritten(
  { namespace, output }: CliContext,
  key: string,
  { changed, header, version }: ConfigWritten,
): Promise<void> {
  if (output.format === 'json') {
    return output.json('rollcall.config-set.v1', { namespace, key, version, changed, ...writtenBy(header) });
  }
  output.message(changed ? `${key} is set: version ${version}` : `${key} had this value already: version ${version}`);
}
