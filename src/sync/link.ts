import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../base/clock.ts';
import { ClientError } from '../client/client-error.ts';
import type { RollcallClient } from '../client/client.ts';
import { pause } from '../client/connection/backoff.ts';
import { linkSignals } from '../client/linked-signal.ts';
import type { Lock } from '../client/locks/lock-types.ts';
import type { Logger } from '../daemon/telemetry/logger.ts';
import type { RegistryConfig } from './config.ts';
import type { Copy } from './connector.ts';
import { copyLeaseOf } from './copy-lease.ts';
import { Mirror, type SyncDirection } from './mirror.ts';
import { Owner } from './owner.ts';
import { RegistryLock } from './registry-lock.ts';
import { problemOf } from './source-reader.ts';
import {
  type Direction,
  directions,
  type DirectionStatus,
  statusIn,
  syncNamespace,
  type SyncStatus,
  waitingText,
  confirmedIn,
  containerStopDelayMs,
} from '../domain/sync-status.ts';
import { type SyncDirections, syncDirectionsOf } from './directions.ts';

export interface LinkOptions {
  readonly config: RegistryConfig;
  readonly client: RollcallClient;
  /** As in `Remote`. */
  readonly memberHost?: string | undefined;
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  /** Take over copies created by another cluster. */
  readonly takesOver: boolean;
  /** Aborts when the process is asked to stop, but not when it ends to be restarted. */
  readonly stopping?: AbortSignal | undefined;
  readonly onChanged: (direction: Direction, written: number, removed: number) => void;
}

export const linkTimes = {
  /** The maximum delay before a status change is written. */
  lookMs: 1_000,
  /** The status refresh interval, so that it shows the copies' age even after the process dies. */
  statusMs: 60_000,
  retryMs: 2_000,
  memberStopMs: containerStopDelayMs + 500,
} as const;

/** The maximum number of copies listed per log line. */
const namedMax = 10;

/** Whether the copies have addresses in Docker's networks, instead of published ports. */
function hasNetworkAddresses({ hostAddress, kind }: RegistryConfig): boolean {
  return kind === 'docker' && hostAddress === '';
}

/** Syncs one registry while this process holds the lock, and otherwise waits for the lock. */
export class Link {
  readonly #options: LinkOptions;
  readonly #lock: RegistryLock;
  #mirrors: readonly Mirror[] = [];
  #takesOver: boolean;
  #problem = '';

  constructor(options: LinkOptions) {
    this.#options = options;
    this.#lock = new RegistryLock(options.client, options.config);
    this.#takesOver = options.takesOver;
  }

  get name(): string {
    return this.#options.config.name;
  }

  /** Empty while another process holds the lock. */
  get directions(): readonly DirectionStatus[] {
    return this.#mirrors.map(({ status }) => status);
  }

  /** The current error from the Rollcall cluster; '' if there is none. */
  get problem(): string {
    return this.#problem;
  }

  /** Resolves when the signal is aborted. The copies stay. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    logger.info({}, 'waiting for the sync lock of this registry');
    while (!signal.aborted) {
      let lock: Lock | undefined;
      try {
        lock = await this.#lock.acquire(signal);
        const ended = linkSignals(signal, lock.lost);
        await this.#work(ended.signal).finally(ended.unlink);
        if (!signal.aborted) logger.warn({}, 'lost the sync lock; waiting to reacquire it');
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        if (!signal.aborted) this.#failed(error);
        await pause(clock, linkTimes.retryMs, signal);
      } finally {
        await lock?.unlock().catch(() => undefined);
      }
    }
  }

  async #work(signal: AbortSignal): Promise<void> {
    const { client, clock, config, logger, memberHost, stopping } = this.#options;
    const { entry, header } = await client.config.get(this.name, { namespace: syncNamespace, signal });
    const before = statusIn(this.name, entry?.text ?? '')?.directions ?? [];
    const byDirection = syncDirectionsOf({
      client,
      clock,
      config,
      cluster: header.clusterId,
      isPersistent: false,
      memberHost,
    });
    byDirection.export.source.confirmed = confirmedIn(entry?.text ?? '');
    const owner = new Owner(header.clusterId, this.#takesOver);
    const onMemberStop = async (): Promise<void> => {
      logger.info({}, 'the member stops; withdrawing the addresses of containers that share a port until it is back');
      await Promise.all([this.#withdraw(byDirection), pause(clock, linkTimes.memberStopMs, signal)]);
    };
    this.#mirrors = directions.flatMap((direction) => {
      const syncDirection: SyncDirection = byDirection[direction];
      const former = before.find((each) => each.direction === direction);
      // A direction removed from the configuration keeps running until its copies are gone.
      if (config[direction].length === 0 && (former?.copies ?? 0) === 0) return [];
      return new Mirror({
        ...syncDirection,
        clock,
        waitMs: config.removalWait,
        drainDelayMs: config.drainDelay ?? syncDirection.target.drainDelayMs ?? 0,
        warnings: () => byDirection.http.warnings,
        owner: direction === 'export' ? owner : new Owner(header.clusterId, false),
        before: former,
        onMemberStop: hasNetworkAddresses(config) ? onMemberStop : undefined,
        onChanged: (written, removed) => this.#changed(direction, written, removed),
      });
    });
    this.#problem = '';
    logger.info({ kind: config.kind, url: config.url }, 'syncing this registry');
    try {
      await Promise.all([...this.#mirrors.map((mirror) => mirror.run(signal)), this.#report(byDirection, signal)]);
      if (stopping?.aborted && hasNetworkAddresses(config)) await this.#withdraw(byDirection);
    } finally {
      this.#takesOver = owner.takesOver;
      this.#mirrors = [];
      await byDirection.close();
    }
  }

  /**
   * Without a sync and a member, no caller would learn when Docker gives an address to another container. That matters
   * only where another service has the same port.
   */
  async #withdraw({ import: { source, target } }: SyncDirections): Promise<void> {
    const { confusableIds = [] } = source;
    try {
      if (confusableIds.length > 0 && (await this.#lock.isHeld())) await target.withdraw(confusableIds);
    } catch (error) {
      this.#options.logger.warn({ problem: problemOf(error) }, 'could not withdraw the containers');
    }
  }

  /** Writes the status, and renews the lease of the copies. */
  async #report(directions: SyncDirections, signal: AbortSignal): Promise<void> {
    const { client, clock, config } = this.#options;
    const { kind, name, namespace } = config;
    const lease = copyLeaseOf(kind);
    let logged: readonly DirectionStatus[] = [];
    let written: { readonly essence: unknown; readonly untilMs: number } | undefined;
    let renewMs = 0;
    for (await pause(clock, linkTimes.lookMs, signal); !signal.aborted; await pause(clock, linkTimes.lookMs, signal)) {
      const status: SyncStatus = { name, kind, url: directions.http.url, namespace, directions: this.directions };
      for (const [i, each] of status.directions.entries()) this.#log(each, logged[i]);
      logged = status.directions;
      const nowMs = clock.monotonicMs();
      const { confirmed } = directions.export.source;
      const essence = [confirmed, ...status.directions.map(withoutTimestamps)];
      const imported = status.directions.find(({ direction }) => direction === 'import');
      try {
        if (nowMs >= renewMs && clock.wallMs() - (imported?.currentMs ?? 0) < lease.silentMsMax) {
          await directions.import.target.renew(signal);
          renewMs = nowMs + lease.renewMs;
        }
        if (written === undefined || nowMs >= written.untilMs || !isDeepStrictEqual(essence, written.essence)) {
          const options = { namespace: syncNamespace, checkSchema: false, signal };
          await client.config.put(name, JSON.stringify({ ...status, confirmed }), options);
          written = { essence, untilMs: nowMs + linkTimes.statusMs };
        }
        this.#problem = '';
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        if (!signal.aborted) this.#failed(error);
      }
    }
  }

  #log(now: DirectionStatus, before: DirectionStatus | undefined): void {
    const { clock, logger } = this.#options;
    const { direction, leftOut, leftOutInstances, problem, waiting } = now;
    if (timeless(problem) !== timeless(before?.problem ?? '')) {
      if (problem === '') logger.info({ direction }, 'sync resumed');
      else logger.warn({ direction, problem }, 'sync paused: nothing is copied or removed');
    }
    for (const each of now.warnings) if (!before?.warnings.includes(each)) logger.warn({ direction }, each);
    for (const each of now.notes) if (!before?.notes.includes(each)) logger.warn({ direction }, each);
    for (const each of waiting) {
      const known = before?.waiting.find(({ reason }) => reason === each.reason)?.copies ?? 0;
      if (each.copies > known) logger.warn({ direction }, waitingText(each, clock.wallMs()));
    }
    const fresh = leftOutInstances.filter(
      (each) => !before?.leftOutInstances.some((old) => isDeepStrictEqual(old, each)),
    );
    for (const each of fresh.slice(0, namedMax)) logger.warn({ direction, ...each, leftOut }, 'skipped an instance');
  }

  #changed(direction: Direction, written: readonly Copy[], removed: readonly Copy[]): void {
    const { logger, onChanged } = this.#options;
    onChanged(direction, written.length, removed.length);
    for (const [text, copies] of [['wrote copies', written] as const, ['removed copies', removed] as const]) {
      const first = copies.slice(0, namedMax).map(({ id, service }) => `${service}/${id}`);
      if (copies.length > 0) logger.info({ direction, count: copies.length, first }, text);
    }
  }

  #failed({ message }: ClientError): void {
    if (message !== this.#problem) this.#options.logger.warn({ problem: message }, 'a cluster request failed');
    this.#problem = message;
  }
}

/** Strips timestamps from a status, for change detection. */
function withoutTimestamps({ currentMs, problem, waiting, ...others }: DirectionStatus): unknown {
  return {
    ...others,
    problem: timeless(problem),
    wasCurrent: currentMs > 0,
    waiting: waiting.map(({ copies, reason }) => [reason, copies]),
  };
}

/** Some registries put the time of day into each error. */
function timeless(problem: string): string {
  return problem.replace(/\d+/g, '0');
}
