import { nodeService } from '../../base/instances/placed-id.ts';
import { callableSet } from '../../base/instances/callable-set.ts';
import { choosableOf } from '../../client/resolve/choosable.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { Instance, WatchBatch } from '../../client/types.ts';
import { type SourceRecord, type SourceUpdate, type Source, SyncError } from '../connector.ts';

/** Rollcall: the instances of one namespace. */
export class RollcallSource implements Source {
  readonly #client: RollcallClient;
  readonly #namespace: string;
  readonly #cluster: string;

  /** @param cluster The id that the copies get. */
  constructor(client: RollcallClient, namespace: string, cluster: string) {
    this.#client = client;
    this.#namespace = namespace;
    this.#cluster = cluster;
  }

  async *follow(signal: AbortSignal): AsyncGenerator<SourceUpdate> {
    const options = { namespace: this.#namespace, progressIntervalMs: 5_000, firstBatchTimeoutMs: 60_000, signal };
    const watch = this.#client.watch(options);
    const services = new Map<string, Map<string, Instance>>();
    const changed = new Set<string>();
    let kind: SourceUpdate['kind'] = 'events';
    for await (const batch of watch) {
      if (batch.header.clusterId !== this.#cluster) throw new SyncError('another cluster answers at these addresses');
      if (batch.kind === 'snapshot' || batch.kind === 'reset') {
        services.clear();
        kind = 'list';
      }
      apply(batch, services, changed);
      // Combine all queued batches into one update.
      if (watch.hasQueued) continue;
      yield {
        kind,
        services: new Map([...changed].map((name) => [name, foundIn([...(services.get(name)?.values() ?? [])])])),
      };
      changed.clear();
      kind = 'events';
    }
  }
}

function apply({ events }: WatchBatch, services: Map<string, Map<string, Instance>>, changed: Set<string>): void {
  for (const event of events) {
    const { id, service } = event.kind === 'put' ? event.instance : event.key;
    // This service's instances represent nodes in the Consul API.
    if (service === nodeService) continue;
    const instances = services.get(service) ?? new Map<string, Instance>();
    if (event.kind === 'put') instances.set(id, event.instance);
    else instances.delete(id);
    if (instances.size === 0) services.delete(service);
    else services.set(service, instances);
    changed.add(service);
  }
}

/** Marks as `up` the instances that Rollcall's own callers would use, including in degraded mode. */
function foundIn(instances: readonly Instance[]): readonly SourceRecord[] {
  const set = callableSet(
    instances.flatMap((each) => each.endpoints.slice(0, 1).map((main) => choosableOf(each, main))),
  );
  const called = new Set(set.instances.map(({ id }) => id));
  return instances.map((instance): SourceRecord => {
    const { endpoints, id, metadata, region, tags, version, weight, zone } = instance;
    const reachable = endpoints.filter(({ port }) => port !== 0);
    if (reachable.length === 0) return { id, reason: 'it has no port' };
    return {
      id,
      endpoints: reachable,
      metadata,
      region,
      tags,
      version,
      weight,
      zone,
      status: called.has(id) ? 'up' : 'down',
    };
  });
}
