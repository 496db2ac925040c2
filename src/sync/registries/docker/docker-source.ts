import { linkSignals } from '../../../client/linked-signal.ts';
import { byService, type Source, type SourceUpdate } from '../../connector.ts';
import type { Remote } from '../remote-http.ts';
import { recordOf } from './container-records.ts';
import { ContainerWatch } from './container-watch.ts';
import { DockerApi, serviceLabel, shortId } from './docker-api.ts';
import { ownContainerIds } from './own-container.ts';
import { sharedPorts } from './shared-ports.ts';
import { StopSignals } from './stop-signals.ts';

/** The labelled containers of one engine. A host has few, so each update is a whole list. */
export class DockerSource implements Source {
  readonly staysOpen = true;
  readonly reusesAddresses = true;
  confusableIds: readonly string[] = [];
  readonly #remote: Remote;
  readonly #ownIds: () => Promise<readonly string[]>;
  readonly #api: DockerApi;
  readonly #stopSignals: StopSignals;
  #isMemberStopping = false;

  constructor(remote: Remote, ownIds: () => Promise<readonly string[]> = ownContainerIds) {
    this.#remote = remote;
    this.#ownIds = ownIds;
    this.#api = new DockerApi(remote.http);
    this.#stopSignals = new StopSignals(remote.clock);
  }

  async *follow(given: AbortSignal): AsyncGenerator<SourceUpdate> {
    const end = new AbortController();
    const { signal } = linkSignals(given, end.signal);
    try {
      const ownId = await this.#ownId(signal);
      const watch = new ContainerWatch({
        api: this.#api,
        clock: this.#remote.clock,
        stopSignals: this.#stopSignals,
        ownId,
        memberHost: this.#remote.memberHost,
        onMemberStop: () => (this.#isMemberStopping = this.confusableIds.length > 0),
        signal,
      });
      for (;;) {
        await watch.next();
        yield this.#listOf(watch, ownId);
      }
    } finally {
      end.abort();
    }
  }

  takeMemberStop(): boolean {
    const isStopping = this.#isMemberStopping;
    this.#isMemberStopping = false;
    return isStopping;
  }

  /** Undefined: this process runs in no container of this engine. */
  async #ownId(signal: AbortSignal): Promise<string | undefined> {
    await this.#api.ping(signal);
    for (const id of await this.#ownIds()) {
      const found = await this.#api.inspect(id, signal);
      if (found !== undefined) return found.Id;
    }
    return undefined;
  }

  #listOf({ containers, failures, inspected }: ContainerWatch, ownId: string | undefined): SourceUpdate {
    const { hostAddress, name, network } = this.#remote.config;
    const context = { containers, own: containers.get(ownId ?? ''), hostAddress, name, network };
    const labelled = [...containers.values()].filter(({ Config }) => serviceLabel in Config.Labels);
    const services = byService(labelled.map((each) => recordOf(each, this.#stopSignals.has(each), context)));
    const { ids, notes } = sharedPorts(services, inspected, hostAddress);
    this.confusableIds = ids;
    const warnings = [...failures].map(([id, problem]) => `the container ${shortId(id)} is left out: ${problem}`);
    if (services.size + failures.size === 0) warnings.push(`no running container has the label ${serviceLabel}`);
    return { kind: 'list', services, warnings, notes };
  }
}
