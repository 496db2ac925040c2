import type { ViewMatcher } from '../filter/types.ts';
import type { ChangeEvent } from '../state-machine/types.ts';
import type { EventKind } from './classify-event.ts';
import { classifyEvent } from './classify-event.ts';
import type { Scope } from './scope.ts';
import { ScopeMap, scopeKey } from './scope.ts';

/** A change, and its kind for one group. */
export interface ClassifiedEvent {
  readonly event: ChangeEvent;
  readonly kind: EventKind;
}

/** All watches with the same scope and filter. Each event is filtered and encoded once for all of them. */
export class WatchGroup<Watch> implements Scope {
  readonly key: string;
  readonly namespace: string;
  readonly service: string;
  readonly servicePrefix: string;
  readonly matcher: ViewMatcher;
  /** All open watches. */
  readonly members = new Set<Watch>();
  /** The watches that get the changes of each turn. */
  readonly live = new Set<Watch>();
  /** The relevant events of the present turn. */
  #pending: ClassifiedEvent[] = [];

  constructor(key: string, scope: Scope, matcher: ViewMatcher) {
    this.key = key;
    this.namespace = scope.namespace;
    this.service = scope.service;
    this.servicePrefix = scope.servicePrefix;
    this.matcher = matcher;
  }

  /** Returns true for the first relevant event of a turn. */
  note(event: ChangeEvent): boolean {
    const kind = classifyEvent(event, this.matcher);
    return kind !== undefined && this.#pending.push({ event, kind }) === 1;
  }

  takePending(): readonly ClassifiedEvent[] {
    const pending = this.#pending;
    this.#pending = [];
    return pending;
  }
}

/** Finds the watches that a change concerns. */
export class WatchIndex<Watch> {
  readonly #groups = new Map<string, WatchGroup<Watch>>();
  readonly #scopes = new ScopeMap<WatchGroup<Watch>>();

  get groups(): number {
    return this.#groups.size;
  }

  all(): Iterable<WatchGroup<Watch>> {
    return this.#groups.values();
  }

  join(watch: Watch, scope: Scope, matcher: ViewMatcher): WatchGroup<Watch> {
    const key = `${scopeKey(scope)} ${matcher.key}`;
    let group = this.#groups.get(key);
    if (group === undefined) {
      this.#groups.set(key, (group = new WatchGroup<Watch>(key, scope, matcher)));
      this.#scopes.add(group, group);
    }
    group.members.add(watch);
    return group;
  }

  /** Does nothing if the watch has left. */
  leave(watch: Watch, group: WatchGroup<Watch>): void {
    group.live.delete(watch);
    if (!group.members.delete(watch) || group.members.size > 0) return;
    this.#groups.delete(group.key);
    this.#scopes.delete(group, group);
  }

  /** The groups that a change of the service may concern. */
  of(namespace: string, service: string): WatchGroup<Watch>[] {
    return this.#scopes.of(namespace, service);
  }
}
