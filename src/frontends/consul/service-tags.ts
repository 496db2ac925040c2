import { rollcall } from '../../gen/rollcall.js';
import type { Registry, ServiceSummary } from '../../core/state-machine/interfaces.ts';
import { servicesIn, walkViews } from '../../core/state-machine/walk-state.ts';
import type { ResponseWork } from './responses/response-work.ts';
import { consulFieldsOf } from './registrations/consul-fields.ts';

const pageSize = 250;

export interface NamedTags {
  /** The service name in its original case. */
  readonly name: string;
  readonly tags: readonly string[];
}

interface Known extends NamedTags {
  readonly modifyRevision: number;
}

/** The tags of the instances of each service. Reads only services that have changed since the last time. */
export class ServiceTags {
  readonly #state: () => Registry;
  /** By namespace and service. */
  readonly #known = new Map<string, Map<string, Known>>();

  constructor(state: () => Registry) {
    this.#state = state;
  }

  /** The state was replaced: equal revisions may stand for other instances. */
  clear(): void {
    this.#known.clear();
  }

  async of(namespace: string, work: ResponseWork): Promise<ReadonlyMap<string, NamedTags>> {
    const before = this.#known.get(namespace);
    const present = new Map<string, Known>();
    for (const summary of servicesIn(this.#state, namespace, pageSize)) {
      const known = before?.get(summary.service);
      const isCurrent = known?.modifyRevision === summary.modifyRevision;
      present.set(summary.service, isCurrent ? known : await this.#read(summary, work));
      if (work.mustPause()) await work.pause();
    }
    if (present.size === 0) this.#known.delete(namespace);
    else this.#known.set(namespace, present);
    return present;
  }

  async #read(summary: ServiceSummary, work: ResponseWork): Promise<Known> {
    const tags = new Set<string>();
    let name = summary.service;
    for (const views of walkViews(this.#state, summary, pageSize)) {
      await work.forEach(views, (view) => {
        const instance = rollcall.v1.InstanceView.decode(view);
        const written = consulFieldsOf(instance);
        name = written?.name ?? name;
        for (const tag of written?.tags ?? instance.spec?.tags ?? []) tags.add(tag);
      });
    }
    return { modifyRevision: summary.modifyRevision, name, tags: [...tags].sort() };
  }
}
