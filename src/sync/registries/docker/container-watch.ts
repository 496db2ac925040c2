import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../../base/clock.ts';
import { untilCalled } from '../../../base/until-called.ts';
import { pause } from '../../../client/connection/backoff.ts';
import { mapConcurrently } from '../../map-concurrently.ts';
import { problemOf } from '../../source-reader.ts';
import { type Container, type DockerApi, type DockerEvent, oneOffLabel, serviceLabel } from './docker-api.ts';
import type { StopSignals } from './stop-signals.ts';

export const containerWatchTimes = {
  /** Events get lost, and some changes have none. Each list also shows that the engine is alive. */
  relistMs: 10_000,
  /** The least time between two subscriptions. */
  resubscribeMs: 1_000,
} as const;

const composeServiceLabel = 'com.docker.compose.service';
const projectLabel = 'com.docker.compose.project';

const changes = /^(?:start|restart|die|stop|destroy|remove|pause|unpause|rename|health_status|connect|disconnect)\b/;

export interface ContainerWatchOptions {
  readonly api: DockerApi;
  readonly clock: Clock;
  readonly stopSignals: StopSignals;
  /** The container of this process. */
  readonly ownId: string | undefined;
  /** As in `Remote`. */
  readonly memberHost: string | undefined;
  /** Called when the container of that name gets SIGTERM. A `rollcall dev --listen` still serves for a moment. */
  readonly onMemberStop: () => void;
  readonly signal: AbortSignal;
}

/** The id of the container whose network this one uses. */
export function networkOwnerOf({ HostConfig }: Container): string | undefined {
  return /^container:(.+)$/.exec(HostConfig.NetworkMode)?.[1];
}

/**
 * Keeps the descriptions of the labelled containers current, and of those on which their addresses depend. An event
 * says what to inspect. It also withdraws at once, since an inspection can take longer than the reuse of an address.
 */
export class ContainerWatch {
  /** The running and paused containers, by id. */
  readonly containers = new Map<string, Container>();
  /** The last inspection of each container, which stays after its stop until it is removed. */
  readonly inspected = new Map<string, Container>();
  /** Why a container could not be inspected, by id. */
  readonly failures = new Map<string, string>();
  readonly #options: ContainerWatchOptions;
  /** The inspections in flight. An outdated one is repeated. */
  readonly #inspections = new Map<string, { isOutdated: boolean; done?: Promise<void> }>();
  #hasListed = false;
  #hasChanged = false;
  #failure: Error | undefined;
  #wake = (): void => undefined;

  /** Watches until the signal is aborted. */
  constructor(options: ContainerWatchOptions) {
    this.#options = options;
    this.#inBackground(this.#subscribe());
  }

  /** Resolves after the first complete list, and then after each change or list. Rejects if the engine fails. */
  async next(): Promise<void> {
    while (!this.#hasListed || !this.#hasChanged) {
      if (this.#failure !== undefined) throw this.#failure;
      await untilCalled<void>((wake) => {
        this.#wake = wake;
        return () => undefined;
      }, this.#options.signal);
    }
    this.#hasChanged = false;
  }

  async #subscribe(): Promise<void> {
    const { api, clock, signal } = this.#options;
    let isListing = false;
    // Listing only after the subscription leaves no gap.
    const onOpen = (): void => {
      this.#inBackground(isListing ? this.#list() : this.#listRepeatedly());
      isListing = true;
    };
    while (!signal.aborted) {
      const nextMs = clock.monotonicMs() + containerWatchTimes.resubscribeMs;
      await api.ping(signal);
      for await (const events of api.events(onOpen, signal)) for (const each of events) this.#take(each);
      await pause(clock, Math.max(0, nextMs - clock.monotonicMs()), signal);
    }
  }

  async #listRepeatedly(): Promise<void> {
    const { clock, signal } = this.#options;
    while (!signal.aborted) {
      // After the first list, a container that hangs must not delay the next one.
      if (this.#hasListed) this.#inBackground(this.#list());
      else await this.#list();
      await pause(clock, containerWatchTimes.relistMs, signal);
    }
  }

  async #list(): Promise<void> {
    const { api, ownId, signal } = this.#options;
    const listed = await api.labelled(signal);
    const ids = new Set([...listed, ...this.containers.keys(), ...this.failures.keys(), ...(ownId ? [ownId] : [])]);
    await mapConcurrently([...ids], (id) => this.#inspections.get(id)?.done ?? this.#inspect(id));
    this.#hasListed = true;
    this.#changed();
  }

  #take({ Action, Actor: { Attributes, ID }, Type }: DockerEvent): void {
    const id = Type === 'network' ? (Attributes['container'] ?? '') : ID;
    const known = this.containers.get(id);
    if (Action === 'kill' && Attributes['signal'] === '15' && this.#isMember(Attributes)) {
      this.#options.onMemberStop();
      this.#changed();
    }
    if (known !== undefined && ['kill', 'die', 'pause', 'disconnect'].includes(Action)) {
      if (Action === 'kill') this.#options.stopSignals.add(known, Attributes['signal'] ?? '');
      else if (Action === 'die') this.containers.delete(id);
      else if (Action === 'pause') this.containers.set(id, { ...known, State: { ...known.State, Status: 'paused' } });
      else this.containers.set(id, withoutNetwork(known, Attributes['name']));
      this.#changed();
    }
    if (Action === 'destroy') this.#options.stopSignals.forget(id);
    if (!changes.test(Action)) return;
    const isLabelled = Type === 'container' && serviceLabel in Attributes;
    if (known !== undefined || isLabelled || this.#inspections.has(id)) this.#inBackground(this.#inspect(id));
  }

  #isMember(labels: Readonly<Record<string, string>>): boolean {
    const { memberHost, ownId = '' } = this.#options;
    if (memberHost === undefined || labels[oneOffLabel] === 'True') return false;
    const own = this.containers.get(ownId)?.Config.Labels ?? labels;
    const isService = labels[composeServiceLabel] === memberHost && labels[projectLabel] === own[projectLabel];
    return isService || labels['name'] === memberHost;
  }

  #inspect(id: string): Promise<void> {
    const inspection = this.#inspections.get(id) ?? { isOutdated: true };
    this.#inspections.set(id, inspection);
    inspection.isOutdated = true;
    const run = async (): Promise<void> => {
      let found: Container | undefined;
      while (inspection.isOutdated) {
        inspection.isOutdated = false;
        found = await this.#describe(id);
        const owner = found && networkOwnerOf(found);
        if (owner !== undefined && !this.containers.has(owner)) await this.#inspect(owner);
      }
      this.#inspections.delete(id);
      if (isDeepStrictEqual(found, this.containers.get(id))) return;
      if (found === undefined) this.containers.delete(id);
      else this.containers.set(id, found);
      this.#changed();
    };
    return (inspection.done ??= run());
  }

  /** Undefined: it does not run, or cannot be inspected. */
  async #describe(id: string): Promise<Container | undefined> {
    const { api, signal } = this.#options;
    try {
      const found = await api.inspect(id, signal);
      this.failures.delete(id);
      if (found === undefined) this.inspected.delete(id);
      else this.inspected.set(id, found);
      return ['running', 'paused'].includes(found?.State.Status ?? '') ? found : undefined;
    } catch (error) {
      // If the engine still responds, only this container is at fault.
      await api.ping(signal);
      this.failures.set(id, problemOf(error));
      return undefined;
    }
  }

  #changed(): void {
    this.#hasChanged = true;
    this.#wake();
  }

  #inBackground(work: Promise<void>): void {
    work.catch((error: Error) => {
      this.#failure ??= error;
      this.#wake();
    });
  }
}

function withoutNetwork(container: Container, network: string | undefined): Container {
  const others = Object.entries(container.NetworkSettings.Networks).filter(([name]) => name !== network);
  return { ...container, NetworkSettings: { ...container.NetworkSettings, Networks: Object.fromEntries(others) } };
}
