import * as z from 'zod';
import { idHashOf } from '../../base/instances/choose-instances.ts';
import { clusterKey, syncKey } from '../../base/instances/copy-marks.ts';
import type { Copy, Original, RejectedCopy, Target, Unusable } from '../connector.ts';
import { mapConcurrently } from '../map-concurrently.ts';
import { queryConsul, checkAnonymous, consulCheck, consulService, copyNodePrefix } from './consul-responses.ts';
import { maybeList } from './fields.ts';
import { type Remote, StatusError } from './remote-http.ts';

type Service = Omit<z.output<typeof consulService>, 'Kind'>;

const nodeServices = z.object({ Services: maybeList(consulService) }).nullable();

/** Consul's limits. */
const metaBounds = { pairsMax: 64, keyUnitsMax: 128, valueBytesMax: 512 } as const;
const weightMax = 65_535;
/** Consul reads all services of a node on each change to it. Do not change this: it determines each copy's node. */
const nodesMax = 128;

/** Writes copies to separate nodes in Consul's catalog. On an agent's node, the agent would remove them. */
export class ConsulTarget implements Target {
  readonly #remote: Remote;
  readonly #nodePrefix: string;

  constructor(remote: Remote) {
    this.#remote = remote;
    this.#nodePrefix = `${copyNodePrefix}${remote.config.name}-`;
  }

  async read(signal: AbortSignal): Promise<readonly Copy[]> {
    const remote = this.#remote;
    const copies = await mapConcurrently(await this.#nodes(signal), async (node) => {
      const services = await queryConsul(remote, { path: `/v1/catalog/node-services/${node}`, signal }, nodeServices);
      const checks = await queryConsul(remote, { path: `/v1/health/node/${node}`, signal }, z.array(consulCheck));
      const statuses = new Map(checks.value.map((check) => [check.ServiceID, check.Status]));
      // A copy that has lost its check compares as different, and is rewritten.
      return (services.value?.Services ?? []).map((service) => copyOf(service, statuses.get(service.ID) ?? ''));
    });
    await checkAnonymous(remote, signal);
    return copies.flat();
  }

  copyOf(service: string, original: Original): Copy | Unusable {
    const { endpoints, metadata, region, status, tags = [], version, weight = 100, zone } = original;
    const [endpoint] = endpoints;
    // Services share the nodes, and ids of Rollcall are unique only within a service.
    const id = `${service}:${original.id}@rollcall`;
    if (endpoint === undefined) return { id, reason: 'it has no endpoint' };
    if (service === 'consul') return { id, reason: 'Consul keeps this name for its servers; use `rename`' };
    const { address, port, protocol } = endpoint;
    const secure = protocol === 'https' ? 'true' : undefined;
    const own = {
      [syncKey]: this.#remote.config.name,
      [clusterKey]: this.#remote.cluster,
      protocol,
      secure,
      version,
      zone,
      region,
    };
    const passing = Math.min(weightMax, Math.max(1, Math.round(weight / 100)));
    const fields = { ID: id, Service: service, Address: address, Port: port, Tags: [...tags] };
    return copyOf(
      { ...fields, Meta: metaOf(own, metadata ?? {}), Weights: { Passing: passing } },
      status === 'up' ? 'passing' : 'critical',
    );
  }

  async write(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    const results = await mapConcurrently(copies, async (copy) => {
      const { service, status } = JSON.parse(copy.content) as { readonly service: Service; readonly status: string };
      const output = 'A copy. `rollcall explain` says why the original can be called, or why not.';
      const registration = {
        Node: this.#nodeOf(copy),
        // Each copy has an address of its own.
        Address: '127.0.0.1',
        NodeMeta: { 'external-node': 'true', 'external-source': 'rollcall', [syncKey]: this.#remote.config.name },
        Service: { ...service, Weights: { ...service.Weights, Warning: 1 } },
        Check: { CheckID: `service:${copy.id}`, Name: 'Rollcall', ServiceID: copy.id, Status: status, Output: output },
      };
      try {
        await this.#change('register', registration, signal);
        return [];
      } catch (error) {
        // Consul rejects some content with 500.
        const isOfCopy =
          error instanceof StatusError &&
          ([400, 413].includes(error.status) ||
            (error.status === 403 && error.detail.includes("'service:write'")) ||
            /invalid service|service meta/i.test(error.detail));
        if (!isOfCopy) throw error;
        return [{ copy, reason: `Consul refuses it: ${error.detail}` }];
      }
    });
    return results.flat();
  }

  async remove(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    await mapConcurrently(copies, (copy) =>
      this.#change('deregister', { Node: this.#nodeOf(copy), ServiceID: copy.id }, signal),
    );
    return [];
  }

  async hasOthers(service: string, signal: AbortSignal): Promise<boolean> {
    const call = { path: `/v1/health/service/${encodeURIComponent(service)}`, query: { passing: 'true' }, signal };
    const { value } = await queryConsul(
      this.#remote,
      call,
      z.array(z.object({ Node: z.object({ Node: z.string() }) })),
    );
    return value.some(({ Node: node }) => !this.#isOwn(node.Node));
  }

  async clear(signal: AbortSignal): Promise<void> {
    await mapConcurrently(await this.#nodes(signal), (node) => this.#change('deregister', { Node: node }, signal));
  }

  async #nodes(signal: AbortSignal): Promise<readonly string[]> {
    const call = {
      path: '/v1/catalog/nodes',
      query: { 'node-meta': `${syncKey}:${this.#remote.config.name}` },
      signal,
    };
    const { value } = await queryConsul(this.#remote, call, z.array(z.object({ Node: z.string() })));
    return value.map(({ Node: node }) => node).filter((node) => this.#isOwn(node));
  }

  #nodeOf({ id }: Copy): string {
    return `${this.#nodePrefix}${(idHashOf(id) >>> 0) % nodesMax}`;
  }

  #isOwn(node: string): boolean {
    return node.startsWith(this.#nodePrefix) && /^\d+$/.test(node.slice(this.#nodePrefix.length));
  }

  async #change(verb: string, fields: object, signal: AbortSignal): Promise<void> {
    const { config, http } = this.#remote;
    const body = { Datacenter: config.scope, ...fields };
    await http.json({ method: 'PUT', path: `/v1/catalog/${verb}`, body, signal }, z.literal(true));
  }
}

function copyOf({ Address, ID, Meta, Port, Service, Tags, Weights }: Service, status: string): Copy {
  const sorted = Object.fromEntries(Object.entries(Meta).sort(([a], [b]) => (a < b ? -1 : 1)));
  const service = { ID, Service, Address, Port, Tags, Meta: sorted, Weights: { Passing: Weights?.Passing ?? 1 } };
  const cluster = Meta[clusterKey];
  const content = JSON.stringify({ service, status });
  return { service: Service, id: ID, isCallable: status !== 'critical', content, ...(cluster && { cluster }) };
}

/** Merges metadata up to Consul's limits. Earlier entries take precedence. */
function metaOf(...groups: readonly Readonly<Record<string, string | undefined>>[]): Record<string, string> {
  const meta = new Map<string, string>();
  for (const [given, value = ''] of groups.flatMap((group) => Object.entries(group))) {
    const key = given.replace(/[^\w-]/g, '-').slice(0, metaBounds.keyUnitsMax);
    const fits = meta.size < metaBounds.pairsMax && Buffer.byteLength(value) <= metaBounds.valueBytesMax;
    if (fits && value !== '' && !meta.has(key) && !key.startsWith('consul-')) meta.set(key, value);
  }
  return Object.fromEntries(meta);
}
