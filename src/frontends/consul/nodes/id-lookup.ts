import type { InstanceName } from '../../../core/state-machine/types.ts';
import { BadRequest } from '../parameters.ts';
import type { Registered, RegisteredInstances } from '../registrations/registered.ts';
import { NotFound } from '../request.ts';
import type { AgentCaller } from './caller-nodes.ts';

export interface Lookup {
  readonly kind: 'service' | 'check';
  readonly id: string;
  /** For reads and check updates, which do little harm if they reach the registration of another machine. */
  readonly isLenient?: boolean;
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

export function unknownId(kind: Lookup['kind'], id: string): NotFound {
  return new NotFound(`Unknown ${kind} ID ${JSON.stringify(id)}: it does not exist on this node`);
}
