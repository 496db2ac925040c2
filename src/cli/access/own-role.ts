// `--allow` on the commands that create a credential: a new client gets its role in the same step.
import { isDeepStrictEqual } from 'node:util';
import { Option } from 'commander';
import type { RollcallClient } from '../../client/client.ts';
import type { Role, Rule } from '../../client/types.ts';
import type { CliContext } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { collecting } from '../values.ts';
import { noteNamespaces, parseRule, ruleText } from './role-command.ts';

export interface AllowFlags {
  readonly allow?: readonly Rule[];
}

export function allowOption(): Option {
  return new Option(
    '--allow <verb=service>',
    'also give it a role of the same name with this permission, as in `rollcall role set`; may be repeated',
  ).argParser(collecting(parseRule));
}

/**
 * Gives an identity the role of its own name. An existing role is shared if it allows the same.
 *
 * @throws CliError if that would change what others may do.
 */
export async function grantOwnRole(
  client: RollcallClient,
  context: CliContext,
  { name, rules, identity }: Pick<Role, 'name' | 'rules'> & { readonly identity: string },
): Promise<void> {
  const present = (await client.access.roles()).roles.find((role) => role.name === name);
  if (present !== undefined && !isDeepStrictEqual(permissionsOf(present.rules), permissionsOf(rules))) {
    throw new CliError(
      exitCodes.conflict,
      `the role ${name} already exists, and allows ${present.rules.map(ruleText).join(' ') || 'nothing'}`,
      `choose another name, or leave out --allow and name ${identity} in \`rollcall role set\``,
      { field: 'allow' },
    );
  }
  await client.access.putRole({ name, rules, identities: [...new Set([...(present?.identities ?? []), identity])] });
  context.output.message(`${identity} has the role ${name}`);
  noteNamespaces(rules, context);
}

/** Members store a rule with its namespace, and its verbs in their own order. */
function permissionsOf(rules: readonly Rule[]): ReadonlySet<string> {
  const texts = rules.flatMap((rule) => rule.verbs.map((verb) => ruleText({ ...rule, verbs: [verb] })));
  return new Set(texts.map((text) => text.replace(/^(\w+)=default\/(?!\*$)/, '$1=')));
}

export function grantHint(name: string, identity: string): string {
  return `Grant permissions: \`rollcall role set ${name} --allow read=SERVICE --for ${identity}\``;
}
