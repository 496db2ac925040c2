import { matchAll } from '../../../core/filter/compile-filter.ts';
import { stringIn } from '../../../core/state-machine/codecs/host-of.ts';
import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import { relayIdentityKey, relayKey, type RelayState, unrelayedKey } from '../../../domain/security/relays.ts';
import type { Candidate } from '../../routing/candidate.ts';
import type { ServiceView } from '../../routing/service-view.ts';

export interface Relayed {
  /** What the certificate of each relay names, by the id of its instance. */
  readonly identities: ReadonlyMap<string, string>;
  /** The ids of instances that a rule does not protect. */
  readonly withoutRelay: readonly string[];
  readonly exposed: readonly string[];
  /** The names of endpoints without a relay, on instances that have one. */
  readonly unrelayedEndpoints: readonly string[];
}

const found = new WeakMap<readonly Candidate[], Relayed>();

export function relayedInstances(view: ServiceView, { namespace, service }: ServiceName): Relayed {
  const query = { namespace, service, endpoint: '', protocol: '', matcher: matchAll, withMetadata: true };
  const { registered } = view.read(query).set;
  const known = found.get(registered);
  if (known !== undefined) return known;
  const relayed = relayedOf(
    registered,
    ({ metadata = [] }, key) => metadata.flatMap((each) => (stringIn(each, 1) === key ? stringIn(each, 2) : []))[0],
  );
  found.set(registered, relayed);
  return relayed;
}

/** @param valueOf Reads the metadata of an instance. */
export function relayedOf<Instance extends { readonly id: string }>(
  instances: Iterable<Instance>,
  valueOf: (instance: Instance, key: string) => string | undefined,
): Relayed {
  const relayed = { identities: new Map<string, string>(), withoutRelay: [] as string[], exposed: [] as string[] };
  const unrelayed = new Set<string>();
  for (const instance of instances) {
    for (const name of valueOf(instance, unrelayedKey)?.split(' ') ?? []) unrelayed.add(name);
    const [{ id }, state] = [instance, valueOf(instance, relayKey)];
    if (state === undefined) relayed.withoutRelay.push(id);
    else relayed.identities.set(id, valueOf(instance, relayIdentityKey) ?? '');
    if (state !== undefined && state !== ('loopback' satisfies RelayState)) relayed.exposed.push(id);
  }
  return { unrelayedEndpoints: [...unrelayed], ...relayed };
}

/** The first few names for a message. @param count Of all, if `names` has only some. */
export function someOf(names: readonly string[], count: number = names.length): string {
  const shown = names.slice(0, 5);
  if (shown.length === 0) return `${count} in all`;
  return shown.join(', ') + (count > shown.length ? ` and ${count - shown.length} more` : '');
}

export function missingReportsText(silentMembers: readonly string[]): string {
  return silentMembers.length > 0
    ? `these members do not respond, so their programs are unknown: ${someOf(silentMembers)}; see \`rollcall status\``
    : 'not all programs have reported yet; wait a few seconds';
}
