import { levelAllows } from '../../../domain/feature-levels.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import type { Access } from '../../../registry/auth/access.ts';
import { BadRequest } from '../parameters.ts';
import type { Registered, RegisteredInstances } from '../registrations/registered.ts';
import type { RegistrationDraft } from '../registrations/registration-draft.ts';
import { NotFound } from '../request.ts';
import type { AgentCaller } from './caller-nodes.ts';

export interface Lookup {
  readonly kind: 'service' | 'check';
  readonly id: string;
  /** For reads and check updates, which do little harm if they reach the registration of another machine. */
  readonly isLenient?: boolean;
}

/** Whether the caller's agent keeps ids apart by service, and all members do too. */
export function isScoped({ options }: RegistrationDraft, { services }: AgentCaller): boolean {
  return services !== undefined && levelAllows(options.state.featureLevel, 'scoped-agent-ids');
}

/**
 * Chooses the registration that a write changes. An agent then changes its own copy, so the choice must be one that the
 * agent can follow, whatever else has that id.
 *
 * @throws NotFound, BadRequest, RollcallError
 */
export function registrationToChange(draft: RegistrationDraft, lookup: Lookup, by: AgentCaller): InstanceName {
  const { access, caller, namespace, registered } = draft.options;
  const { id, kind } = lookup;
  const matches = kind === 'service' ? registered.withId(namespace, id) : registered.withCheck(namespace, id);
  const chooseFrom = (found: readonly Registered[]): InstanceName =>
    registrationFor(lookup, draft.preferChangeable(found), by, registered);
  if (by.agentKey === undefined) return chooseFrom(matches);
  const isOfAgent = ({ name }: Registered): boolean => {
    const { agentRuns, checks = [] } = draft.get(name)?.written ?? {};
    if (kind === 'service') return agentRuns === true;
    return checks.some((check) => check.id === id && (check.byAgent === true || check.type === 'alias'));
  };
  const preferOfAgent = (found: readonly Registered[]): readonly Registered[] => {
    const own = found.filter((each) => each.node === by.node.name && isOfAgent(each));
    return own.length > 0 ? own : found;
  };
  if (!isScoped(draft, by)) return chooseFrom(preferOfAgent(matches));
  const { services = [] } = by;
  const service = services.find((each) => draft.mayChange({ namespace, service: each, id }));
  if (service !== undefined) return chooseFrom(preferOfAgent(matches.filter(({ name }) => name.service === service)));
  try {
    return chooseFrom(matches);
  } catch (error) {
    // On NotFound, the agent still applies the request locally, so check the permission first.
    if (services.length > 0) access.check('Register', caller, () => services.map((each) => `${namespace}/${each}`));
    throw error;
  }
}

/** The services on the caller's node that share one id after a race. Empty unless one team owns several. */
export function duplicatesOf(draft: RegistrationDraft, id: string, by: AgentCaller): readonly InstanceName[] {
  const { access, namespace, registered } = draft.options;
  if (by.agentKey !== undefined) return [];
  const names = registered
    .withIdOnNode(namespace, by.node.name, id)
    .flatMap(({ name, record }) => (record === undefined && draft.mayChange(name) ? name : []));
  const isOneTeam = access.enforcement !== 'on' || new Set(names.map(({ service }) => service)).size === 1;
  return names.length > 1 && isOneTeam ? names : [];
}

/**
 * Chooses the registration that a request means by an id, which is unique only on one node.
 *
 * @throws NotFound, BadRequest
 */
export function registrationFor(
  { id, isLenient = false, kind }: Lookup,
  matches: readonly Registered[],
  by: AgentCaller,
  registered: RegisteredInstances,
): InstanceName {
  const hasAgent = ({ node }: Registered): boolean =>
    registered.recordEntry(by.namespace, node)?.recordFields?.owner !== undefined;
  // Only its agent changes the record of a node as a whole, or its lease.
  const isReserved = (each: Registered): boolean =>
    each.record !== undefined && (kind === 'service' || id === 'serfHealth') && hasAgent(each);
  // The record of a node has the node's name as its id, which a service may have too.
  const services = matches.filter(({ record }) => kind === 'check' || record === undefined);
  const all = (services.length > 0 ? services : matches).filter((each) => !isReserved(each));
  const isAgent = by.agentKey !== undefined;
  const isAtAddress = (each: Registered): boolean =>
    isAgent
      ? each.address === by.node.address && !hasAgent(each)
      : [each.address, each.nodeAddress].includes(by.address);
  // Behind a load balancer that is not trusted, the requests of one program come from several addresses.
  const isBalanced = (each: Registered): boolean => !by.isDirect && !each.isDirect && each.nodeAddress !== each.address;
  const preferences = [
    (each: Registered): boolean => each.node === by.node.name,
    isAtAddress,
    (each: Registered): boolean => !isAgent && !hasAgent(each) && (isLenient || isBalanced(each)),
  ];
  for (const test of preferences) {
    const [found, other] = all.filter(test);
    if (found === undefined) continue;
    if (other === undefined) return found.name;
    throw new BadRequest(
      `Several machines have registered ${kind} ID ${JSON.stringify(id)}, and the caller's address does not identify ` +
        'one of them: nothing was changed. Give each a unique id',
    );
  }
  throw unknownId(kind, id);
}

/**
 * Teams that share a node may use one id for different services. Without enforced roles, there are no teams.
 *
 * @throws BadRequest if these registrations of one node are of several services.
 */
export function checkOneService(
  access: Access,
  { id, kind }: Lookup,
  found: readonly Registered[],
  nextStep: string,
): void {
  if (access.enforcement !== 'on' || found.every(({ name }) => name.service === found[0]?.name.service)) return;
  throw new BadRequest(
    `Ambiguous ${kind} ID ${JSON.stringify(id)}: several services on this node use it. ${nextStep}, or give each a unique id`,
  );
}

export function unknownId(kind: Lookup['kind'], id: string): NotFound {
  return new NotFound(`Unknown ${kind} ID ${JSON.stringify(id)}: it does not exist on this node`);
}
