import * as z from 'zod';
import { idHashOf } from '../../../domain/routing/choose-instances.ts';
import { clusterKey, syncKey } from '../../../domain/instances/copy-marks.ts';
import { consulWeightUnit } from '../../../domain/instances/registration-source.ts';
import { pause } from '../../../client/connection/backoff.ts';
import {
  changeEach,
  type Copy,
  type Original,
  type RejectedCopy,
  type Target,
  type Unusable,
  uncopyable,
} from '../../connector.ts';
import { mapConcurrently } from '../../map-concurrently.ts';
import {
  blocking,
  checkAnonymous,
  consulCheck,
  type ConsulResponse,
  consulService,
  copyNodePrefix,
  queryConsul,
  scopeQuery,
} from './consul-responses.ts';
import { maybeList } from '../fields.ts';
import { type Remote, StatusError } from '../remote-http.ts';

type Service = Omit<z.output<typeof consulService>, 'Kind'>;

const nodeServices = z.object({ Services: maybeList(consulService) }).nullable();

/** Consul's limits. */
const metaLimits = { pairsMax: 64, keyUnitsMax: 128, valueBytesMax: 512 } as const;
const weightMax = 65_535;
/** Consul reads all services of a node on each change to it. Do not change this: it determines each copy's node. */
const nodesMax = 128;
const restMs = 1_000;

/** Writes copies to separate nodes in Consul's catalog. On an agent's node, the agent would remove them. */
export class ConsulTarget implements Target {
  readonly hasPureCopyOf = true;
  readonly #remote: Remote;
  readonly #nodePrefix: string;
  /** Selects the nodes of this sync. */
  readonly #query: Readonly<Record<string, string>>;
  #nodesRead: ConsulResponse<readonly string[]> = { index: 0, value: [] };

  constructor(remote: Remote) {
    this.#remote = remote;
    this.#nodePrefix = `${copyNodePrefix}${remote.config.name}-`;
    this.#query = { 'node-meta': `${syncKey}:${remote.config.name}` };
  }

  async read(signal: AbortSignal): Promise<readonly Copy[]> {
    const remote = this.#remote;
    this.#nodesRead = await this.#nodes(signal);
    const call = { path: '/v1/health/state/any', query: this.#query, signal };
    const checks = await queryConsul(remote, call, maybeList(consulCheck));
    const statuses = new Map(checks.value.map((check) => [check.ServiceID, check.Status]));
    const copies = await mapConcurrently(this.#nodesRead.value, async (node) => {
      const services = await queryConsul(remote, { path: `/v1/catalog/node-services/${node}`, signal }, nodeServices);
      // A copy that has lost its check compares as different, and is rewritten.
      return (services.value?.Services ?? []).map((service) => copyOf(service, statuses.get(service.ID) ?? ''));
    });
    await checkAnonymous(remote, signal);
    return copies.flat();
  }

  /** Detects the loss of a node, as after a restore. */
  async untilChanged(signal: AbortSignal): Promise<void> {
    for (let before = this.#nodesRead; ; await pause(this.#remote.clock, restMs, signal)) {
      const now = await this.#nodes(signal, before.index);
      if (now.index < before.index || before.value.some((node) => !now.value.includes(node))) return;
      before = now;
    }
  }

  copyOf(service: string, original: Original): Copy | Unusable {
    const { consul, endpoints, metadata = {}, region, tags = [], version, weight = 100, zone } = original;
    const [endpoint, ...others] = endpoints;
    // Services share the nodes, and ids of Rollcall are unique only within a service.
    const id = `${service}:${original.id}@rollcall`;
    if (endpoint === undefined) return uncopyable(id, 'it has no endpoint');
    if (service === 'consul') return { id, reason: 'Consul keeps this name for its servers; use `rename`' };
    const { address, port, protocol } = endpoint;
    const marks = { [syncKey]: this.#remote.config.name, [clusterKey]: this.#remote.cluster };
    const fields = { protocol, secure: protocol === 'https' ? 'true' : '', version, zone, region };
    const derived = Object.fromEntries(Object.entries(fields).filter(([, value]) => value));
    const named = Object.fromEntries(others.map((each) => [each.name, { Address: each.address, Port: each.port }]));
    const inRange = (value: number, min: number): number => Math.min(weightMax, Math.max(min, Math.round(value)));
    return copyOf(
      {
        ID: id,
        Service: consul?.name?.toLowerCase() === service ? consul.name : service,
        Address: consul?.address ?? address,
        Port: port,
        Tags: consul?.tags ?? [...tags],
        TaggedAddresses: consul?.tagged ?? named,
        Meta: consul ? metaOf(marks, metadata, consul.meta ?? {}, derived) : metaOf(marks, derived, metadata),
        Weights: { Passing: inRange(weight / consulWeightUnit, 1), Warning: inRange(consul?.warningWeight ?? 1, 0) },
      },
      statusOf(original),
    );
  }

  write(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    const register = (copy: Copy): Promise<void> => {
      const { service, status } = JSON.parse(copy.content) as { readonly service: Service; readonly status: string };
      const output = 'A copy. `rollcall explain` says why the original can be called, or why not.';
      const registration = {
        Node: this.#nodeOf(copy),
        // Each copy has an address of its own.
        Address: '127.0.0.1',
        NodeMeta: { 'external-node': 'true', 'external-source': 'rollcall', [syncKey]: this.#remote.config.name },
        Service: service,
        Check: { CheckID: `service:${copy.id}`, Name: 'Rollcall', ServiceID: copy.id, Status: status, Output: output },
      };
      return this.#change('register', registration, signal);
    };
    return changeEach(copies, register, reasonOf);
  }

  remove(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    const deregister = (copy: Copy): Promise<void> =>
      this.#change('deregister', { Node: this.#nodeOf(copy), ServiceID: copy.id }, signal);
    return changeEach(copies, deregister, reasonOf);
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
    const { value: nodes } = await this.#nodes(signal);
    await mapConcurrently(nodes, (node) => this.#change('deregister', { Node: node }, signal));
  }

  /** @param after Waits for a change after this index. */
  async #nodes(signal: AbortSignal, after?: number): Promise<ConsulResponse<readonly string[]>> {
    const call = { path: '/v1/catalog/nodes', query: this.#query, signal };
    const shape = z.array(z.object({ Node: z.string() }));
    const { index, value } = await queryConsul(this.#remote, after === undefined ? call : blocking(call, after), shape);
    return { index, value: value.map(({ Node: node }) => node).filter((node) => this.#isOwn(node)) };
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
    await http.json(
      { method: 'PUT', path: `/v1/catalog/${verb}`, query: scopeQuery(config), body, signal },
      z.literal(true),
    );
  }
}

function reasonOf(error: unknown): string | undefined {
  if (!(error instanceof StatusError)) return undefined;
  // Older servers do not name the missing permission. Consul rejects some content with 500.
  const isOfCopy =
    [400, 413].includes(error.status) ||
    (error.status === 403 && !/ACL not found|'node:write'/.test(error.detail)) ||
    /invalid service|service meta/i.test(error.detail);
  return isOfCopy ? `Consul rejects it: ${error.detail}` : undefined;
}

function statusOf({ consul, status }: Original): string {
  if (status !== 'up') return 'critical';
  return consul?.warning || consul?.checks.some((check) => check.status === 'warning') ? 'warning' : 'passing';
}

/** Normalises a service, so that the written and the returned form compare as equal. */
function copyOf({ Address, ID, Meta, Port, Service, TaggedAddresses, Tags, Weights }: Service, status: string): Copy {
  const sorted = (map: object): object => Object.fromEntries(Object.entries(map).sort(([a], [b]) => (a < b ? -1 : 1)));
  const maps = { Meta: sorted(Meta), TaggedAddresses: sorted(TaggedAddresses ?? {}) };
  const content = JSON.stringify({ service: { ID, Service, Address, Port, Tags, Weights, ...maps }, status });
  const cluster = Meta[clusterKey];
  // The id has the name that the sync uses, which may differ in case.
  const service = ID.startsWith(`${Service.toLowerCase()}:`) ? Service.toLowerCase() : Service;
  return { service, id: ID, isCallable: status !== 'critical', content, ...(cluster && { cluster }) };
}

/** Merges metadata up to Consul's limits. Earlier entries take precedence. */
function metaOf(...groups: readonly Readonly<Record<string, string | undefined>>[]): Record<string, string> {
  const meta = new Map<string, string>();
  for (const [given, value = ''] of groups.flatMap((group) => Object.entries(group))) {
    const key = given.replace(/[^\w-]/g, '-').slice(0, metaLimits.keyUnitsMax);
    const fits = meta.size < metaLimits.pairsMax && Buffer.byteLength(value) <= metaLimits.valueBytesMax;
    if (fits && !meta.has(key) && !key.startsWith('consul-')) meta.set(key, value);
  }
  return Object.fromEntries(meta);
}
