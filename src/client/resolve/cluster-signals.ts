import { setMaxListeners } from 'node:events';

/**
 * Aborts the calls to a remote cluster when it becomes unreachable, since they would hang.
 * @internal
 */
export class ClusterSignals {
  readonly #controllers = new Map<string, AbortController>();
  #stale: readonly string[] = [];

  /** Undefined if the cluster is already unreachable. */
  signalOf(cluster: string): AbortSignal | undefined {
    if (this.#stale.includes(cluster)) return undefined;
    let controller = this.#controllers.get(cluster);
    if (controller === undefined) {
      this.#controllers.set(cluster, (controller = new AbortController()));
      setMaxListeners(0, controller.signal);
    }
    return controller.signal;
  }

  update(staleClusters: readonly string[]): void {
    this.#stale = staleClusters;
    for (const cluster of staleClusters) {
      this.#controllers.get(cluster)?.abort(new Error(`cluster ${cluster} does not answer any more`));
      this.#controllers.delete(cluster);
    }
  }
}
