import type { Candidate } from '../../registry/api/traffic/candidate.ts';
import { type ClusterView, type ClusterQuery, unlessRejected } from '../../registry/api/traffic/cluster-view.ts';
import { queryOf } from '../../registry/api/traffic/service-names.ts';
import { keyOf, type ServiceSet } from '../../registry/api/traffic/service-sets.ts';
import type { ServiceName } from '../../core/state-machine/interfaces.ts';
import { assignmentOf, usableInstances } from './endpoints.ts';
import type { NamedCluster } from './names.ts';
import type { XdsNode } from './node.ts';

/** One stream's subscription to the endpoints of a cluster. */
export interface FollowedEndpoints {
  /** Reads from the applied state. The listener then fires once, on the next change. */
  read(node: XdsNode): Uint8Array | null;
  leave(): void;
}

export type OnLeftOut = (service: ServiceName, id: string, why: string) => void;

interface Shared {
  readonly question: ClusterQuery;
  readonly listeners: Set<() => void>;
  /** Undefined: the service has changed, and nobody has read it since. */
  present: Present | undefined;
  /** Ids of the instances that were left out last time, so that each is logged once. */
  leftOut: ReadonlySet<string>;
}

interface Present {
  readonly usable: readonly Candidate[];
  /** Undefined if unknown, in which case clients keep their current endpoints. */
  readonly set: ServiceSet | undefined;
  /** By kind of client and zone. */
  readonly encoded: Map<string, Uint8Array>;
  readonly stop: () => void;
}

const preferred = { grpc: ['grpc'], http: ['http', 'https'], '': [] } as const;

/** Encodes the endpoints of a cluster once for all streams, and only when one of them is about to send. */
export class EndpointFeed {
  readonly #view: Pick<ClusterView, 'follow' | 'isPending' | 'read' | 'sources'>;
  readonly #onLeftOut: OnLeftOut;
  readonly #shared = new Map<string, Shared>();

  constructor(view: Pick<ClusterView, 'follow' | 'isPending' | 'read' | 'sources'>, onLeftOut: OnLeftOut) {
    this.#view = view;
    this.#onLeftOut = onLeftOut;
  }

  follow(cluster: NamedCluster, listener: () => void, quotaKey?: string): FollowedEndpoints {
    const question = { ...queryOf(cluster), prefer: preferred[cluster.calls], quotaKey };
    const key = `${cluster.cluster} ${keyOf(question)}`;
    const shared = this.#shared.get(key) ?? { question, listeners: new Set(), present: undefined, leftOut: new Set() };
    this.#shared.set(key, shared);
    shared.listeners.add(listener);
    return {
      read: (node) => this.#read(shared, node),
      leave: () => {
        if (!shared.listeners.delete(listener) || shared.listeners.size > 0) return;
        shared.present?.stop();
        this.#shared.delete(key);
      },
    };
  }

  #read(shared: Shared, node: XdsNode): Uint8Array | null {
    shared.present ??= this.#present(shared);
    const { encoded, set, usable } = shared.present;
    if (set === undefined) return null;
    const key = `${node.isEnvoy} ${node.zone}`;
    const body = encoded.get(key) ?? assignmentOf(usable, set, node);
    encoded.set(key, body);
    return body;
  }

  #present(shared: Shared): Present {
    const { question } = shared;
    const set = this.#known(question);
    const leftOut = new Set<string>();
    const onLeftOut = ({ id }: Candidate, why: string): void => {
      leftOut.add(id);
      if (!shared.leftOut.has(id)) this.#onLeftOut(question, id, why);
    };
    const usable = set === undefined ? [] : usableInstances(set, onLeftOut);
    shared.leftOut = leftOut;
    // During a burst, only its first change costs an evaluation.
    const stop = this.#view.follow(question, () => {
      stop();
      shared.present = undefined;
      for (const listener of shared.listeners) listener();
    });
    return { usable, set, encoded: new Map(), stop };
  }

  #known(question: ClusterQuery): ServiceSet | undefined {
    // One name of a cluster that does not exist must not end the stream.
    const [set] = unlessRejected(() => {
      const isUnheard =
        question.cluster !== undefined && this.#view.sources(question).some(({ instances }) => !instances);
      return isUnheard || this.#view.isPending(question) ? undefined : this.#view.read(question);
    });
    return set;
  }
}
