// Ensures that only one process syncs a registry.
import { hostname } from 'node:os';
import type { RollcallClient } from '../client/client.ts';
import type { ListedLock, Lock } from '../client/locks/lock-types.ts';
import { syncNamespace } from '../domain/sync-status.ts';
import type { RegistryConfig } from './config.ts';
import { withEngine } from './registries/docker/docker-api.ts';

const engineIdUnits = 18;
const processName = `${hostname()}, process ${process.pid}`;

/** For a single command, which fails if a sync is running. */
export function tryRegistryLock(client: RollcallClient, name: string, signal: AbortSignal): Promise<Lock> {
  return client.lock(name, { namespace: syncNamespace, reason: processName, signal, waitMs: 0 });
}

/** For a running sync, which acquires it again after each loss. */
export class RegistryLock {
  readonly #client: RollcallClient;
  readonly #config: RegistryConfig;
  #engine: string | undefined;
  #lastFence = Number.POSITIVE_INFINITY;

  constructor(client: RollcallClient, config: RegistryConfig) {
    this.#client = client;
    this.#config = config;
  }

  /**
   * A Docker sync waits for no older lock of its engine, since outdated addresses would stay callable meanwhile. That is
   * a predecessor's lock, or its own that a restarted member has restored. A predecessor that still runs finds a newer
   * lock, and waits.
   */
  async acquire(signal: AbortSignal): Promise<Lock> {
    const isDocker = this.#config.kind === 'docker';
    if (isDocker) this.#engine ??= await engineName(this.#config, signal);
    const held = isDocker ? await this.#listed(signal) : undefined;
    if (held !== undefined && this.#isAbandoned(held))
      await this.#client.revokeLease({ leaseId: held.holder.leaseId, reason: 'the sync has restarted', signal });
    const lock = await this.#client.lock(this.#config.name, {
      namespace: syncNamespace,
      reason: this.#engine ?? processName,
      signal,
    });
    this.#lastFence = lock.fence;
    return lock;
  }

  /** Asks the cluster: a holder learns only with its next renewal that a successor has taken over. */
  async isHeld(): Promise<boolean> {
    return (await this.#listed())?.fence === this.#lastFence;
  }

  #isAbandoned({ fence, holder }: ListedLock): boolean {
    return fence === this.#lastFence || (holder.reason === this.#engine && fence < this.#lastFence);
  }

  async #listed(signal?: AbortSignal): Promise<ListedLock | undefined> {
    const { name } = this.#config;
    const { locks } = await this.#client.listLocks({ namespace: syncNamespace, prefix: name, signal });
    return locks.find((each) => each.name === name);
  }
}

/** Equal for all syncs of one engine, also in a recreated container. Undefined if the engine does not say. */
async function engineName(config: RegistryConfig, signal: AbortSignal): Promise<string | undefined> {
  const info = await withEngine(config, (api) => api.ping(signal).then(() => api.info(signal))).catch(() => undefined);
  return info?.ID ? `the engine ${info.ID.slice(0, engineIdUnits)} at ${info.Name}` : undefined;
}
