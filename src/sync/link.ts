import { hostname } from 'node:os';
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../base/clock.ts';
import { ClientError } from '../client/client-error.ts';
import type { RollcallClient } from '../client/client.ts';
import { pause } from '../client/connection/backoff.ts';
import type { Lock } from '../client/locks/lock-types.ts';
import type { Logger } from '../daemon/telemetry/logger.ts';
import type { RegistryConfig } from './config.ts';
import type { Copy } from './connector.ts';
import { Mirror, Owner } from './mirror.ts';
import {
  type Direction,
  directions,
  type DirectionStatus,
  statusIn,
  syncNamespace,
  type SyncStatus,
  waitingText,
} from '../format/sync-status.ts';
import { type Ways, waysOf } from './ways.ts';

export interface LinkOptions {
  readonly config: RegistryConfig;
  readonly client: RollcallClient;
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  /** Of the copies that another cluster has made. */
  readonly takesOver: boolean;
  readonly onChanged: (direction: Direction, written: number, removed: number) => void;
}

export const linkTimes = {
  /** A change of the status is written after so long at most. */
  lookMs: 1_000,
  /** The status says how old the copies are, also after the process has died. */
  statusMs: 60_000,
  renewMs: 600_000,
  /** Copies of a source that is silent for longer are left to their lease. */
  silentMsMax: 72 * 3_600_000,
  retryMs: 2_000,
} as const;

/** Copies that one line of the log names. */
const namedMax = 10;

/** Only one process at a time works for a registry. @param waitMs Default: as long as it takes. */
export function lockRegistry(
  client: RollcallClient,
  name: string,
  signal: AbortSignal,
  waitMs?: number,
): Promise<Lock> {
  return client.lock(name, {
    namespace: syncNamespace,
    reason: `${hostname()}, process ${process.pid}`,
    signal,
    waitMs,
  });
}

/** The sync with one registry. It works while this process has the lock, and otherwise waits for it. */
export class Link {
  readonly #options: LinkOptions;
  #mirrors: readonly Mirror[] = [];
  #takesOver: boolean;
  #problem = '';

  constructor(options: LinkOptions) {
    this.#options = options;
    this.#takesOver = options.takesOver;
  }

  get name(): string {
    return this.#options.config.name;
  }

  /** Empty while another process works. */
  get directions(): readonly DirectionStatus[] {
    return this.#mirrors.map(({ status }) => status);
  }

  /** Why it cannot work with the cluster; '': it can. */
  get problem(): string {
    return this.#problem;
  }

  /** Resolves when the signal is aborted. The copies stay. */
  async run(signal: AbortSignal): Promise<void> {
    const { client, clock, logger } = this.#options;
    logger.info({}, 'waits until no other process works for this registry');
    while (!signal.aborted) {
      let lock: Lock | undefined;
      try {
        lock = await lockRegistry(client, this.name, signal);
        await this.#work(AbortSignal.any([signal, lock.lost]));
        if (!signal.aborted) logger.warn({}, 'has lost its lock, and waits for it again');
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
    const { client, clock, config, logger } = this.#options;
    const { entry, header } = await client.config.get(this.name, { namespace: syncNamespace, signal });
    const before = statusIn(this.name, entry?.text ?? '')?.directions ?? [];
    const ways = waysOf({ client, clock, config, cluster: header.clusterId, isPersistent: false });
    const owner = new Owner(header.clusterId, this.#takesOver);
    this.#mirrors = directions.flatMap((direction) => {
      const way = ways[direction];
      const former = before.find((each) => each.direction === direction);
      // A direction that the file has lost goes on until its copies are gone.
      if (way === undefined || (config[direction].length === 0 && (former?.copies ?? 0) === 0)) return [];
      return new Mirror({
        ...way,
        clock,
        waitMs: config.removalWait,
        owner: direction === 'export' ? owner : new Owner(header.clusterId, false),
        before: former,
        onChanged: (written, removed) => this.#changed(direction, written, removed),
      });
    });
    this.#problem = '';
    logger.info({ kind: config.kind, url: config.url }, 'works for this registry');
    try {
      await Promise.all([...this.#mirrors.map((mirror) => mirror.run(signal)), this.#report(ways, signal)]);
    } finally {
      this.#takesOver = owner.takesOver;
      this.#mirrors = [];
      await ways.close();
    }
  }

  /** Writes the status, and renews the lease of the copies. */
  async #report(ways: Ways, signal: AbortSignal): Promise<void> {
    const { client, clock, config } = this.#options;
    const { kind, name, namespace, url } = config;
    let logged: readonly DirectionStatus[] = [];
    let written: { readonly essence: unknown; readonly untilMs: number } | undefined;
    let renewMs = 0;
    for (await pause(clock, linkTimes.lookMs, signal); !signal.aborted; await pause(clock, linkTimes.lookMs, signal)) {
      const status: SyncStatus = { name, kind, url, namespace, directions: this.directions };
      for (const [i, each] of status.directions.entries()) this.#log(each, logged[i]);
      logged = status.directions;
      const nowMs = clock.monotonicMs();
      const essence = status.directions.map(essenceOf);
      const imported = status.directions.find(({ direction }) => direction === 'import');
      try {
        if (nowMs >= renewMs && clock.wallMs() - (imported?.currentMs ?? 0) < linkTimes.silentMsMax) {
          await ways.import.target.renew(signal);
          renewMs = nowMs + linkTimes.renewMs;
        }
        if (written === undefined || nowMs >= written.untilMs || !isDeepStrictEqual(essence, written.essence)) {
          const options = { namespace: syncNamespace, checkSchema: false, signal };
          await client.config.put(name, JSON.stringify(status), options);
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
      if (problem === '') logger.info({ direction }, 'copies again');
      else logger.warn({ direction, problem }, 'copies nothing, and removes nothing');
    }
    for (const each of waiting) {
      const known = before?.waiting.find(({ reason }) => reason === each.reason)?.copies ?? 0;
      if (each.copies > known) logger.warn({ direction }, waitingText(each, clock.wallMs()));
    }
    const fresh = leftOutInstances.filter(
      (each) => !before?.leftOutInstances.some((old) => isDeepStrictEqual(old, each)),
    );
    for (const each of fresh.slice(0, namedMax)) logger.warn({ direction, ...each, leftOut }, 'leaves an instance out');
  }

  #changed(direction: Direction, written: readonly Copy[], removed: readonly Copy[]): void {
    const { logger, onChanged } = this.#options;
    onChanged(direction, written.length, removed.length);
    for (const [text, copies] of [['has written copies', written] as const, ['has removed copies', removed] as const]) {
      const first = copies.slice(0, namedMax).map(({ id, service }) => `${service}/${id}`);
      if (copies.length > 0) logger.info({ direction, count: copies.length, first }, text);
    }
  }

  #failed({ message }: ClientError): void {
    if (message !== this.#problem) this.#options.logger.warn({ problem: message }, 'cannot work with the cluster');
    this.#problem = message;
  }
}

/** Without the times, which change all the time. */
function essenceOf({ currentMs, problem, waiting, ...others }: DirectionStatus): unknown {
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
