import { isDeepStrictEqual } from 'node:util';
import { nodeService } from '../../../domain/instances/placed-id.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { callableSet, type FailOpen } from '../../../domain/routing/callable-set.ts';
import { originOf } from '../../../domain/instances/copy-marks.ts';
import { priorities, routingAnswer } from '../../../domain/routing/routing.ts';
import { addressKeyOf } from '../../../domain/routing/shared-addresses.ts';
import { ClientError } from '../../../client/client-error.ts';
import { failOpenIn } from '../../../client/traffic/fail-open.ts';
import { byMainEndpoint } from '../../../client/resolve/main-endpoints.ts';
import type { RollcallClient } from '../../../client/client.ts';
import type { Instance, TrafficPolicy, WatchBatch } from '../../../client/types.ts';
import {
  type Original,
  type SourceRecord,
  type SourceUpdate,
  type Source,
  SyncError,
  uncopyable,
} from '../../connector.ts';
import type { Confirmed } from '../../../domain/sync-status.ts';
import { ServiceNames } from '../../names.ts';
import { consulDetails } from '../consul/consul-details.ts';
import { jsonIn, type Remote } from '../remote-http.ts';
import { Acknowledgements } from './rollcall-acknowledgements.ts';
import { MissingInstances } from './rollcall-missing.ts';

const patternsMax = 1_000;

/** Fits into the status. It may lack exported services, but must have no others: their changes are never confirmed. */
function selectionOf({ except, export: exported }: Remote['config']): Omit<Confirmed, 'revision'> {
  // A longer pattern can match only a name of the other registry.
  const fits = (pattern: string): boolean => Buffer.byteLength(pattern) <= apiLimits.serviceBytesMax + 1;
  return except.length > patternsMax
    ? { services: [], except: [] }
    : { services: exported.slice(0, patternsMax).filter(fits), except: [...except.filter(fits), nodeService] };
}

/** Rollcall: the instances of one namespace. */
export class RollcallSource implements Source {
  /** A drain does not wait for a closed watch. */
  readonly staysOpen = true;
  /** Until its first list is acknowledged, that of the previous process. */
  confirmed: Confirmed | undefined;
  readonly #client: RollcallClient;
  readonly #remote: Remote;

  constructor(client: RollcallClient, remote: Remote) {
    this.#client = client;
    this.#remote = remote;
  }

  async *follow(signal: AbortSignal): AsyncGenerator<SourceUpdate> {
    const { clock, cluster, config } = this.#remote;
    const names = new ServiceNames(config, 'export');
    const missing = new MissingInstances(this.#client, clock, config.namespace);
    const options = { namespace: config.namespace, progressIntervalMs: 5_000, firstBatchTimeoutMs: 60_000, signal };
    const watch = this.#client.watch(options);
    const acknowledgements = new Acknowledgements(this.#client, config.namespace, watch);
    const services = new Map<string, Map<string, Instance>>();
    const changed = new Set<string>();
    let kind: SourceUpdate['kind'] = 'events';
    let latest: Confirmed | undefined;
    let former: readonly TrafficPolicy[] | undefined;
    let restoredAt: number | undefined;
    for await (const batch of watch) {
      if (batch.header.clusterId !== cluster) throw new SyncError('another cluster answers at these addresses');
      if (batch.kind === 'snapshot' || batch.kind === 'reset') {
        for (const name of [...services.keys(), ...missing.services]) changed.add(name);
        services.clear();
        kind = 'list';
        restoredAt ??= await this.#restoredAt(batch.to, signal);
      }
      apply(batch, services, changed);
      // Combine all queued batches into one update.
      if (watch.hasQueued) continue;
      // Watches do not report policies, so a change of one arrives with the next progress batch.
      const policies = await this.#failOpenPolicies(former, signal);
      if (!isDeepStrictEqual(former, policies)) {
        const named = policies.flatMap(({ service }) => (service === '*' ? [] : service));
        for (const name of [...services.keys(), ...named]) changed.add(name);
      }
      former = policies;
      const full = [...changed].filter((name) => names.wants(name) && failOpenIn(policies, name).mode === 'full');
      for (const name of await missing.refresh(full, batch.to, signal)) changed.add(name);
      const records = (name: string): readonly SourceRecord[] => {
        const instances = services.get(name) ?? new Map<string, Instance>();
        const routed = missing.called(name);
        // Where a registry has one record for an address, the newest registration describes it.
        const newestFirst = [...instances.values()].sort((a, b) => b.incarnation - a.incarnation);
        const called = calledIds(newestFirst, failOpenIn(policies, name), routed, restoredAt);
        return [
          ...newestFirst.map((each) => recordOf(each, called.has(each.id), config.kind === 'consul')),
          ...routed.filter(({ id }) => !instances.has(id)),
        ];
      };
      const exported = [...changed].filter((name) => names.wants(name));
      const acknowledge = acknowledgements.expect(exported, batch.to);
      if (exported.length > 0 || kind === 'list') latest = { revision: batch.to, ...selectionOf(config) };
      const confirmed = latest;
      yield {
        kind,
        acknowledge: () => {
          acknowledge();
          this.confirmed = confirmed;
        },
        services: new Map([...changed].map((name) => [name, records(name)])),
      };
      if (exported.length < changed.size) await acknowledgements.skipTo(batch.to, signal);
      changed.clear();
      kind = 'events';
    }
  }

  async #restoredAt(watched: number, signal: AbortSignal): Promise<number | undefined> {
    const { clusterId, memberId, restoredRevision, revision } = await this.#client.status({ signal });
    // A member reports its status even while it joins.
    if (clusterId === this.#remote.cluster && (revision > 0 || watched === 0)) return restoredRevision;
    throw new SyncError(`member ${memberId} does not have the data of this cluster yet`);
  }

  async #failOpenPolicies(
    former: readonly TrafficPolicy[] | undefined,
    signal: AbortSignal,
  ): Promise<readonly TrafficPolicy[]> {
    try {
      const { policies } = await this.#client.listPolicies({ consistency: 'stale', signal });
      return policies.filter(({ failOpen, namespace }) => failOpen && namespace === this.#remote.config.namespace);
    } catch (error) {
      // Members before feature level 8 have no policies.
      if (error instanceof ClientError && error.code === 'UNIMPLEMENTED') return [];
      if (error instanceof ClientError && error.retryable && former !== undefined) return former;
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

/**
 * The registered instances that Rollcall's own callers would use, including in degraded mode.
 *
 * @param routed The members' answer while missing instances count. These take precedence over failing ones.
 */
function calledIds(
  instances: readonly Instance[],
  failOpen: FailOpen,
  routed: readonly Original[],
  restoredAt: number | undefined,
): ReadonlySet<string> {
  if (routed.length > 0) return new Set(routed.map(({ id }) => id));
  const set = callableSet(byMainEndpoint(instances, restoredAt), failOpen);
  const targets = routingAnswer(set).filter(({ priority }) => priority === priorities.called);
  // Registrations that share an address stay separate, since the other registry's callers filter by tag.
  const addresses = new Set(targets.map(({ instance }) => addressKeyOf(instance)));
  return new Set(set.instances.filter((each) => addresses.has(addressKeyOf(each))).map(({ id }) => id));
}

/** @param isForConsul Only Consul has services without a port. */
function recordOf(instance: Instance, isCalled: boolean, isForConsul: boolean): SourceRecord {
  const { id, metadata, region, tags, version, weight, zone } = instance;
  const endpoints = instance.endpoints.filter(({ port }) => port !== 0 || isForConsul);
  const isCopy = originOf(metadata) !== undefined;
  if (endpoints.length === 0 && !isCopy) return uncopyable(id, 'it has no port');
  const consul =
    isForConsul && !isCopy && instance.consul ? consulDetails.safeParse(jsonIn(instance.consul)).data : undefined;
  return { id, endpoints, metadata, region, tags, version, weight, zone, consul, status: isCalled ? 'up' : 'down' };
}
