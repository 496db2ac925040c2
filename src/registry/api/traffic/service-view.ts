import { isDeepStrictEqual } from 'node:util';
import type { Access } from '../../auth/access.ts';
import type { Identity } from '../../auth/identity.ts';
import { untilCalled } from '../../../base/until-called.ts';
import type { AppliedTurn, Replica } from '../../../core/replica/types.ts';
import { serviceTarget } from '../allowed-commands.ts';
import { keyOf, type ServiceSet, ServiceSets, type SetQuery } from './service-sets.ts';

export interface ServiceViewQuery extends SetQuery {
  /** Wait for every change of an instance, not only of what can be called. Default: false. */
  readonly everything?: boolean;
}

export interface ServiceViewOptions {
  readonly replica: Pick<Replica, 'state' | 'assertServing' | 'onApplied' | 'onReplaced'>;
  /** Default: everybody may read everything. */
  readonly access?: Access | undefined;
}

/** A query and its subscribers. */
interface Followed {
  readonly question: ServiceViewQuery;
  readonly readers: Set<() => void>;
  answer: ServiceSet;
}

/**
 * The callable instances and their changes, shared by all front ends. Readers with the same query share its result, and
 * are notified only if that result changes.
 */
export class ServiceView {
  readonly #options: ServiceViewOptions;
  readonly #sets = new ServiceSets();
  /** By namespace, service and query. */
  readonly #followed = new Map<string, Map<string, Map<string, Followed>>>();

  constructor(options: ServiceViewOptions) {
    this.#options = options;
    options.replica.onApplied((turn) => this.#applied(turn));
    options.replica.onReplaced(() => {
      this.#sets.clear();
      for (const services of this.#followed.values()) for (const questions of services.values()) this.#look(questions);
    });
  }

  /** Reads the applied state; valid until the next change. Throws RollcallError if the caller lacks permission. */
  of(question: ServiceViewQuery, caller: Identity): ServiceSet {
    const { access, replica } = this.#options;
    replica.assertServing();
    access?.check('Resolve', caller, () => [serviceTarget(question)]);
    return this.read(question);
  }

  /** Like `of`, without the permission check. */
  read(question: SetQuery): ServiceSet {
    return this.#sets.of(this.#options.replica.state, question);
  }

  /**
   * The next result after the one of `revision`. It may be equal if the service has changed before the call. Rejects as
   * `of` throws, and with the signal's reason.
   */
  async next(question: ServiceViewQuery, revision: number, caller: Identity, signal: AbortSignal): Promise<ServiceSet> {
    const present = this.of(question, caller);
    if (present.revision > revision) return present;
    await untilCalled<void>((listener) => this.#follow(question, present, listener), signal);
    // The caller may have waited for hours, and lost the permission meanwhile.
    return this.of(question, caller);
  }

  /** Calls the reader when the result changes, without a permission check. Returns an unsubscribe function. */
  follow(question: ServiceViewQuery, reader: () => void): () => void {
    return this.#follow(question, this.read(question), reader);
  }

  #follow(question: ServiceViewQuery, answer: ServiceSet, reader: () => void): () => void {
    const { namespace, service } = question;
    const services = entryOf(this.#followed, namespace, () => new Map<string, Map<string, Followed>>());
    const questions = entryOf(services, service, () => new Map<string, Followed>());
    const key = `${question.everything === true} ${keyOf(question)}`;
    const followed = entryOf(questions, key, () => ({ question, readers: new Set(), answer }));
    followed.readers.add(reader);
    return () => {
      if (!followed.readers.delete(reader)) return;
      if (followed.readers.size === 0) questions.delete(key);
      if (questions.size === 0) services.delete(service);
      if (services.size === 0) this.#followed.delete(namespace);
    };
  }

  /** Hot path: runs for every registration. */
  #applied({ events }: AppliedTurn): void {
    if (this.#followed.size === 0) return;
    const changed = new Map<Map<string, Followed>, number>();
    for (const { name, revision } of events) {
      const questions = this.#followed.get(name.namespace)?.get(name.service);
      if (questions !== undefined) changed.set(questions, revision);
    }
    for (const [questions, revision] of changed) this.#look(questions, revision);
  }

  /** @param revision The service's last change. Default: unknown. */
  #look(questions: ReadonlyMap<string, Followed>, revision: number = Infinity): void {
    for (const followed of questions.values()) {
      const { answer: before, question, readers } = followed;
      if (question.everything === true) {
        // Every change concerns these readers, so apply need not evaluate their queries, which may be thousands.
        if (revision <= before.revision) continue;
      } else {
        followed.answer = this.read(question);
        if (offersSame(before, followed.answer)) continue;
      }
      for (const reader of readers) reader();
    }
  }
}

/** Compares contents, because a state from another member may differ at the same revision. */
function offersSame(before: ServiceSet, { set }: ServiceSet): boolean {
  const { degraded, instances } = before.set;
  if (degraded !== set.degraded || instances.length !== set.instances.length) return false;
  const former = new Map(instances.map((instance) => [instance.id, instance]));
  // Instances that have not changed are the same objects.
  return set.instances.every((instance) => {
    const known = former.get(instance.id);
    return known === instance || isDeepStrictEqual({ ...known, incarnation: instance.incarnation }, instance);
  });
}

function entryOf<Key, Value>(map: Map<Key, Value>, key: Key, create: () => Value): Value {
  const known = map.get(key);
  if (known !== undefined) return known;
  const created = create();
  map.set(key, created);
  return created;
}
