import { groupBy } from '../../../base/group-by.ts';
import { clusterKey, syncKey } from '../../../domain/instances/copy-marks.ts';
import {
  changeEach,
  type Copy,
  isUnusable,
  type Original,
  type RejectedCopy,
  type Renewal,
  type Target,
  type Unusable,
  uncopyable,
} from '../../connector.ts';
import { mapConcurrently } from '../../map-concurrently.ts';
import { dubboEndpointOf, dubboParametersOf, dubboTagKey, noDubboEndpoint } from '../zookeeper/dubbo-records.ts';
import {
  endpointOf,
  hostOf,
  type Metadata,
  metadataOf,
  sorted,
  springCacheMs,
  whileCallable,
} from '../exported-copies.ts';
import {
  defaultCluster,
  dubboServiceIn,
  type NacosAddress,
  NacosApi,
  type NacosHost,
  NacosRejection,
  type NacosServices,
} from './nacos-api.ts';
import { type Remote, StatusError, unlessStatus } from '../remote-http.ts';
import { Spellings } from '../spellings.ts';

/** Nacos' limit for all keys and values. */
const metadataUnitsMax = 1_024;
const clientPollMs = 10_000;
/** Instead of 15 and 30 s. The server's `nacos.naming.client.expired.time`, three minutes by default, still applies. */
const timeouts = { 'preserved.heart.beat.timeout': '86400000', 'preserved.ip.delete.timeout': '86400000' };

type Content = NacosAddress & Pick<NacosHost, 'weight' | 'metadata'>;

/**
 * Registers copies in Nacos, and sends their heartbeats. Nacos identifies an instance by its address, so each change
 * first checks that no original has it.
 */
export class NacosTarget implements Target {
  readonly drainDelayMs = clientPollMs + springCacheMs;
  readonly renewal: Renewal = { everyMs: 5_000, renew: (copies, signal) => this.#renew(copies, signal) };
  readonly #remote: Remote;
  readonly #spellings: Spellings;
  readonly #api: NacosApi;
  /** Copies that wait for an original to release their address. */
  #blocked: Copy[] = [];
  /**
   * Copies that are assumed to exist while their service is unreadable, so that a drain does not count them as removed.
   */
  #renewed: readonly Copy[] = [];
  #clusterWarnings: readonly string[] = [];
  #onReleased: (() => void) | undefined;

  constructor(remote: Remote) {
    this.#remote = remote;
    this.#spellings = new Spellings(remote);
    this.#api = new NacosApi(remote);
  }

  get warnings(): readonly string[] {
    return [...this.#spellings.warnings, ...this.#clusterWarnings];
  }

  async read(signal: AbortSignal): Promise<readonly Copy[]> {
    const services = await this.#api.list(() => true, signal);
    this.#blocked = [];
    this.#spellings.listed(services.keys(), (service) => dubboServiceIn(service)?.path);
    this.#clusterWarnings = this.#unmappedClusters(services).map(
      (name) =>
        `callers that prefer the cluster ${name} skip the copies while it has instances; give it a zone in \`clusters\``,
    );
    const renewed = groupBy(this.#renewed, ({ service }) => service);
    return [...services].flatMap(([service, hosts]) =>
      isUnusable(hosts)
        ? (renewed.get(service) ?? [])
        : hosts.filter((host) => this.#isOwn(host)).map((host) => copyOf(service, host)),
    );
  }

  untilChanged(): Promise<void> {
    return new Promise((resolve) => {
      this.#onReleased = resolve;
    });
  }

  copyOf(service: string, original: Original): Copy | Unusable {
    this.#spellings.exported(service);
    const dubbo = dubboServiceIn(service);
    // kratos has a service for each protocol, such as `web.grpc`.
    const kind = /\.(grpc|http)s?$/.exec(service)?.[0].slice(1);
    const endpoint = dubbo ? dubboEndpointOf(original) : endpointOf(original, kind === undefined ? [] : [kind]);
    if (endpoint === undefined) return uncopyable(original.id, dubbo ? noDubboEndpoint : 'it has no port');
    const { port, protocol } = endpoint;
    const own = {
      ...timeouts,
      protocol,
      secure: protocol === 'https' ? 'true' : '',
      ...(kind && { kind }),
      ...(dubbo && { ...dubboParametersOf(dubbo.path, original), ...dubbo }),
    };
    const metadata = withinLimit(metadataOf(this.#remote, original, own), own);
    // The default weight is 1, except in kratos.
    const weight = Math.min(10_000, Math.max(1, original.weight ?? 100) / (kind === undefined ? 100 : 1));
    const clusters = Object.entries(this.#remote.config.clusters);
    const clusterName = clusters.find(([, zone]) => zone === original.zone)?.[0] ?? defaultCluster;
    return whileCallable(original, copyOf(service, { ip: hostOf(endpoint), port, clusterName, weight, metadata }));
  }

  write(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    return this.#changeEach(copies, signal, async (copy, present) => {
      if (present !== undefined && !this.#isOwn(present)) {
        this.#blocked.push(copy);
        throw new NacosRejection(`Nacos has another instance at ${copy.id}`);
      }
      const { metadata, weight } = JSON.parse(copy.content) as Content;
      // r-nacos ignores a change to exactly 1.
      const isReset = weight === 1 && present !== undefined && present.weight !== 1;
      const fields = { ...addressOf(copy), weight: isReset ? 1.001 : weight, metadata: JSON.stringify(metadata) };
      try {
        await this.#api.change('register', copy.service, { ...fields, ephemeral: 'true' }, signal);
      } catch (error) {
        // The instances of a service are all ephemeral, or all persistent.
        if (!reasonOf(error)?.includes('persistent service')) throw error;
        await this.#api.change('register', copy.service, { ...fields, ephemeral: 'false' }, signal);
      }
    });
  }

  remove(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    return this.#changeEach(copies, signal, async (copy, present) => {
      if (present !== undefined && !this.#isOwn(present)) return;
      const ephemeral = String(present?.ephemeral ?? true);
      await this.#api.change('deregister', copy.service, { ...addressOf(copy), ephemeral }, signal);
    });
  }

  async hasOthers(service: string, signal: AbortSignal): Promise<boolean> {
    const hosts = (await this.#api.list(new Set([service]), signal)).get(service) ?? [];
    const isCalled = ({ enabled, healthy, metadata, weight }: NacosHost): boolean =>
      healthy && enabled && weight > 0 && !metadata[dubboTagKey];
    return !isUnusable(hosts) && hosts.some((host) => isCalled(host) && !this.#isOwn(host));
  }

  /**
   * A heartbeat alone would keep an original alive, and r-nacos would recreate a forgotten copy without its marker
   * keys.
   */
  async #renew(copies: readonly Copy[], signal: AbortSignal): Promise<readonly Copy[]> {
    this.#renewed = copies;
    const blocked = new Set(this.#blocked);
    const forgotten: Copy[] = [];
    const beat = (copy: Copy): Promise<void> => this.#api.change('beat', copy.service, addressOf(copy), signal);
    const renew = async (copy: Copy, present: NacosHost | undefined): Promise<void> => {
      if (blocked.has(copy)) {
        if (present === undefined) this.#onReleased?.();
      } else if (present === undefined || !this.#isOwn(present)) forgotten.push(copy);
      else if (present.ephemeral) {
        await beat(copy).catch((error: unknown) => {
          forgotten.push(copy);
          throw error;
        });
      }
    };
    await this.#changeEach([...copies, ...blocked], signal, renew).catch(async (error: unknown) => {
      // Version 3 lists in its admin API, which can fail alone. Its heartbeats never create an instance.
      if (this.#api.version === 'v3') await changeEach(copies, beat, reasonOf);
      // Version 1 lists each service alone, so the others can still be renewed.
      else if (error instanceof StatusError && error.status === 500) {
        const groups = [...groupBy(copies, ({ service }) => service).values()];
        await mapConcurrently(groups, (group) => this.#changeEach(group, signal, renew).catch(unlessStatus(500)));
      }
      throw error;
    });
    return forgotten;
  }

  /** @param change Gets the instance that has the copy's address now. */
  async #changeEach(
    copies: readonly Copy[],
    signal: AbortSignal,
    change: (copy: Copy, present: NacosHost | undefined) => Promise<void>,
  ): Promise<readonly RejectedCopy[]> {
    if (copies.length === 0) return [];
    const services = await this.#api.list(new Set(copies.map(({ service }) => service)), signal);
    const listed = new Map<string, NacosHost>();
    for (const [service, hosts] of services) {
      for (const host of isUnusable(hosts) ? [] : hosts) {
        // An original that has registered over gRPC can exist beside the copy.
        const key = `${service} ${idOf(host)}`;
        if (!listed.has(key) || this.#isOwn(host)) listed.set(key, host);
      }
    }
    const changeOne = async (copy: Copy): Promise<void> => {
      const { id, service } = copy;
      const hosts = services.get(service) ?? [];
      if (isUnusable(hosts)) throw new NacosRejection(hosts.reason);
      await change(copy, listed.get(`${service} ${id}`) ?? (await this.#api.hidden(service, addressOf(copy), signal)));
    };
    return changeEach(copies, changeOne, reasonOf);
  }

  /** The clusters of exported services that no copy can be in. */
  #unmappedClusters(services: NacosServices): readonly string[] {
    const others = [...services.values()].flatMap((hosts) =>
      !isUnusable(hosts) && hosts.some((host) => this.#isOwn(host)) ? hosts.filter((host) => !this.#isOwn(host)) : [],
    );
    const names = new Set(others.map(({ clusterName }) => clusterName));
    return [...names].filter((name) => name !== defaultCluster && !Object.hasOwn(this.#remote.config.clusters, name));
  }

  #isOwn({ metadata }: NacosHost): boolean {
    return metadata[syncKey] === this.#remote.config.name;
  }
}

/** Without the cluster: a registration replaces that of the same address in another cluster. */
function idOf({ ip, port }: Content): string {
  return `${ip}:${port}`;
}

function copyOf(service: string, host: Content): Copy {
  const { clusterName, ip, metadata, port, weight } = host;
  const content = JSON.stringify({
    ip,
    port,
    clusterName,
    weight: Number(weight.toFixed(2)),
    metadata: sorted(Object.entries(metadata)),
  });
  const cluster = metadata[clusterKey];
  return { service, id: idOf(host), isCallable: true, content, ...(cluster && { cluster }) };
}

function addressOf({ content }: Copy): NacosAddress {
  const { clusterName, ip, port } = JSON.parse(content) as Content;
  return { ip, port, clusterName };
}

/** Drops the entries that do not fit, but never the marker keys, Dubbo's tag or `own`. */
function withinLimit(entries: readonly (readonly [string, string])[], own: Metadata): Metadata {
  const rankOf = (key: string): number =>
    [syncKey, clusterKey, dubboTagKey].includes(key) || Object.hasOwn(own, key) ? 0 : 1;
  let capacity = metadataUnitsMax;
  const fitting = entries
    .toSorted(([a], [b]) => rankOf(a) - rankOf(b))
    .filter(([key, value]) => {
      const fits = rankOf(key) === 0 || key.length + value.length <= capacity;
      if (fits) capacity -= key.length + value.length;
      return fits;
    });
  return Object.fromEntries(fitting);
}

function reasonOf(error: unknown): string | undefined {
  return error instanceof NacosRejection ? error.message : undefined;
}
