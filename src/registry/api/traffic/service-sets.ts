import { type CallableSet, callableSet, filteredSet } from '../../../base/instances/callable-set.ts';
import { countCallable } from '../../../base/instances/fallback.ts';
import { matchAll } from '../../../core/filter/compile-filter.ts';
import { failOpenChangedAt, failOpenOf, policyTableName } from '../../../core/state-machine/tables/policy-table.ts';
import type { Registry } from '../../../core/state-machine/interfaces.ts';
import { apiLimits } from '../../../base/limits/api-limits.ts';
import { type Candidate, candidateOf, type WantedEndpoint } from './candidate.ts';
import type { ResolveRequest } from './traffic-types.ts';

/** Which instances of a service callers want. */
export type SetQuery = Pick<ResolveRequest, 'namespace' | 'service' | 'matcher'> & WantedEndpoint;

/** The instances that match a SetQuery, ready to choose from. */
export interface ServiceSet {
  readonly set: CallableSet<Candidate>;
  readonly registered: number;
  readonly callable: number;
  /** The last change of the service or of a fail-open policy. It is equal on all members, and never decreases. */
  readonly revision: number;
}

interface KnownSet extends ServiceSet {
  /** Every change up to this revision is in it. */
  readonly readTo: number;
  readonly byId: Candidates;
}

const none = callableSet<Candidate>([]);

/**
 * Keeps the instances of services decoded between calls: decoding thousands for each call would take longer than
 * everything else. After a change, only the changed instances are decoded again.
 */
export class ServiceSets {
  /** Least recently used first. */
  readonly #known = new Map<string, KnownSet>();
  #instances = 0;

  /** The number of cached instances. */
  get instances(): number {
    return this.#instances;
  }

  /** Call this when the state is replaced, since revisions then cannot validate the cache. */
  clear(): void {
    this.#known.clear();
    this.#instances = 0;
  }

  /** The set for the current state, valid until the next change. */
  of(state: Registry, query: SetQuery): ServiceSet {
    const { namespace, service } = query;
    const key = keyOf(query);
    const known = this.#known.get(key);
    const [summary] = state.services(namespace, service, '', 1).services;
    if (known !== undefined) this.#forget(key, known);
    const policyRevision = failOpenChangedAt(state.table(policyTableName));
    if (summary?.service !== service) {
      return {
        set: none,
        registered: 0,
        callable: 0,
        revision: Math.max(policyRevision, leftAt(state, namespace, service)),
      };
    }
    const revision = Math.max(policyRevision, summary.modifyRevision);
    const present =
      known !== undefined && revision <= known.readTo ? known : this.#evaluate(state, query, known, revision);
    this.#keep(key, present);
    return present;
  }

  #evaluate(state: Registry, query: SetQuery, known: KnownSet | undefined, revision: number): KnownSet {
    const byId = updated(state, query, known) ?? read(state, query);
    const all = [...byId.values()];
    const set =
      query.matcher.key === ''
        ? callableSet(all, failOpenOf(state.table(policyTableName), query))
        : filteredSet(this.of(state, { ...query, matcher: matchAll }).set, all);
    return {
      set,
      registered: all.length,
      callable: countCallable(set),
      revision,
      readTo: state.position.revision,
      byId,
    };
  }

  #keep(key: string, set: KnownSet): void {
    this.#known.set(key, set);
    this.#instances += set.registered;
    for (const [oldest, { registered }] of this.#known) {
      const isOver = this.#instances > apiLimits.decodedInstancesMax || this.#known.size > apiLimits.decodedSetsMax;
      // A filtered set needs the set of its whole service after each change, however large they are.
      if (!isOver || this.#known.size <= 2) return;
      this.#known.delete(oldest);
      this.#instances -= registered;
    }
  }

  #forget(key: string, { registered }: KnownSet): void {
    this.#known.delete(key);
    this.#instances -= registered;
  }
}

export function keyOf(query: SetQuery): string {
  const {
    endpoint,
    matcher,
    maybePortless = false,
    namespace,
    prefer,
    protocol,
    service,
    withMetadata = false,
  } = query;
  const wanted = `${endpoint} ${protocol} ${prefer?.join() ?? ''} ${maybePortless} ${withMetadata}`;
  return `${namespace}/${service} ${wanted} ${matcher.key}`;
}

/** The revision at which an empty service lost its last instance, or the history floor if that was compacted. */
function leftAt(state: Registry, namespace: string, service: string): number {
  const [last] = state.latestChanges(namespace, service, state.position.revision + 1);
  return last?.revision ?? state.historyFloor;
}

type Candidates = Map<string, Candidate>;

function read(state: Registry, query: SetQuery): Candidates {
  const { namespace, service } = query;
  const byId: Candidates = new Map();
  const { views } = state.views(namespace, service, '', Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
  for (const view of views) {
    const candidate = wantedOf(view, query);
    if (candidate !== undefined) byId.set(candidate.id, candidate);
  }
  return byId;
}

/** Updates the set incrementally. Undefined: a full read is cheaper, or the history is too short. */
function updated(state: Registry, query: SetQuery, known: KnownSet | undefined): Candidates | undefined {
  if (known === undefined || known.readTo < state.historyFloor) return undefined;
  const { byId, readTo } = known;
  let changes = 0;
  for (const event of state.changes(query.namespace, query.service, readTo, state.position.revision)) {
    if (++changes > byId.size) return undefined;
    const { id } = event.name;
    const candidate = event.kind === 'put' ? wantedOf(event.view, query) : undefined;
    if (candidate === undefined) byId.delete(id);
    else byId.set(id, candidate);
  }
  return byId;
}

function wantedOf(view: Uint8Array, query: SetQuery): Candidate | undefined {
  return query.matcher.matches(view) ? candidateOf(view, query) : undefined;
}
