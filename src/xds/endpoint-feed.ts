import type { Candidate } from '../api/candidate.ts';
import { queryOf } from '../api/service-names.ts';
import { keyOf } from '../api/service-sets.ts';
import type { ServiceQuestion, ServiceView } from '../api/service-view.ts';
import type { ServiceName } from '../state-machine/interfaces.ts';
import { assignmentOf, usableInstances } from './endpoints.ts';
import type { NamedCluster } from './names.ts';
import type { XdsNode } from './node.ts';

/** The endpoints of one cluster, as one stream follows them. */
export interface FollowedEndpoints {
  /** As of the applied state. The listener hears of the next change, and of no other until this is called again. */
  read(node: XdsNode): Uint8Array;
  leave(): void;
}

export type OnLeftOut = (service: ServiceName, id: string, why: string) => void;

interface Shared {
  readonly question: ServiceQuestion;
  readonly listeners: Set<() => void>;
  /** Undefined: the service has changed, and nobody has read it since. */
  present: Present | undefined;
  /** Ids of the instances that were left out last time, so that each is logged once. */
  leftOut: ReadonlySet<string>;
}

interface Present {
  readonly usable: readonly Candidate[];
  readonly all: readonly Candidate[];
  /** By kind of client and zone. */
  readonly encoded: Map<string, Uint8Array>;
  readonly stop: () => void;
}

const preferred = { grpc: ['grpc'], http: ['http', 'https'], '': [] } as const;

/** Encodes the endpoints of a cluster once for all streams, and only when one of them is about to send. */
export class EndpointFeed {
  readonly #view: Pick<ServiceView, 'follow' | 'read'>;
  readonly #onLeftOut: OnLeftOut;
  readonly #shared = new Map<string, Shared>();

  constructor(view: Pick<ServiceView, 'follow' | 'read'>, onLeftOut: OnLeftOut) {
    this.#view = view;
    this.#onLeftOut = onLeftOut;
  }

  follow(cluster: NamedCluster, listener: () => void): FollowedEndpoints {
    // Instances that cannot be called count too: they say how much of a zone is missing.
    const question = { ...queryOf(cluster), prefer: preferred[cluster.calls], everything: true };
    const key = keyOf(question);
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

  #read(shared: Shared, node: XdsNode): Uint8Array {
    shared.present ??= this.#present(shared);
    const { all, encoded, usable } = shared.present;
    const key = `${node.isEnvoy} ${node.zone}`;
    const body = encoded.get(key) ?? assignmentOf(usable, all, node);
    encoded.set(key, body);
    return body;
  }

  #present(shared: Shared): Present {
    const { question } = shared;
    const set = this.#view.read(question);
    const leftOut = new Set<string>();
    const usable = usableInstances(set, ({ id }, why) => {
      leftOut.add(id);
      if (!shared.leftOut.has(id)) this.#onLeftOut(question, id, why);
    });
    shared.leftOut = leftOut;
    // During a burst, only its first change costs an evaluation.
    const stop = this.#view.follow(question, () => {
      stop();
      shared.present = undefined;
      for (const listener of shared.listeners) listener();
    });
    return { usable, all: set.all, encoded: new Map(), stop };
  }
}
