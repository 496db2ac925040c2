// How rules for callers are completed, judged and merged.
import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import type { CallersPolicy } from '../../../core/state-machine/tables/policy-table.ts';
import { type CallerRule, callerModes } from '../../../domain/security/caller-rule.ts';
import type { SeenCaller } from '../../../domain/security/relays.ts';
import {
  callerText,
  serverNameOf,
  serviceOfId,
  spiffeIdOf,
  trustDomainOf,
} from '../../../domain/security/spiffe-id.ts';
import type { GivenRule } from './identity-types.ts';
import { missingReportsText, someOf, type Relayed } from './relayed-instances.ts';

/** A caller without an identity counts as migrated after this time, and an unlisted identity as gone. */
const quietMs = { address: 30_000, identity: 15 * 60_000 } as const;

/** @param clusterDomain Applies unless the rule names its identity. */
export function completedRule(given: GivenRule, name: ServiceName, clusterDomain: string): CallersPolicy {
  const identity = given.identity || spiffeIdOf(clusterDomain, name);
  const domain = trustDomainOf(identity) ?? clusterDomain;
  const callers = given.callers.map((caller) => {
    if (caller.includes(':')) return caller;
    const [service = '', namespace = name.namespace] = caller.split('/').reverse();
    return spiffeIdOf(domain, { namespace: namespace || 'default', service });
  });
  const serverName = serverNameOf(domain, serviceOfId(identity) ?? name);
  return {
    kind: 'callers',
    mode: given.mode,
    identity,
    callers: [...new Set(callers)].sort(),
    serverName,
    clusterId: given.clusterId,
  };
}

export interface Surroundings extends Relayed {
  /** Of this cluster. */
  readonly clusterId: string;
  readonly seen: readonly SeenCaller[];
  /** Relays that have not confirmed the present rule. */
  readonly behind: number;
  readonly silentMembers: readonly string[];
  /** `rollcall secure` makes its xDS callers use TLS. */
  readonly hasTlsPolicy: boolean;
  readonly nowMs: number;
}

/** Why the change would make calls fail, or protect less than it seems to. Removing a caller is always meant. */
export function riskOf(
  present: CallerRule | undefined,
  next: CallerRule | undefined,
  surroundings: Surroundings,
): string | undefined {
  const { behind, clusterId, exposed, identities, silentMembers, unrelayedEndpoints, withoutRelay } = surroundings;
  if (next === undefined) {
    if (identities.size === 0) return undefined;
    return `the relays of these instances would accept nobody: ${someOf([...identities.keys()])}; start them without \`--relay\``;
  }
  const former = present?.mode ?? 'open';
  if (next.mode === 'open') {
    if (former === 'enforce')
      return 'callers would use plaintext before the relays accept it; set the mode report first';
    if (former === 'report' && surroundings.hasTlsPolicy)
      return 'Envoy and proxyless gRPC would still use TLS; run `rollcall secure SERVICE --remove` first, or prune `secure` from your files';
    return former === 'report' && behind > 0
      ? 'not all relays have the mode report yet; wait a few seconds'
      : undefined;
  }
  if (former !== 'open' && present?.identity !== next.identity) {
    return 'callers would reject the instances until these have the new identity; set the mode open first';
  }
  // Relays ignore a restored rule until this change confirms it, so the mode may be new to them.
  const isConfirmation = present?.clusterId !== clusterId && next.mode === former;
  if (strengthOf(next.mode) <= strengthOf(former) && !isConfirmation) return undefined;
  if (withoutRelay.length > 0) {
    return `these instances have no relay: ${someOf(withoutRelay)}; start them with \`rollcall run --relay\``;
  }
  const [other] = [...identities].filter(([, identity]) => identity !== next.identity);
  if (other !== undefined) {
    return `callers would expect ${next.identity}, but ${other[0]} has ${other[1] || 'no identity'}; set \`--identity\`, or correct its certificate`;
  }
  if (next.mode === 'report') return undefined;
  if (unrelayedEndpoints.length > 0) {
    return `these endpoints have no relay: ${someOf(unrelayedEndpoints)}; restart the instances with \`--relay NAME=PORT\`, or \`NAME=none\``;
  }
  if (exposed.length > 0) {
    return `the programs of these instances also listen beyond loopback: ${someOf(exposed)}; make them listen on 127.0.0.1`;
  }
  const reportsLack = behind + silentMembers.length > 0;
  return callersRiskOf(present, next, surroundings) ?? (reportsLack ? missingReportsText(silentMembers) : undefined);
}

/** Which of the callers that relays have recently admitted the enforced rule would reject. */
function callersRiskOf(
  present: CallerRule | undefined,
  next: CallerRule,
  { nowMs, seen }: Surroundings,
): string | undefined {
  const recent = seen.filter(
    ({ proof, rejected, timeMs }) => !rejected && nowMs - timeMs < quietMs[proof === 'identity' ? proof : 'address'],
  );
  const unproven = recent.filter(({ proof }) => proof !== 'identity');
  if (unproven.length > 0) {
    const names = someOf(unproven.map(({ name, proof }) => `${name} (${proof.replace('_', ' ')})`));
    return present?.mode === 'report' && unproven.every(({ beforeReport }) => beforeReport)
      ? `these callers used a connection from before the mode report in the last 30 seconds: ${names}; if it stays open, restart them or the instances`
      : `these callers had no valid identity in the last 30 seconds: ${names}; give them one, in the mode report`;
  }
  const withdrawn = present?.mode === 'enforce' ? present.callers : [];
  const unlisted = recent.filter(({ name }) => !next.callers.includes(name) && !withdrawn.includes(name));
  if (unlisted.length === 0) return undefined;
  return `these callers are not on the list: ${someOf(unlisted.map(({ name }) => callerText(name, next)))}; allow them`;
}

/** Why a TLS policy would make calls fail. @param certificate That of its callers; empty: none, or no policy. */
export function tlsRiskOf(service: string, mode: CallerRule['mode'], certificate: string): string | undefined {
  if (mode !== 'enforce' || certificate !== '') return undefined;
  return `${rejectsXdsText(service)}; name their client certificate, or set the mode report first`;
}

/** Why the step to `enforce` would make xDS calls fail. A rule that is already enforced can always withdraw callers. */
export function enforcingRiskOf(
  service: string,
  present: CallerRule | undefined,
  next: CallerRule | undefined,
  tls: { readonly certificate?: string | undefined } | null | undefined,
): string | undefined {
  if (next?.mode !== 'enforce' || present?.mode === 'enforce' || !tls || tls.certificate) return undefined;
  return `${rejectsXdsText(service)}; first name it with \`rollcall secure --client-certificate\`, or \`clientCertificate\` in your files`;
}

function rejectsXdsText(service: string): string {
  return `${service} would reject its xDS callers, which would present no certificate`;
}

/**
 * What a relay's kept rule adds to one that has survived a restore. A relay is no administrator, so the result is
 * never weaker than the present rule. Undefined: nothing.
 */
export function returnedRule(present: CallersPolicy | undefined, kept: CallersPolicy): CallersPolicy | undefined {
  if (present === undefined) return kept;
  if (strengthOf(kept.mode) > strengthOf(present.mode)) {
    return present.mode === 'open' ? kept : { ...present, mode: kept.mode, callers: kept.callers };
  }
  if (kept.mode !== 'enforce') return undefined;
  const allowed = new Set(kept.callers);
  const callers = present.callers.filter((caller) => allowed.has(caller));
  return callers.length < present.callers.length ? { ...present, callers } : undefined;
}

function strengthOf(mode: CallerRule['mode']): number {
  return callerModes.indexOf(mode);
}
