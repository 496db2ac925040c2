import type { Role, Roles } from '../../client/types.ts';
import { type Comparing, type Comparison, contentOf } from './comparison.ts';
import type { Declarations } from './declarations.ts';
import { type DeclaredRole, enforcementName, roleFields } from './role-fields.ts';

export const noRoles: Roles = { roles: [], enforcement: 'unrecognised' };

const chartObstacle = { text: 'the Helm chart sets it at each upgrade; remove it from the files', isForeign: true };

/** Such a role follows the values of the Helm chart. */
export function isOfChart(role: Role | undefined): boolean {
  const [, part] = /^helm-(gateway|sync|prometheus)$/.exec(role?.name ?? '') ?? [];
  return part !== undefined && role?.identities.join() === `cert:rollcall-${part}`;
}

/** @param callerNames The caller's identity and groups. */
export function compareRoles(
  declarations: Declarations,
  { client, dropped }: Comparing,
  stored: Roles,
  callerNames: readonly string[],
): Comparison[] {
  const roles = new Map(stored.roles.map((role) => [role.name, role]));
  const compare = (name: string, declared: DeclaredRole | undefined): Comparison => {
    const role = declared?.role;
    const [present, wanted] = [roles.get(name), role].map((each) => each && contentOf(roleFields(each)));
    return {
      kind: 'role',
      namespace: '',
      name,
      place: declared,
      role,
      present,
      wanted,
      isEqual: present?.digest === wanted?.digest,
      obstacle: isOfChart(roles.get(name)) ? chartObstacle : undefined,
      phase: role === undefined ? 'removals' : makesAdministrator(role, callerNames) ? 'own-roles' : 'roles',
      operation: { send: () => (role === undefined ? client.access.deleteRole(name) : client.access.putRole(role)) },
    };
  };
  return [
    ...declarations.roles.map((each) => compare(each.name, each)),
    ...dropped.filter(({ kind }) => kind === 'role').map(({ name }) => compare(name, undefined)),
    ...declarations.enforcement.map(
      (declared): Comparison => ({
        ...enforcementName,
        place: declared,
        present: contentOf({ enforcement: stored.enforcement }),
        wanted: contentOf({ enforcement: declared.mode }),
        isEqual: stored.enforcement === declared.mode,
        phase: 'enforcement',
        operation: { send: () => client.access.enforce(declared.mode) },
      }),
    ),
  ];
}

/**
 * Only administrators change roles, so a caller that no role makes one is in `auth.administrators`. That also holds for
 * enforcement, which therefore locks out no caller that passes this check.
 *
 * @param changes Those that will be made.
 * @param who For the message.
 */
export function lockOutOf(
  stored: Roles,
  changes: readonly Comparison[],
  callerNames: readonly string[],
  who: string,
): string | undefined {
  const changed = new Map(changes.filter(({ kind }) => kind === 'role').map(({ name, role }) => [name, role]));
  const own = stored.roles.filter((role) => makesAdministrator(role, callerNames)).map(({ name }) => name);
  const gains = [...changed.values()].some((role) => role !== undefined && makesAdministrator(role, callerNames));
  if (own.length === 0 || gains || own.some((name) => !changed.has(name))) return undefined;
  return `this would lock ${who} out: ${callerNames[0]} would lose admin=*, which it has by the role ${own.join(', ')}`;
}

function makesAdministrator({ identities, rules }: Role, callerNames: readonly string[]): boolean {
  const isForEverything = rules.some(({ service, verbs }) => service === '*' && verbs.includes('admin'));
  return isForEverything && callerNames.some((name) => identities.includes(name));
}
