import { peerMessage } from '../../../base/encoding/peer-message.ts';
import {
  encodeSeenCommand,
  mergedCallers,
  seenCallersOf,
  seenLimits,
  seenTableName,
  type StoredCaller,
} from '../../../core/state-machine/tables/seen-table.ts';
import { RollcallError } from '../../../domain/errors.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { type SeenCaller, seenKeyOf } from '../../../domain/security/relays.ts';
import { namesOf } from '../../../domain/service-target.ts';
import * as wire from '../../../gen/peer-queries.ts';
import { tableChange } from '../table-change.ts';
import { type PeerQuery, requestAll } from '../../../core/replica/request-all.ts';
import type { IdentityParts } from './identity-types.ts';
import type { Programs } from './programs.ts';

/** The map shows the callers of this time. */
const recentlySeenMs = 15 * 60_000;
/** The log gets a new caller at once, but a later time only this often. */
const refreshMs = 3_600_000;
/** The shortest time between two entries for one service. */
const storeEveryMs = 5_000;
const responseBytesMax = 1024 * 1024;

const max = { services: apiLimits.policiesMax, seen: seenLimits.identitiesMax + seenLimits.addressesMax };
const messages: PeerQuery<wire.SeenCallersRequest, wire.SeenCallersResponse> = {
  query: peerMessage('request for callers', { write: wire.writeSeenCallersRequest, read: wire.readSeenCallersRequest }),
  response: peerMessage('seen callers', {
    write: wire.writeSeenCallersResponse,
    read: (reader) => wire.readSeenCallersResponse(reader, max),
  }),
};

interface Service {
  callers: readonly SeenCaller[];
  /** Monotonic: the last comparison with the replicated state, and the last entry. */
  comparedMs: number;
  storedMs: number;
}

export interface Seen {
  /** By `namespace/service`. */
  readonly services: ReadonlyMap<string, readonly SeenCaller[]>;
  readonly behind: number;
  readonly silentMembers: readonly string[];
}

/** Who has called the services with a rule. Exact times are in the memory of members; the log keeps them to an hour. */
export class Sightings {
  readonly #parts: IdentityParts;
  readonly #services = new Map<string, Service>();

  constructor(parts: IdentityParts, programs: Programs) {
    this.#parts = parts;
    parts.replica.onQuery('seen-callers', async (_from, bytes) => {
      const { revision, target } = messages.query.decode(bytes);
      if (target === '') return messages.response.encode({ services: this.#fitting(), behind: 0, confirmed: 0 });
      const own = programs.all().filter((each) => each.target === target);
      const behind = own.filter(({ confirmedRevision }) => confirmedRevision < revision).length;
      const services = [{ target, seen: this.#services.get(target)?.callers ?? [] }];
      const { namespace, service } = namesOf(target);
      const confirmed = programs.confirmedRelays({ namespace, service }, revision);
      return messages.response.encode({ services, behind, confirmed });
    });
  }

  /** The callers that this member's relays have seen within that time. */
  *recent(withinMs: number): Generator<{ readonly target: string; readonly seen: readonly SeenCaller[] }> {
    const sinceMs = this.#parts.clock.wallMs() - withinMs;
    for (const [target, { callers }] of this.#services) {
      const seen = callers.filter(({ timeMs }) => timeMs >= sinceMs);
      if (seen.length > 0) yield { target, seen };
    }
  }

  /** Drops the services that have no rule any more. */
  retain(hasRule: (target: string) => boolean): void {
    for (const target of this.#services.keys()) if (!hasRule(target)) this.#services.delete(target);
  }

  /** @param reported With ages, since the relay's clock may be wrong. */
  async note(target: string, reported: readonly SeenCaller[]): Promise<void> {
    const { clock } = this.#parts;
    const service = this.#services.get(target) ?? { callers: [], comparedMs: -Infinity, storedMs: -Infinity };
    this.#services.set(target, service);
    const nowMs = Math.floor(clock.wallMs());
    const dated = reported.map((caller) => ({ ...caller, timeMs: Math.max(0, nowMs - caller.timeMs) }));
    if (dated.length > 0) service.callers = mergedCallers([...dated, ...service.callers]);
    if (service.callers.length === 0 || clock.monotonicMs() - service.comparedMs < storeEveryMs) return;
    service.comparedMs = clock.monotonicMs();
    const news = this.#newsOf(target, service);
    if (news.length === 0) return;
    service.storedMs = service.comparedMs;
    await this.store(target, news);
  }

  /** Without callers, it forgets the service. A failure loses nothing: the next report repeats it. */
  async store(target: string, callers: readonly StoredCaller[]): Promise<void> {
    const body = tableChange(seenTableName, encodeSeenCommand({ target, callers }), 'callers');
    try {
      await this.#parts.replica.execute({ actor: '', origin: '', reason: '', requestId: '', body });
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
    }
  }

  /**
   * Of the whole cluster.
   *
   * @param target '': all services, with only the recent callers.
   * @param relays The registered ones. Those that do not report count as behind.
   */
  async gather(target: string, revision: number = 0, relays: number = 0): Promise<Seen> {
    const { replica } = this.#parts;
    const responses = await requestAll(replica, 'seen-callers', messages, { target, revision });
    const services = new Map<string, readonly SeenCaller[]>();
    const stored = seenCallersOf(replica.state.table(seenTableName), target);
    if (target !== '')
      services.set(
        target,
        stored.map((caller) => ({ beforeReport: false, ...caller })),
      );
    for (const each of responses.flatMap(({ response }) => response?.services ?? [])) {
      const known = each.seen.flatMap(({ proof, ...caller }) =>
        proof === 'unspecified' || typeof proof === 'number' ? [] : { proof, ...caller },
      );
      services.set(each.target, mergedCallers([...known, ...(services.get(each.target) ?? [])]));
    }
    const sumOf = (field: 'behind' | 'confirmed'): number =>
      responses.reduce((sum, { response }) => sum + (response?.[field] ?? 0), 0);
    return {
      services,
      behind: Math.max(sumOf('behind'), relays - sumOf('confirmed')),
      silentMembers: responses.filter(({ response }) => response === undefined).map(({ member }) => member),
    };
  }

  /** Beyond the limits, callers would displace each other in every entry, so those are stored only once an hour. */
  #newsOf(target: string, { callers, storedMs }: Service): StoredCaller[] {
    const { clock, replica } = this.#parts;
    const stored = seenCallersOf(replica.state.table(seenTableName), target);
    const times = new Map(stored.map((caller) => [seenKeyOf(caller), caller.timeMs]));
    const news = mergedCallers([...callers, ...stored]).filter(
      (caller) => caller.timeMs - (times.get(seenKeyOf(caller)) ?? -Infinity) >= refreshMs,
    );
    const isGrowing = mergedCallers([...news, ...stored]).length > stored.length;
    return isGrowing || clock.monotonicMs() - storedMs >= refreshMs ? news : [];
  }

  /** The reserve of policies allows more services than a response may have. */
  #fitting(): wire.SeenService[] {
    let bytes = 0;
    return [...this.recent(recentlySeenMs)].slice(0, max.services).filter(({ seen, target }) => {
      bytes += seen.reduce((sum, { name }) => sum + name.length + 16, target.length);
      return bytes <= responseBytesMax;
    });
  }
}
