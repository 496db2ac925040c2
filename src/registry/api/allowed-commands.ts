import { type Access, notOwned } from '../auth/access.ts';
import { type GuardedMethod, type MethodName, serviceTarget } from '../auth/permissions.ts';
import { must } from '../../base/assert.ts';
import { RollcallError } from '../../domain/errors.ts';
import type { Replica } from '../../core/replica/types.ts';
import type { Command, CommandBody, CommandResult, CommandRejection } from '../../core/state-machine/types.ts';
import { hasAlias } from './alias-marker.ts';
import { needFeature } from './caught-up.ts';
import { checkRelayed } from './issuer/relay-guard.ts';
import { instancesIn, neededFeature } from './needed-feature.ts';
import { type AddressRules, checkAddresses } from './registry/address-guard.ts';
import { printedName, rejectionError } from './rejection.ts';
import type { Caller } from './types.ts';

/** The API method behind each client command; absent for internal commands. */
const methods: Partial<Readonly<Record<CommandBody['kind'], GuardedMethod>>> = {
  register: 'Register',
  'register-chosen': 'Register',
  'batch-register': 'BatchRegister',
  update: 'Update',
  'update-at': 'Update',
  'set-status': 'SetStatus',
  deregister: 'Deregister',
  'grant-lease': 'GrantLease',
  'revoke-lease': 'RevokeLease',
  'open-session': 'Session',
  'attach-session': 'Session',
  'write-session': 'Session',
  'close-session': 'Session',
};

/** @param body Must be a client command. */
export function methodOf({ kind }: CommandBody): GuardedMethod {
  return must(methods[kind], 'the method of a client');
}

/** Describes an action for the permission check and the audit log. */
export interface CommandSubject {
  readonly method: MethodName;
  /** The targets as rules name them. Called only if permissions are checked. */
  readonly services: () => readonly string[];
  /** A human-readable name of the changed object; '': no visible change. */
  readonly target: string;
}

export interface CallerCommand extends Pick<Command, 'body' | 'reason' | 'requestId'> {
  readonly caller: Caller;
  /** Default: derived from the command, which is not possible for table commands. */
  readonly subject?: CommandSubject;
  /** Default: the addresses of its instances are not examined. */
  readonly addresses?: AddressRules | undefined;
}

/** Attempts per write while permissions are changing. */
const attemptsMax = 3;

/**
 * Executes a command, tagged with the revision of the rules that allow it. Rejects with UNAUTHENTICATED or
 * PERMISSION_DENIED if there are none.
 */
export async function executeAllowed(
  access: Access,
  replica: Replica,
  { addresses, body, caller, reason, requestId, subject = subjectOf(body, caller, access) }: CallerCommand,
): Promise<CommandResult> {
  const { actor, origin } = caller;
  const needed = neededFeature(body, replica.state.featureLevel);
  if (needed !== undefined) await needFeature(replica, needed.field, needed.feature, needed.value);
  const allowedAt = subject && access.check(subject.method, caller, subject.services);
  checkRelayed(replica.state, body);
  if (addresses !== undefined) checkAddresses(addresses, replica.state, body, caller);
  const guard = allowedAt === undefined ? {} : { allowedAt };
  const result = await executeFor(caller, replica, { actor, origin, reason, requestId, ...guard, body });
  if (subject !== undefined && subject.target !== '' && result.kind !== 'refused') {
    const { method, target } = subject;
    access.changed({ method, actor, origin, target, revision: result.revision, reason });
  }
  return result;
}

/** Executes a command before the deadline of its caller. A trace shows how long the log has taken. */
export function executeFor(
  { deadlineMs, span }: Caller,
  replica: Replica,
  command: Parameters<Replica['execute']>[0],
): Promise<CommandResult> {
  const part = span?.child('log');
  const executed = replica.execute(command, deadlineMs);
  if (part === undefined) return executed;
  const ended = ({ revision }: CommandResult): void => {
    part.set({ 'rollcall.revision': revision });
    part.end();
  };
  executed.then(ended, (error: unknown) => part.end(error instanceof RollcallError ? error.reason : 'INTERNAL'));
  return executed;
}

/** Like `executeAllowed`, but retries if permissions changed meanwhile. Rejects if apply rejects the command. */
export async function writeAllowed(
  access: Access,
  replica: Replica,
  command: CallerCommand,
): Promise<Exclude<CommandResult, CommandRejection>> {
  for (let attempt = 1; ; attempt++) {
    const result = await executeAllowed(access, replica, command);
    if (result.kind !== 'refused') return result;
    if (result.reason !== 'RIGHTS_CHANGED' || attempt === attemptsMax) throw rejectionError(command.body, result);
    // This member checks again once it has the rules by which the command was rejected.
    await replica.waitForRevision(result.revision);
  }
}

/** Rejects unless the caller may use a lease, or a session. */
export async function checkOwner(
  access: Access,
  { replica, caller, method }: { readonly replica: Replica; readonly caller: Caller; readonly method: GuardedMethod },
  leaseId: number,
): Promise<void> {
  access.check(method, caller);
  if (access.enforcement === 'off') return;
  // Another member may have granted it a moment ago.
  if (replica.state.lease(leaseId) === undefined) await replica.readBarrier();
  if (!access.owns(method, caller, leaseId)) throw notOwned(leaseId);
}

function subjectOf(body: CommandBody, caller: Caller, access: Access): CommandSubject | undefined {
  const method = methods[body.kind];
  const services = (): readonly string[] => {
    // Outside Consul's API, the caller could name any identity as the owner of an alias check.
    for (const { name, spec } of instancesIn(body)) {
      if (spec !== undefined && hasAlias(spec)) access.check('Discover', caller, () => [`${name.namespace}/*`]);
    }
    return servicesOf(body);
  };
  return method && { method, services, target: targetOf(body) };
}

function servicesOf(body: CommandBody): readonly string[] {
  if ('name' in body) return [serviceTarget(body.name)];
  if ('items' in body) return [...new Set(body.items.map(({ name }) => serviceTarget(name)))];
  return 'operations' in body ? [...new Set(body.operations.map(({ name }) => serviceTarget(name)))] : [];
}

/** The changed object, for the audit log; '': no visible change. */
function targetOf(body: CommandBody): string {
  if ('name' in body) return printedName(body.name);
  if (body.kind === 'revoke-lease') return `lease ${body.leaseId}`;
  if (body.kind === 'close-session') return `session ${body.sessionId}`;
  const items = 'items' in body ? body.items : 'operations' in body ? body.operations : [];
  const [first, ...others] = items;
  if (first === undefined) return '';
  return others.length === 0 ? printedName(first.name) : `${printedName(first.name)} and ${others.length} more`;
}
