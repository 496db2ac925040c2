import * as z from 'zod';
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
import { mapConcurrently } from '../map-concurrently.ts';
import { type EurekaInstance, eurekaInstance, listEureka } from './eureka-api.ts';
import {
  endpointOf,
  hostOf,
  idPrefixOf,
  markedCopy,
  markedId,
  metadataOf,
  sorted,
  springCacheMs,
  springWeightOf,
  whileCallable,
} from './exported-copies.ts';
import { type Remote, StatusError, unlessStatus } from './remote-http.ts';

/** Eureka's default for heartbeats, for its response cache, and for its clients' polls. */
const intervalMs = 30_000;
/** The lease is long, so that the copies outlive a stopped sync. */
const leaseSeconds = 86_400;

const oneInstance = z.object({ instance: eurekaInstance });

/** Registers copies in Eureka, and sends their heartbeats. */
export class EurekaTarget implements Target {
  readonly drainDelayMs = 2 * intervalMs + springCacheMs;
  readonly renewal: Renewal;
  readonly #remote: Remote;
  /** The paths of copies that may exist, even if Eureka's cached list lacks them. */
  readonly #paths = new Set<string>();
  #heartbeatMs = 0;

  constructor(remote: Remote) {
    this.#remote = remote;
    this.renewal = { everyMs: 1_000, renew: (copies, signal) => this.#renew(copies, signal) };
  }

  async read(signal: AbortSignal): Promise<readonly Copy[]> {
    for (const [service, each] of await listEureka(this.#remote, '/apps', signal)) {
      if (!isUnusable(each) && this.#isOwn(each)) this.#paths.add(pathOf({ service, id: each.instanceId }));
    }
    const copies = await mapConcurrently([...this.#paths], async (path) => {
      const instance = await this.#get(path, signal);
      if (instance === undefined) this.#paths.delete(path);
      return instance === undefined ? [] : [copyOf(instance)];
    });
    return copies.flat();
  }

  copyOf(service: string, original: Original): Copy | Unusable {
    const id = markedId(this.#remote, original, service);
    const endpoint = endpointOf(original);
    if (endpoint === undefined) return { id, reason: 'it has no port' };
    if (!/^\w[\w.-]*$/.test(service)) return { id, reason: 'a service cannot have this name in Eureka; use `rename`' };
    // Eureka also serves XML, where one invalid name or character would corrupt the list of all services.
    const metadata = metadataOf(this.#remote, original, { weight: springWeightOf(original) }).filter(
      ([key, value]) => /^[a-z_][\w.-]*$/i.test(key) && !/[\p{Cc}\uFFFE\uFFFF]/u.test(value),
    );
    const isSecure = endpoint.protocol === 'https';
    const copy = copyOf({
      instanceId: id,
      vipAddress: service,
      hostName: hostOf(endpoint),
      ipAddr: endpoint.address,
      port: isSecure ? undefined : endpoint.port,
      securePort: isSecure ? endpoint.port : undefined,
      metadata: Object.fromEntries(metadata),
    });
    return whileCallable(original, copy);
  }

  write(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    const register = (copy: Copy): Promise<unknown> => {
      this.#paths.add(pathOf(copy));
      const path = `/apps/${copy.service.toUpperCase()}`;
      return this.#remote.http.text({ method: 'POST', path, body: { instance: registrationOf(copy) }, signal });
    };
    return changeEach(copies, register, reasonOf);
  }

  remove(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    return changeEach(copies, (copy) => this.#send('DELETE', copy, signal), reasonOf);
  }

  async hasOthers(service: string, signal: AbortSignal): Promise<boolean> {
    const found = await listEureka(this.#remote, `/vips/${encodeURIComponent(service)}`, signal).catch(
      unlessStatus(404),
    );
    return (found ?? []).some(([, each]) => !isUnusable(each) && each.status === 'UP' && !this.#isOwn(each));
  }

  /** Eureka's self-preservation counts heartbeats, so they keep their rate. In between, one read detects a restart. */
  async #renew(copies: readonly Copy[], signal: AbortSignal): Promise<readonly Copy[]> {
    const nowMs = this.#remote.clock.monotonicMs();
    const [first] = copies;
    if (first === undefined || (nowMs < this.#heartbeatMs && (await this.#get(pathOf(first), signal)))) return [];
    // If a heartbeat is rejected, the new registration reports why.
    const renewed = await mapConcurrently(copies, (copy) =>
      this.#send('PUT', copy, signal).catch(unlessStatus(400, 403)),
    );
    this.#heartbeatMs = nowMs + intervalMs;
    return copies.filter((_, i) => renewed[i] === undefined);
  }

  /** Not cached, unlike the lists. */
  async #get(path: string, signal: AbortSignal): Promise<EurekaInstance | undefined> {
    return (await this.#remote.http.json({ path, signal }, oneInstance).catch(unlessStatus(404)))?.value.instance;
  }

  /** Undefined: Eureka does not have the copy. */
  #send(method: 'PUT' | 'DELETE', copy: Copy, signal: AbortSignal): Promise<string | undefined> {
    return this.#remote.http.text({ method, path: pathOf(copy), signal }).catch(unlessStatus(404));
  }

  #isOwn({ instanceId }: EurekaInstance): boolean {
    return instanceId.startsWith(idPrefixOf(this.#remote));
  }
}

/** Omits the status, which an operator may override in Eureka. */
function copyOf(instance: Omit<EurekaInstance, 'status'>): Copy {
  const { hostName, instanceId, ipAddr, metadata, port, securePort, vipAddress } = instance;
  const content = { hostName, ipAddr, port, securePort, metadata: sorted(Object.entries(metadata)) };
  return markedCopy(vipAddress, instanceId, JSON.stringify(content));
}

function registrationOf({ content, id, service }: Copy): object {
  const { hostName, ipAddr, metadata, port, securePort } = JSON.parse(content) as EurekaInstance;
  return {
    instanceId: id,
    app: service.toUpperCase(),
    vipAddress: service,
    secureVipAddress: service,
    hostName,
    ipAddr,
    status: 'UP',
    port: { $: port ?? 80, '@enabled': String(port !== undefined) },
    securePort: { $: securePort ?? 443, '@enabled': String(securePort !== undefined) },
    homePageUrl: port === undefined ? `https://${hostName}:${securePort}/` : `http://${hostName}:${port}/`,
    dataCenterInfo: { '@class': 'com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo', name: 'MyOwn' },
    leaseInfo: { renewalIntervalInSecs: intervalMs / 1_000, durationInSecs: leaseSeconds },
    metadata,
  };
}

function pathOf({ id, service }: Pick<Copy, 'id' | 'service'>): string {
  return `/apps/${encodeURIComponent(service.toUpperCase())}/${encodeURIComponent(id)}`;
}

function reasonOf(error: unknown): string | undefined {
  const isOfCopy = error instanceof StatusError && [400, 403, 413].includes(error.status);
  return isOfCopy ? `Eureka rejects it with ${error.status}: ${error.detail}` : undefined;
}
