import type { Clock } from '../../../base/clock.ts';
import { peerMessage } from '../../../base/encoding/peer-message.ts';
import { fields, listOf, text, varint, word } from '../../../base/encoding/record-shape.ts';
import { levelAllows } from '../../../domain/feature-levels.ts';
import { lookupInterfaces, recentCallerLimits } from '../../../domain/recent-caller.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import { serviceTarget } from '../../auth/permissions.ts';
import type { Caller } from '../types.ts';
import { requestAll } from '../../../core/replica/request-all.ts';
import type * as wire from '../../../gen/responses.ts';

/** Lists its fields, since members exchange it as a positional record. */
interface RecentCaller extends Pick<wire.RecentCaller, 'identity' | 'address' | 'ageMs'> {
  readonly via: (typeof lookupInterfaces)[number];
}

interface RecentCallersListed {
  readonly recentCallers: readonly RecentCaller[];
  readonly recentCallersComplete: boolean;
}

/** Records that a caller has read a service's instances. Call it after the permission check. */
export type NoteLookup = (
  via: RecentCaller['via'],
  name: ServiceName,
  caller: Pick<Caller, 'actor' | 'origin'>,
) => void;

type Lookup = Omit<RecentCaller, 'ageMs'> & { readonly atMs: number };

const { keptMs, perMemberMax, perServiceMax } = recentCallerLimits;
const recentCaller = fields<RecentCaller>({
  via: word(lookupInterfaces, 'interface'),
  identity: text,
  address: text,
  ageMs: varint,
});
const messages = {
  query: peerMessage('request for recent callers', text),
  response: peerMessage('recent callers', listOf(recentCaller, perServiceMax)),
};

/** Who has looked a service up without a watch, and so cannot acknowledge a drain. This state is not replicated. */
export class RecentCallers {
  readonly #replica: Replica;
  readonly #clock: Clock;
  /** By service, then by caller. Both maps have the least recent entry first. */
  readonly #services = new Map<string, Map<string, Lookup>>();
  #count = 0;

  constructor(replica: Replica, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
    replica.onQuery('recent-callers', async (_from, bytes) =>
      messages.response.encode(this.#local(messages.query.decode(bytes))),
    );
  }

  readonly note: NoteLookup = (via, name, { actor: identity, origin }) => {
    const target = serviceTarget(name);
    let lookups = this.#services.get(target);
    // Queries for names that do not exist must not displace real callers.
    if (lookups === undefined && !this.#replica.state.isKnown(name.namespace, name.service)) return;
    lookups ??= new Map<string, Lookup>();
    // The port changes with each connection. DNS has none in its origin.
    const address = via === 'dns' ? origin : origin.replace(/:\d+$/, '');
    const lookup = { via, identity, address, atMs: this.#clock.monotonicMs() };
    const key = keyOf(lookup);
    if (!lookups.delete(key)) this.#count += 1;
    this.#services.delete(target);
    this.#services.set(target, lookups.set(key, lookup));
    if (lookups.size > perServiceMax) this.#forgetOldest(target, lookups);
    if (this.#count <= perMemberMax) return;
    const [oldest] = this.#services;
    if (oldest !== undefined) this.#forgetOldest(...oldest);
  };

  /** The callers of all members, the most recent first. */
  async list(name: ServiceName): Promise<RecentCallersListed> {
    const target = serviceTarget(name);
    const isSupported = levelAllows(this.#replica.state.featureLevel, 'recent-callers');
    const responses = isSupported
      ? await requestAll(this.#replica, 'recent-callers', messages, target)
      : [{ response: this.#local(target) }];
    const distinct = new Map<string, RecentCaller>();
    for (const caller of responses.flatMap(({ response = [] }) => response).sort((a, b) => a.ageMs - b.ageMs)) {
      if (distinct.size < perServiceMax && !distinct.has(keyOf(caller))) distinct.set(keyOf(caller), caller);
    }
    const hasAllMembers = isSupported && responses.every(({ response }) => response !== undefined);
    return {
      recentCallers: [...distinct.values()],
      recentCallersComplete: hasAllMembers && distinct.size < perServiceMax,
    };
  }

  #local(target: string): RecentCaller[] {
    const nowMs = this.#clock.monotonicMs();
    return [...(this.#services.get(target)?.values() ?? [])]
      .map(({ atMs, ...caller }) => ({ ageMs: Math.round(nowMs - atMs), ...caller }))
      .filter(({ ageMs }) => ageMs < keptMs);
  }

  #forgetOldest(target: string, lookups: Map<string, Lookup>): void {
    const [oldest = ''] = lookups.keys();
    lookups.delete(oldest);
    this.#count -= 1;
    if (lookups.size === 0) this.#services.delete(target);
  }
}

function keyOf({ address, identity, via }: Omit<RecentCaller, 'ageMs'>): string {
  return `${via} ${address} ${identity}`;
}
