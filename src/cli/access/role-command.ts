import { type Command, InvalidArgumentError } from 'commander';
import type { Role, Rule, Verb } from '../../client/types.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { allRoles, wildcardWarnings } from '../../domain/security/role-rules.ts';
import { enforcementTexts } from '../../format/enforcement-text.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { collecting, parsePair } from '../values.ts';

const examples = `
Examples:
  rollcall role set web --allow register=web --for cert:web --for token:ci
  rollcall role list
  rollcall role delete web
  rollcall role enforce trial
  rollcall role enforce on`;

const verbs: readonly Verb[] = ['read', 'register', 'configure', 'operate', 'admin', 'identify'];
const enforcements = ['off', 'trial', 'on'] as const;

interface SetFlags {
  readonly allow: readonly Rule[];
  readonly for: readonly string[];
}

export function addRoleCommand(program: Command, io: CliIo): void {
  const role = program
    .command('role')
    .summary('manage roles and permissions')
    .description('Shows and changes roles, and whether they are enforced. For administrators.')
    .addHelpText('after', examples);
  role
    .command('list')
    .summary('list all roles')
    .description('Lists all roles, and shows whether permissions are enforced.')
    .addHelpText('after', '\nExamples:\n  rollcall role list')
    .action(async (_flags: object, command: Command) => showRoles(contextOf(command, io)));
  addSet(role, io);
  role
    .command('delete <name>')
    .summary('delete a role')
    .description('Deletes a role: its identities lose its permissions. Exits with 3 if there is no such role.')
    .addHelpText('after', '\nExamples:\n  rollcall role delete web')
    .action(async (name: string, _flags: object, command: Command) => {
      const context = contextOf(command, io);
      const existed = await withRetryNotices(context, (client) => client.access.deleteRole(name));
      if (!existed) throw unknownName(`role ${name}`, 'see all roles: `rollcall role list`');
      context.output.message(`deleted role ${name}`);
    });
  role
    .command('enforce <mode>')
    .summary('set permission enforcement: off, trial or on')
    .description(
      'Sets whether permissions are enforced. Start with trial: every request is still allowed, and each ' +
        'member logs the requests that it would reject.',
    )
    .addHelpText('after', '\nExamples:\n  rollcall role enforce trial\n  rollcall role enforce on')
    .action(async (text: string, _flags: object, command: Command) => {
      const context = contextOf(command, io);
      const mode = enforcements.find((each) => each === text);
      if (mode === undefined) {
        throw new CliError(exitCodes.usage, `${text} is not a valid mode`, `write ${enforcements.join(', ')}`, {
          field: 'mode',
        });
      }
      await withRetryNotices(context, (client) => client.access.enforce(mode));
      context.output.message(enforcementTexts[mode]);
      if (mode === 'on')
        context.output.message('To keep this after a loss of all data, set auth.enforce on each member.');
    });
}

function addSet(role: Command, io: CliIo): void {
  role
    .command('set <name>')
    .summary('create or replace a role')
    .description(
      'Creates a role, or replaces all of it. VERB is read, register, identify, configure, operate or admin, or several ' +
        'separated by commas. SERVICE is a name, NAMESPACE/NAME, or a prefix followed by "*". Keys and locks ' +
        'are key:NAMESPACE/KEY and lock:NAMESPACE/LOCK. read=role:* allows listing the roles.',
    )
    .requiredOption('--allow <verb=service>', 'what the role allows; may be repeated', collecting(parseRule))
    .requiredOption(
      '--for <identity>',
      'who has the role: cert:NAME, token:NAME, user:NAME, group:NAME, jwt:ISSUER:SUBJECT, anonymous or dns; ' +
        'may be repeated',
      collecting((text) => text),
    )
    .addHelpText(
      'after',
      `
Examples:
  rollcall role set web --allow register=web --for cert:web
  rollcall role set readers --allow 'read=*' --for anonymous
  rollcall role set settings --allow 'read,configure=key:default/web/*' \\
      --for token:ci`,
    )
    .action(async (name: string, flags: SetFlags, command: Command) => {
      const context = contextOf(command, io);
      const value: Role = { name, rules: flags.allow, identities: flags.for };
      const changed = await withRetryNotices(context, (client) => client.access.putRole(value));
      context.output.message(changed ? `role ${name} is set` : `role ${name} is unchanged`);
      noteNamespaces(value.rules, context);
      for (const warning of wildcardWarnings(value.identities)) context.output.message(`warning: ${warning}`);
    });
}

export function noteNamespaces(rules: readonly Rule[], context: CliContext): void {
  for (const { key, lock } of rules) noteNamespace(key ?? lock, context);
  noteDefaultNamespace(rules, context);
}

/** Warns about `key:web/*`, which looks like the key prefix `web/` but means the namespace `web`. */
function noteNamespace(name: string | undefined, { namespace, output }: CliContext): void {
  const [, given] = /^([^/*]+)\//.exec(name ?? '') ?? [];
  if (given === undefined || given === namespace) return;
  output.message(`note: ${name} is in namespace ${given}; for namespace ${namespace} write ${namespace}/${name}`);
}

/** Released versions ignore --namespace here, so a rule cannot follow it. */
function noteDefaultNamespace(rules: readonly Rule[], { namespace, output }: CliContext): void {
  const plain = rules
    .map(({ service }) => service)
    .find((name) => name && name !== '*' && name !== allRoles && !name.includes('/'));
  if (plain === undefined || namespace === 'default') return;
  output.message(
    `note: in a rule, ${plain} means default/${plain}; for namespace ${namespace} write ${namespace}/${plain}`,
  );
}

async function showRoles(context: CliContext): Promise<void> {
  const { output } = context;
  const { enforcement, roles } = await withRetryNotices(context, (client) => client.access.roles());
  if (output.format === 'json') return output.json('rollcall.roles.v1', { enforcement, roles: [...roles] });
  const rows = roles.map(({ identities, name, rules }) => [
    name,
    rules.map(ruleText).join(' '),
    identities.map((each) => (each.includes(' ') ? JSON.stringify(each) : each)).join(' '),
  ]);
  await output.table(['ROLE', 'ALLOWS', 'FOR'], rows);
  output.message(enforcementTexts[enforcement]);
}

export function ruleText({ key, lock, service = '', verbs: allowed }: Rule): string {
  const records = key === undefined ? (lock === undefined ? service : `lock:${lock}`) : `key:${key}`;
  return `${allowed.join(',')}=${records}`;
}

export function parseRule(text: string): Rule {
  const [names, records] = parsePair(text);
  const allowed = names.split(',').map(parseVerb);
  return { verbs: allowed, ...parseRecords(records) };
}

/** `key:default/web/*`, `lock:default/job`, or services. */
export function parseRecords(text: string): Omit<Rule, 'verbs'> {
  const [, kind, name = ''] = /^(key|lock):(.*)$/s.exec(text) ?? [];
  if (kind === undefined) return { service: text };
  if (name === '') throw new InvalidArgumentError(`"${text}" names no ${kind}; write ${kind}:NAMESPACE/NAME.`);
  return kind === 'key' ? { key: name } : { lock: name };
}

export function parseVerb(text: string): Verb {
  const verb = verbs.find((each) => each === text);
  if (verb === undefined) throw new InvalidArgumentError(`"${text}" is not a verb; use one of ${verbs.join(', ')}.`);
  return verb;
}

export function unknownName(what: string, hint: string): CliError {
  return new CliError(exitCodes.notFound, `there is no ${what}`, hint, { field: 'name' });
}
