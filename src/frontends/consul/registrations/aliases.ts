import { serviceTarget } from '../../../registry/auth/permissions.ts';
import type { Access } from '../../../registry/auth/access.ts';
import { RollcallError } from '../../../domain/errors.ts';
import { levelAllows } from '../../../domain/feature-levels.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import type { DefinedCheck } from './check-definition.ts';
import type { Edit, RegistrationDraft } from './registration-draft.ts';
import { entryOf, worstOf } from '../shapes.ts';
import type { Status, StoredCheck } from './consul-fields.ts';

// An alias check has the status of another service on its node, the target. It gets nothing else from the target,
// whose checks may contain credentials.

interface AliasState {
  readonly status: Status;
  readonly isAliasBound?: true;
}

/** Rejects a new alias check whose target the caller may not read, and records the caller as its owner. */
export function authorizedCheck(draft: RegistrationDraft, node: string, check: DefinedCheck): DefinedCheck {
  const { alias } = check.written;
  if (alias === undefined) return check;
  const { access, caller, state } = draft.options;
  const targets = draft.withId(node, alias).map(({ name }) => name);
  const lacksOwnPermission = targets.length > 0 && !targets.some((name) => mayFollow(access, caller.actor, name));
  if (lacksOwnPermission) access.check('Discover', caller, () => targets.map(serviceTarget));
  // The target may register later, and permissions may change.
  const isRecorded = access.enforcement === 'on' && levelAllows(state.featureLevel, 'atomic-consul-writes');
  if (!isRecorded) return check;
  if (caller.groups !== undefined && (lacksOwnPermission || !access.names(caller.actor))) {
    const problem = `AliasService outlasts your login, so a group's permission does not count for ${alias}`;
    throw new RollcallError('PERMISSION_DENIED', `${problem}; use a token, or a role for ${caller.actor}`);
  }
  // A program that registers again keeps the binding, since its own target may be absent just then.
  const { namespace, registered } = draft.options;
  const isBound = registered
    .withAliasOf(namespace, node, alias)
    .filter(({ checkIds, name }) => checkIds.includes(check.written.id) && draft.mayChange(name))
    .flatMap(({ name }) => draft.get(name)?.written.checks ?? [])
    .some((each) => each.alias === alias && each.isAliasBound === true);
  return { ...check, written: { ...check.written, aliasOwner: caller.actor, ...(isBound && { isAliasBound: true }) } };
}

/** Updates the alias checks that the draft affects, as far as the caller may. `StatusUpdater` does the rest. */
export function updateAffectedAliases(draft: RegistrationDraft): void {
  const { namespace, registered } = draft.options;
  for (const changed of draft.changed()) {
    const own = changed.aliases.length > 0 ? [changed] : [];
    for (const { name } of [...own, ...registered.withAliasOf(namespace, changed.node, changed.id)]) {
      if (!draft.isFull && draft.mayChange(name)) updateAliases(draft, name);
    }
  }
}

/** Gives each alias check of an instance the current status of its target. */
export function updateAliases(draft: RegistrationDraft, name: InstanceName): void {
  const current = draft.get(name)?.written;
  if (current === undefined) return;
  const states = current.checks.map((check) =>
    check.alias === undefined ? undefined : aliasState(draft, current.node.name, check),
  );
  const isCurrent = ({ isAliasBound, status }: StoredCheck, state: AliasState | undefined): boolean =>
    state === undefined || (state.status === status && state.isAliasBound === isAliasBound);
  if (current.checks.every((check, i) => isCurrent(check, states[i]))) return;
  const edit: Edit = ({ checks, written }) => ({
    written,
    checks: checks.map((check, i) => {
      const state = states[i];
      return state === undefined
        ? check
        : { native: undefined, written: { ...check.written, ...state, failure: undefined, pending: undefined } };
    }),
  });
  draft.edit(name, edit, 'derived');
}

function aliasState(draft: RegistrationDraft, node: string, check: StoredCheck): AliasState {
  const { access, state } = draft.options;
  const { alias = '', aliasOwner, isAliasBound = false } = check;
  const owner = access.enforcement === 'on' ? aliasOwner : undefined;
  const readable = draft
    .withId(node, alias)
    .filter(({ name }) => owner === undefined || mayFollow(access, owner, name));
  // Another team may use the same id on this node.
  const own = readable.filter(
    ({ name }) => owner !== undefined && access.may({ actor: owner }, 'register', serviceTarget(name)),
  );
  const followsOwn = own.length > 0 || (isAliasBound && owner !== undefined);
  const targets = (followsOwn ? own : readable).flatMap(({ name }) => draft.get(name) ?? []);
  const checks = targets.flatMap((each) => entryOf(each, false, { datacenter: '', at: () => 0 }, each.written).Checks);
  const status = targets.length === 0 ? 'critical' : worstOf(checks);
  const binds = own.length > 0 && levelAllows(state.featureLevel, 'scoped-agent-ids');
  return isAliasBound || binds ? { status, isAliasBound: true } : { status };
}

/**
 * The register permission suffices too, since its holder controls the service's status anyway. Groups do not count:
 * the check outlasts the login that proves them.
 */
function mayFollow(access: Access, actor: string, name: InstanceName): boolean {
  return (['read', 'register'] as const).some((verb) => access.may({ actor }, verb, serviceTarget(name)));
}
