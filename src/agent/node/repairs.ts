// What the agent must send so that the members have its node. It only compares, and changes nothing.
import type { SyncResponse } from '../../frontends/consul/agent-protocol.ts';
import { type Identified, keyOf, type LocalCheck, type LocalService, type Maintenance } from './definitions.ts';
import { type LocalState, nodeItself } from './local-state.ts';
import type { RegisterOptions } from './registrar.ts';
import { ownerOf, spareTokensFor } from './spare-tokens.ts';

export type Repair = { readonly options: RegisterOptions } & (
  | { readonly kind: 'service'; readonly definition: LocalService; readonly checks: readonly LocalCheck[] }
  | { readonly kind: 'check'; readonly definition: LocalCheck }
  | { readonly kind: 'maintenance'; readonly definition?: undefined; readonly maintenance: Maintenance }
);

/** The members' view of the node. */
export class RemoteNode {
  readonly isScoped: boolean;
  readonly #services: ReadonlyMap<string, SyncResponse['Services'][number]>;
  readonly #checks: ReadonlySet<string>;
  readonly #inMaintenance: ReadonlySet<string>;

  constructor(response: SyncResponse) {
    this.isScoped = response.IsScoped === true;
    this.#services = new Map(response.Services.map((each) => [each.ID, each]));
    this.#checks = new Set(response.Checks);
    this.#inMaintenance = new Set(response.Maintenance);
  }

  service(owner: Identified): SyncResponse['Services'][number] | undefined {
    return this.#services.get(this.#idOf(owner));
  }

  hasCheck(check: LocalCheck): boolean {
    return this.#checks.has(this.#idOf(check));
  }

  isInMaintenance(owner: Identified): boolean {
    return this.#inMaintenance.has(this.#idOf(owner));
  }

  #idOf(each: Identified): string {
    return this.isScoped && each.id !== '' ? keyOf(each) : each.id;
  }
}

/** The node comes first, so that its checks and maintenance apply before any service becomes callable. */
export function ownersIn(state: LocalState): Identified[] {
  const all = [nodeItself, ...state.services.values(), ...[...state.checks.values()].map(ownerOf)];
  return [...new Map(all.map((each) => [keyOf(each), each])).values()];
}

/** The repairs of a service or of the node itself, in their order. */
export function repairsOf(owner: Identified, state: LocalState, remote: RemoteNode): Repair[] {
  const [service, checks] = [state.services.get(keyOf(owner)), state.checksOf(owner)];
  const maintenance = state.maintenance.get(keyOf(owner));
  const digest = remote.service(owner)?.Digest;
  // Only a new definition from a file claims its ids here; a request has done so when it was accepted. Files with
  // different tokens keep their ids, even if one token may change the other's service.
  const keepsIds = (isNewFile: boolean, services: readonly LocalService[], own: readonly LocalCheck[]): boolean =>
    !isNewFile || (remote.isScoped && state.isSharedWithFile({ services, checks: own }));
  const repairs: Repair[] = [];
  if (service !== undefined && (digest === undefined || service.digest !== digest)) {
    const isRepair = keepsIds(service.isFromFile && service.digest === undefined, [service], checks);
    const options = { isRepair, isLost: digest === undefined, spareTokens: spareTokensFor(state, owner) };
    repairs.push({ kind: 'service', definition: service, checks, options });
  } else {
    for (const check of checks) {
      const isUnplaced = remote.isScoped && check.service === '';
      const isLost = !isUnplaced && !remote.hasCheck(check);
      if (!isLost && !isUnplaced && check.isAccepted === true) continue;
      const isRepair = keepsIds(check.isFromFile && check.isAccepted !== true, [], [check]);
      const options = { isRepair, isLost, spareTokens: spareTokensFor(state, owner, check) };
      repairs.push({ kind: 'check', definition: check, options });
    }
  }
  if (maintenance !== undefined && maintenance.isEnabled !== remote.isInMaintenance(owner))
    repairs.push({ kind: 'maintenance', maintenance, options: { spareTokens: spareTokensFor(state, owner) } });
  return repairs;
}
