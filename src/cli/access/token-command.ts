import type { Command } from 'commander';
import { hashOfToken, tokenProblem } from '../../domain/security/token-text.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { CreateTokenOptions } from '../../client/admin/access-types.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { dateOf } from './credential-text.ts';
import { CliError, cliErrorOf, exitCodes } from '../exit-codes.ts';
import { bytesOf } from '../input-file.ts';
import { withHint } from '../cluster/operation-errors.ts';
import { type AllowFlags, allowOption, grantHint, grantOwnRole } from './own-role.ts';
import { unknownName } from './role-command.ts';
import { parseInteger } from '../values.ts';

const examples = `
Examples:
  rollcall token create ci --days 30 --allow 'read=*' > ci.token
  rollcall token create web --days 0 --file consul.token
  rollcall token renew ci --days 30 > ci.new && mv ci.new ci.token
  rollcall token list
  rollcall token revoke ci`;

/** A larger file cannot be a token. */
const tokenFileBytesMax = 16 * 1_024;
const createExamples = `
Examples:
  rollcall token create ci --days 30 --allow 'read=*' > ci.token
  rollcall token create web --days 0 --file consul.token`;
const dayMs = 86_400_000;
const daysDefault = 90;
const seeAll = 'see all tokens: `rollcall token list`';

export function addTokenCommand(program: Command, io: CliIo): void {
  const token = program
    .command('token')
    .summary('create and revoke tokens')
    .description('Creates, lists and revokes tokens, for clients without a certificate. For administrators.')
    .addHelpText('after', examples);
  addCreations(token, io);
  token
    .command('list')
    .summary('list all tokens')
    .description('Lists all tokens that were not revoked. Their secrets cannot be shown again.')
    .addHelpText('after', '\nExamples:\n  rollcall token list')
    .action(async (_flags: object, command: Command) => {
      const context = contextOf(command, io);
      const { output } = context;
      const tokens = await withRetryNotices(context, (client) => client.access.tokens());
      if (output.format === 'json') await output.json('rollcall.tokens.v1', { tokens: [...tokens] });
      else {
        const rows = tokens.map(({ createdBy, createdMs, expiresMs, id, lastUsedMs, name }) => {
          return [
            name,
            dateOf(expiresMs),
            dateOf(createdMs),
            createdBy,
            id,
            lastUsedMs ? `${new Date(lastUsedMs).toISOString().slice(0, 16)}Z` : '',
          ];
        });
        await output.table(['NAME', 'EXPIRES', 'CREATED', 'CREATED BY', 'ID', 'LAST USED'], rows);
      }
    });
  addRevocation(token, io);
}

function addRevocation(token: Command, io: CliIo): void {
  token
    .command('revoke [name]')
    .summary('revoke all tokens with a name')
    .description(
      'Revokes all tokens with a name, or one token, and ends their streams within seconds. Exits with 3 if ' +
        'there is no such token.',
    )
    .option('--id <id>', 'revoke only the token with this id (see `token list`)')
    .addHelpText('after', '\nExamples:\n  rollcall token revoke ci\n  rollcall token revoke --id 3f9c21ab77d0')
    .action(async (name: string | undefined, { id }: { readonly id?: string }, command: Command) => {
      const context = contextOf(command, io);
      if ((name === undefined) === (id === undefined)) {
        throw new CliError(exitCodes.usage, 'exactly one of a name and --id is required', 'write a name, or --id');
      }
      const existed = await withRetryNotices(context, (client) =>
        client.access.revokeToken(id === undefined ? (name ?? '') : { id }),
      );
      const what = `token ${name ?? id}`;
      if (!existed) throw unknownName(what, seeAll);
      context.output.message(`revoked ${what}`);
    });
}

interface CreationFlags extends AllowFlags {
  readonly days: number;
  /** Contains an existing token to import. */
  readonly file?: string;
}

function addCreations(token: Command, io: CliIo): void {
  const creates = (subcommand: Command, renew: boolean): void => {
    subcommand
      .option(
        '--days <number>',
        'how long it is valid; 0: until you revoke it',
        (text) => parseInteger(text),
        daysDefault,
      )
      .action(async (name: string, { days, ...flags }: CreationFlags, command: Command) =>
        create(contextOf(command, io), { name, ttlMs: days * dayMs, renew }, flags),
      );
  };
  creates(
    token
      .command('create <name>')
      .summary('create a token')
      .description(
        'Creates a token and prints it once; it is not stored. Its identity is token:NAME, to which a role grants ' +
          'permissions. With --file, imports an existing token, such as a Consul token.',
      )
      .option('--file <file>', 'import the token in this file instead of generating one; - for standard input')
      .addOption(allowOption())
      .addHelpText('after', createExamples),
    false,
  );
  creates(
    token
      .command('renew <name>')
      .summary('create another token with the same name')
      .description(
        'Creates another token for a name that has one, and prints it once. Both have the identity token:NAME ' +
          'until the old one expires or you revoke it.',
      )
      .addHelpText('after', '\nExamples:\n  rollcall token renew ci --days 30 > ci.new && mv ci.new ci.token'),
    true,
  );
}

async function create(
  context: CliContext,
  options: CreateTokenOptions,
  { allow: rules, file }: Omit<CreationFlags, 'days'>,
): Promise<void> {
  const { output } = context;
  const { name, renew } = options;
  const token = file === undefined ? undefined : await tokenIn(file, context.io);
  const created = await withRetryNotices(context, async (client) => {
    if (token !== undefined) await rejectKnown(token, client);
    // The role comes first, since a failure after the creation would lose the token.
    if (rules !== undefined) {
      await rejectTaken(name, client);
      await grantOwnRole(client, context, { name, rules, identity: `token:${name}` });
    }
    return client.access.createToken({ ...options, token });
  }).catch((error: unknown) => {
    if (!(error instanceof ClientError)) throw error;
    // The default hint is about instances, not tokens.
    if (error.reason === 'ALREADY_REGISTERED') {
      throw withHint(cliErrorOf(error), `renew it: \`rollcall token renew ${name}\`; ${seeAll}`);
    }
    const isOfName = error.mayHaveApplied || error.field === 'name';
    throw isOfName ? withHint(cliErrorOf(error), seeAll) : error;
  });
  if (output.format === 'json') {
    await output.json('rollcall.token.v1', { name, ...created, token: token === undefined ? created.token : null });
    return;
  }
  if (token === undefined) await output.lines([created.token]);
  const advice = token === undefined ? ' Keep the token now.' : '';
  output.message(`token:${name} is valid until: ${dateOf(created.expiresMs)}.${advice}`);
  if (renew !== true && rules === undefined) output.message(grantHint(name, `token:${name}`));
}

/** The holder of an existing token must not get the permissions of a rejected request. */
async function rejectTaken(name: string, client: RollcallClient): Promise<void> {
  if (!(await client.access.tokens()).some((each) => each.name === name)) return;
  const hint = 'choose another name, or change its permissions with `rollcall role set`';
  const facts = { reason: 'ALREADY_REGISTERED', code: 'ALREADY_EXISTS', field: 'name' } as const;
  throw new CliError(exitCodes.conflict, `token:${name} already exists`, hint, facts);
}

async function tokenIn(file: string, io: CliIo): Promise<string> {
  const bytes = await bytesOf(file, io, tokenFileBytesMax, () => {
    const problem = `has more than ${tokenFileBytesMax / 1_024} KiB, so it is not a token`;
    return new CliError(exitCodes.usage, `${file} ${problem}`, 'name a file with the token alone', { field: 'file' });
  });
  const token = Buffer.from(bytes)
    .toString('utf8')
    .replace(/[\r\n]+$/, '');
  const problem = tokenProblem(token);
  if (problem === undefined) return token;
  const hint = 'give a file with one token, or make a new one: leave out --file';
  throw new CliError(exitCodes.usage, `the token ${problem}`, hint, { field: 'file' });
}

/** Checks for a duplicate here, because members accept the same token and name again to make retries safe. */
async function rejectKnown(token: string, client: RollcallClient): Promise<void> {
  const hash = hashOfToken(token);
  const known = (await client.access.tokens()).find(({ id }) => id !== '' && hash.startsWith(id));
  if (known === undefined) return;
  const facts = { reason: 'ALREADY_REGISTERED', code: 'ALREADY_EXISTS', field: 'file' } as const;
  throw new CliError(exitCodes.conflict, `this token already exists, as token:${known.name}`, seeAll, facts);
}
