import { clusterKey, syncKey } from '../../domain/instances/copy-marks.ts';
import {
  changeEach,
  type Copy,
  isUnusable,
  type Original,
  type RejectedCopy,
  type Renewal,
  type Target,
  type Unusable,
} from '../connector.ts';
import { dubboEndpointOf, dubboParametersOf, noDubboEndpoint } from './dubbo-records.ts';
import {
  endpointOf,
  hostOf,
  type Metadata,
  metadataOf,
  sorted,
  springCacheMs,
  whileCallable,
} from './exported-copies.ts';
import { dubboServiceIn, type NacosAddress, NacosApi, type NacosHost, NacosRejection } from './nacos-api.ts';
import type { Remote } from './remote-http.ts';

/** Nacos' limit for all keys and values. */
const metadataUnitsMax = 1_024;
const clientPollMs = 10_000;
/** A day instead of 15 and 30 s, so that the copies outlive a stopped sync. */
const timeouts = { 'preserved.heart.beat.timeout': '86400000', 'preserved.ip.delete.timeout': '86400000' };

type Content = Pick<NacosHost, 'ip' | 'port' | 'weight' | 'metadata'>;

/**
 * Registers copies in Nacos, and sends their heartbeats. Nacos identifies an instance by its address, so each change
 * first checks that no original has it.
 */
export class NacosTarget implements Target {
  readonly drainDelayMs = clientPollMs + springCacheMs;
  readonly renewal: Renewal = { everyMs: 5_000, renew: (copies, signal) => this.#renew(copies, signal) };
  readonly #remote: Remote;
  readonly #api: NacosApi;
  /** Copies that wait for an original to release their address. */
  #blocked: Copy[] = [];
  /**
   * Copies that are assumed to exist while their service is unreadable, so that a drain does not count them as removed.
   */
  #renewed: readonly Copy[] = [];
  #onReleased: (() => void) | undefined;

  constructor(remote: Remote) {
    this.#remote = remote;
    this.#api = new NacosApi(remote);
  }

  async read(signal: AbortSignal): Promise<readonly Copy[]> {
    this.#blocked = [];
    return [...(await this.#api.list(() => true, signal))].flatMap(([service, hosts]) =>
      isUnusable(hosts)
        ? this.#renewed.filter((copy) => copy.service === service)
        : hosts.filter((host) => this.#isOwn(host)).map((host) => copyOf(service, host)),
    );
  }

  untilChanged(): Promise<void> {
    return new Promise((resolve) => {
      this.#onReleased = resolve;
    });
  }

  copyOf(service: string, original: Original): Copy | Unusable {
    const dubbo = dubboServiceIn(service);
    // kratos has a service for each protocol, such as `web.grpc`.
    const kind = /\.(grpc|http)s?$/.exec(service)?.[0].slice(1);
    const endpoint = dubbo ? dubboEndpointOf(original) : endpointOf(original, kind === undefined ? [] : [kind]);
    if (endpoint === undefined) return { id: original.id, reason: dubbo ? noDubboEndpoint : 'it has no port' };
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
    return whileCallable(original, copyOf(service, { ip: hostOf(endpoint), port, weight, metadata }));
  }

  write(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    return this.#changeEach(copies, signal, async (copy, present) => {
      if (present !== undefined && !this.#isOwn(present)) {
        this.#blocked.push(copy);
        throw new NacosRejection(`Nacos has another instance at ${copy.id}`);
      }
      const { metadata, weight } = JSON.parse(copy.content) as Content;
      const fields = { ...addressOf(copy), weight, metadata: JSON.stringify(metadata) };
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
    return (
      !isUnusable(hosts) && hosts.some((host) => host.healthy && host.enabled && host.weight > 0 && !this.#isOwn(host))
    );
  }

  /**
   * A heartbeat alone would keep an original alive, and r-nacos would recreate a forgotten copy without its marker
   * keys.
   */
  async #renew(copies: readonly Copy[], signal: AbortSignal): Promise<readonly Copy[]> {
    this.#renewed = copies;
    const blocked = new Set(this.#blocked);
    const forgotten: Copy[] = [];
    await this.#changeEach([...copies, ...blocked], signal, async (copy, present) => {
      if (blocked.has(copy)) {
        if (present === undefined) this.#onReleased?.();
      } else if (present === undefined || !this.#isOwn(present)) forgotten.push(copy);
      else if (present.ephemeral) {
        await this.#api.change('beat', copy.service, addressOf(copy), signal).catch((error: unknown) => {
          forgotten.push(copy);
          throw error;
        });
      }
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

  #isOwn({ metadata }: NacosHost): boolean {
    return metadata[syncKey] === this.#remote.config.name;
  }
}

function idOf({ ip, port }: Content): string {
  return `${ip}:${port}`;
}

function copyOf(service: string, host: Content): Copy {
  const { ip, metadata, port, weight } = host;
  const content = JSON.stringify({
    ip,
    port,
    weight: Number(weight.toFixed(2)),
    metadata: sorted(Object.entries(metadata)),
  });
  const cluster = metadata[clusterKey];
  return { service, id: idOf(host), isCallable: true, content, ...(cluster && { cluster }) };
}

function addressOf({ content }: Copy): NacosAddress {
  const { ip, port } = JSON.parse(content) as Content;
  return { ip, port, clusterName: 'DEFAULT' };
}

/** Drops the entries that do not fit, but never the marker keys or `own`. */
function withinLimit(entries: readonly (readonly [string, string])[], own: Metadata): Metadata {
  const rankOf = (key: string): number => (key === syncKey || key === clusterKey || Object.hasOwn(own, key) ? 0 : 1);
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
