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
  uncopyable,
} from '../../connector.ts';
import { mapConcurrently } from '../../map-concurrently.ts';
import { type EurekaInstance, eurekaInstance, listEureka } from './eureka-api.ts';
import { EurekaPeers } from './eureka-peers.ts';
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
} from '../exported-copies.ts';
import { type Remote, type RemoteHttp, StatusError, unlessStatus } from '../remote-http.ts';

/** Eureka's default for heartbeats, for its response cache, and for its clients' polls. */
const intervalMs = 30_000;
/** The lease is long, so that the copies outlive a stopped sync. */
const leaseSeconds = 86_400;

/** A peer holds a heartbeat for up to 500 ms before it replicates it. */
const replicationMs = 2_000;

const oneInstance = z.object({ instance: eurekaInstance });

/** The content of a copy on which the peers disagree. The mirror then writes it again, or removes it. */
const diverged = '';

/**
 * Registers copies in Eureka, and sends their heartbeats. It reads and changes every peer itself: Eureka gives up
 * replicating after 30 s and relies on expiry, which the long lease defeats.
 */
export class EurekaTarget implements Target {
  readonly drainDelayMs = 2 * intervalMs + springCacheMs;
  readonly renewal: Renewal;
  readonly #remote: Remote;
  /** The paths of copies that may exist, even if Eureka's cached list lacks them. */
  readonly #paths = new Set<string>();
  /** By path: removed copies that a peer may still have. */
  readonly #unconfirmed = new Map<string, Copy>();
  readonly #peers: EurekaPeers;
  #heartbeatMs = 0;
  #hasReadAll = false;
  #lastHeartbeatMs = -Infinity;
  /** A heartbeat that was in flight during a removal can bring the copy back, so a read follows at this time. */
  #recheckMs: number | undefined;
  /** By URL: why a peer has rejected a copy that another has accepted. */
  readonly #rejecting = new Map<string, string>();
  /** The peers may differ from what the last read has found. */
  #hasChanged = false;
  #onChanged: (() => void) | undefined;

  constructor(remote: Remote) {
    this.#remote = remote;
    this.#peers = new EurekaPeers(remote, () => this.#changed());
    this.renewal = { everyMs: 1_000, renew: (copies, signal) => this.#renew(copies, signal) };
  }

  get warnings(): readonly string[] {
    return [...this.#peers.warnings, ...Array.from(this.#rejecting, ([url, why]) => `${url} gets no copies: ${why}`)];
  }

  /** An earlier process may have removed copies that the unreachable peer still has. */
  get mayHideCopies(): boolean {
    return !this.#hasReadAll || this.#recheckMs !== undefined;
  }

  async read(signal: AbortSignal): Promise<readonly Copy[]> {
    this.#hasChanged = false;
    if (this.#isRecheckDue) this.#recheckMs = undefined;
    const skipped = this.#peers.unreachable;
    const [rejection, ...others] = await this.#peers.onEach((http) => this.#findPaths(http, signal));
    if (rejection !== undefined && !others.includes(undefined)) throw rejection;
    const paths = [...this.#paths];
    const byPeer = await this.#peers.onEach((http) => mapConcurrently(paths, (path) => copyAt(http, path, signal)));
    this.#hasReadAll ||= (skipped ?? this.#peers.unreachable) === undefined;
    return paths.flatMap((path, i) => {
      const found = byPeer.map((copies) => copies[i]);
      const copy = found.find((each) => each !== undefined) ?? this.#unconfirmed.get(path);
      if (copy === undefined) {
        if (this.#recheckMs === undefined) this.#paths.delete(path);
        return [];
      }
      const isAgreed = !this.#unconfirmed.has(path) && found.every((each) => each?.content === copy.content);
      return isAgreed ? copy : { ...copy, content: diverged };
    });
  }

  untilChanged(): Promise<void> {
    return new Promise((resolve) => {
      this.#onChanged = resolve;
      if (this.#hasChanged) resolve();
    });
  }

  copyOf(service: string, original: Original): Copy | Unusable {
    const id = markedId(this.#remote, original, service);
    const endpoint = endpointOf(original);
    if (endpoint === undefined) return uncopyable(id, 'it has no port');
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

  /** A copy exists if any peer accepts it. */
  async write(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    const accepted = new Set<Copy>();
    const register = async (http: RemoteHttp, copy: Copy): Promise<void> => {
      this.#paths.add(pathOf(copy));
      const path = `/apps/${copy.service.toUpperCase()}`;
      await http.text({ method: 'POST', path, body: { instance: registrationOf(copy) }, signal });
      this.#unconfirmed.delete(pathOf(copy));
      accepted.add(copy);
    };
    const byPeer = await this.#peers.onEach(async (http) => ({
      url: http.url,
      rejected: await changeEach(copies, (copy) => register(http, copy), reasonOf),
    }));
    for (const { rejected, url } of byPeer) {
      const own = rejected.find(({ copy }) => accepted.has(copy));
      if (own !== undefined) this.#rejecting.set(url, own.reason);
      else if (rejected.length < copies.length) this.#rejecting.delete(url);
    }
    return byPeer[0]?.rejected.filter(({ copy }) => !accepted.has(copy)) ?? [];
  }

  /** A copy is gone once no peer can have it. */
  async remove(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    for (const copy of copies) this.#unconfirmed.set(pathOf(copy), copy);
    const replicatedMs = this.#lastHeartbeatMs + replicationMs;
    if (this.#remote.clock.monotonicMs() < replicatedMs) this.#recheckMs = replicatedMs;
    // A skipped peer may return during the removal.
    const skipped = this.#peers.unreachable;
    const byPeer = await this.#peers.onEach((http) =>
      changeEach(copies, (copy) => send(http, 'DELETE', copy, signal), reasonOf),
    );
    const reasons = new Map(byPeer.flat().map(({ copy, reason }) => [copy, reason]));
    const url = skipped ?? this.#peers.unreachable;
    const ofPeer = url && `${url} may still list it; repair that server, or remove it from \`url\``;
    return copies.flatMap((copy) => {
      const reason = reasons.get(copy) ?? ofPeer;
      if (reason === undefined) this.#unconfirmed.delete(pathOf(copy));
      // The mirror must learn that some peers lack the copy, in case its instance becomes callable again.
      else if (copy.content !== diverged) this.#changed();
      return reason === undefined ? [] : { copy, reason };
    });
  }

  async hasOthers(service: string, signal: AbortSignal): Promise<boolean> {
    const path = `/vips/${encodeURIComponent(service)}`;
    const found = await this.#peers.onFirst((http) => listEureka(http, path, signal).catch(unlessStatus(403, 404)));
    return (found ?? []).some(([, each]) => !isUnusable(each) && each.status === 'UP' && !this.#isOwn(each));
  }

  close(): void {
    this.#peers.close();
  }

  /** Resolves to the rejection of a peer that hides its lists after an empty start, but accepts other requests. */
  async #findPaths(http: RemoteHttp, signal: AbortSignal): Promise<StatusError | undefined> {
    try {
      for (const [service, each] of await listEureka(http, '/apps', signal)) {
        if (!isUnusable(each) && this.#isOwn(each)) this.#paths.add(pathOf({ service, id: each.instanceId }));
      }
      return undefined;
    } catch (error) {
      if (error instanceof StatusError && error.status === 403) return error;
      throw error;
    }
  }

  /**
   * Eureka's self-preservation counts heartbeats, so they keep their rate and go to one peer. In between, one read
   * detects a restart.
   */
  #renew(present: readonly Copy[], signal: AbortSignal): Promise<readonly Copy[]> {
    this.#peers.probe((http) => this.#findPaths(http, signal));
    if (this.#isRecheckDue) this.#changed();
    // A replicated heartbeat would bring a removed copy back to the other peers.
    const copies = present.filter((copy) => copy.content !== diverged && !this.#unconfirmed.has(pathOf(copy)));
    const nowMs = this.#remote.clock.monotonicMs();
    const [first] = copies;
    if (first === undefined) return Promise.resolve([]);
    return this.#peers.onFirst(async (http) => {
      if (nowMs < this.#heartbeatMs && (await copyAt(http, pathOf(first), signal))) return [];
      // If a heartbeat is rejected, the new registration reports why.
      const renewed = await mapConcurrently(copies, (copy) =>
        send(http, 'PUT', copy, signal).catch(unlessStatus(400, 403)),
      );
      this.#heartbeatMs = nowMs + intervalMs;
      this.#lastHeartbeatMs = this.#remote.clock.monotonicMs();
      // Another peer may still have what this one has forgotten.
      if (renewed.includes(undefined)) this.#changed();
      return copies.filter((_, i) => renewed[i] === undefined);
    }, this.#rejecting);
  }

  get #isRecheckDue(): boolean {
    return this.#recheckMs !== undefined && this.#remote.clock.monotonicMs() >= this.#recheckMs;
  }

  #changed(): void {
    this.#hasChanged = true;
    this.#onChanged?.();
  }

  #isOwn({ instanceId }: EurekaInstance): boolean {
    return instanceId.startsWith(idPrefixOf(this.#remote));
  }
}

/** Not cached, unlike the lists. */
async function copyAt(http: RemoteHttp, path: string, signal: AbortSignal): Promise<Copy | undefined> {
  const response = await http.json({ path, signal }, oneInstance).catch(unlessStatus(404));
  return response && copyOf(response.value.instance);
}

/** Undefined: the peer does not have the copy. */
function send(
  http: RemoteHttp,
  method: 'PUT' | 'DELETE',
  copy: Copy,
  signal: AbortSignal,
): Promise<string | undefined> {
  return http.text({ method, path: pathOf(copy), signal }).catch(unlessStatus(404));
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
