import { isDeepStrictEqual } from 'node:util';
import { nodeService } from '../../base/instances/placed-id.ts';
import { callableSet, type FailOpen } from '../../base/instances/callable-set.ts';
import { priorities, routingAnswer } from '../../base/instances/routing.ts';
import { addressKeyOf } from '../../base/instances/shared-addresses.ts';
import { ClientError } from '../../client/client-error.ts';
import { failOpenIn } from '../../client/traffic/fail-open.ts';
import { choosableOf } from '../../client/resolve/choosable.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { Instance, TrafficPolicy, WatchBatch } from '../../client/types.ts';
import { type SourceRecord, type SourceUpdate, type Source, SyncError } from '../connector.ts';
import type { Remote } from './remote-http.ts';

/** Rollcall: the instances of one namespace. */
export class RollcallSource implements Source {
  readonly #client: RollcallClient;
  readonly #namespace: string;
  readonly #cluster: string;

  constructor(client: RollcallClient, { cluster, config }: Remote) {
    this.#client = client;
    this.#namespace = config.namespace;
    this.#cluster = cluster;
  }

  async *follow(signal: AbortSignal): AsyncGenerator<SourceUpdate> {
    const options = { namespace: this.#namespace, progressIntervalMs: 5_000, firstBatchTimeoutMs: 60_000, signal };
    const watch = this.#client.watch(options);
    watch.ackLimit = 0;
    const services = new Map<string, Map<string, Instance>>();
    const changed = new Set<string>();
    let kind: SourceUpdate['kind'] = 'events';
    let policies: readonly TrafficPolicy[] = [];
    for await (const batch of watch) {
      if (batch.header.clusterId !== this.#cluster) throw new SyncError('another cluster answers at these addresses');
      if (batch.kind === 'snapshot' || batch.kind === 'reset') {
        services.clear();
        kind = 'list';
      }
      apply(batch, services, changed);
      // Combine all queued batches into one update.
      if (watch.hasQueued) continue;
      const former = policies;
      // Watches do not report policies, so a change of one arrives with the next progress batch.
      policies = await this.#failOpenPolicies(former, signal);
      if (!isDeepStrictEqual(former, policies)) for (const name of services.keys()) changed.add(name);
      const records = (name: string): readonly SourceRecord[] =>
        foundIn([...(services.get(name)?.values() ?? [])], failOpenIn(policies, name));
      yield {
        kind,
        acknowledge: () => void (watch.ackLimit = batch.to),
        services: new Map([...changed].map((name) => [name, records(name)])),
      };
      changed.clear();
      kind = 'events';
    }
  }

  async #failOpenPolicies(former: readonly TrafficPolicy[], signal: AbortSignal): Promise<readonly TrafficPolicy[]> {
    try {
      const { policies } = await this.#client.listPolicies({ consistency: 'stale', signal });
      return policies.filter(({ failOpen, namespace }) => failOpen && namespace === this.#namespace);
    } catch (error) {
      // Members before feature level 8 have no policies.
      if (error instanceof ClientError && error.code === 'UNIMPLEMENTED') return former;
      throw error;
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
function foundIn(instances: readonly Instance[], failOpen: FailOpen): readonly SourceRecord[] {
  const set = callableSet(
    instances.flatMap((each) => each.endpoints.slice(0, 1).map((main) => choosableOf(each, main))),
    failOpen,
  );
  const targets = routingAnswer(set).filter(({ priority }) => priority === priorities.called);
  // Registrations that share an address stay separate, since the other registry's callers filter by tag.
  const addresses = new Set(targets.map(({ instance }) => addressKeyOf(instance)));
  const called = new Set(set.instances.filter((each) => addresses.has(addressKeyOf(each))).map(({ id }) => id));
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
