import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import type { Clock } from '../../../base/clock.ts';
import { pause } from '../../../client/connection/backoff.ts';
import { originOf } from '../../../domain/instances/copy-marks.ts';
import { byService, isUnusable, type Original, type Source, type Unusable } from '../../connector.ts';
import { type EurekaInstance, listEureka } from './eureka-api.ts';
import { described, distinctNames, exceptionsOf, webEndpoints, withoutBrackets } from '../fields.ts';
import { polled } from '../polled.ts';
import type { Remote } from '../remote-http.ts';

const statuses: ReadonlyMap<string, Original['status']> = new Map([
  ['UP', 'up'],
  ['STARTING', 'starting'],
  ['OUT_OF_SERVICE', 'draining'],
]);

export type Lookup = (host: string) => Promise<readonly { readonly address: string }[]>;

export const hostLookupTimes = {
  /** A poll waits this long for the lookups of new names. The rest go on in the background. */
  waitMs: 2_000,
  refreshMs: 60_000,
} as const;

/** The addresses of the instances' host names, as this machine resolves them. */
export class HostAddresses {
  readonly #clock: Clock;
  readonly #lookup: Lookup;
  readonly #known = new Map<string, { readonly addresses: readonly string[]; readonly untilMs: number }>();
  #isResolving = false;

  constructor(clock: Clock, resolve: Lookup = (host) => lookup(host, { all: true })) {
    this.#clock = clock;
    this.#lookup = resolve;
  }

  /** Whether the host is known to lead to other addresses than this one. */
  differs(host: string, address: string): boolean {
    const addresses = isIP(host) === 0 ? (this.#known.get(host)?.addresses ?? []) : [host];
    return addresses.length > 0 && !addresses.includes(address);
  }

  /** Resolves these hosts, and forgets all others. */
  async update(hosts: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    if (this.#isResolving) return;
    for (const host of this.#known.keys()) if (!hosts.has(host)) this.#known.delete(host);
    const fresh = [...hosts].filter((host) => isIP(host) === 0 && !this.#known.has(host));
    const old = [...this.#known].filter(([, { untilMs }]) => untilMs <= this.#clock.monotonicMs());
    const done = new AbortController();
    void this.#resolve([...fresh, ...old.map(([host]) => host)], signal).then(() => done.abort());
    if (fresh.length > 0) await pause(this.#clock, hostLookupTimes.waitMs, done.signal);
  }

  /** One at a time, because each lookup blocks one of the few threads that connections need too. */
  async #resolve(hosts: readonly string[], signal: AbortSignal): Promise<void> {
    this.#isResolving = true;
    for (const host of hosts) {
      if (signal.aborted) break;
      const found = await this.#lookup(host).catch(() => undefined);
      // A DNS outage must not change the copies.
      const addresses = found?.map(({ address }) => address) ?? this.#known.get(host)?.addresses ?? [];
      this.#known.set(host, { addresses, untilMs: this.#clock.monotonicMs() + hostLookupTimes.refreshMs });
    }
    this.#isResolving = false;
  }
}

/** Reads from Eureka, at the URL that its clients use, which usually ends in `/eureka`. */
export function eurekaSource(remote: Remote, lookup?: Lookup): Source {
  const { clock, config, names } = remote;
  const hosts = new HostAddresses(clock, lookup);
  const isExcepted = exceptionsOf(config);
  const addressOf = ({ hostName, ipAddr, securePort }: EurekaInstance): string => {
    if (config.address !== 'auto') return config.address === 'ip' ? ipAddr : hostName;
    // Spring calls the host name, and certificates name it. But a container's name means nothing elsewhere, and A
    // records need an address.
    return securePort !== undefined || hosts.differs(withoutBrackets(hostName), ipAddr) ? hostName : ipAddr;
  };
  return polled(remote, async (signal) => {
    const all = (await listEureka(remote.http, '/apps', signal)).filter(([app]) => !isExcepted(app));
    const virtual = new Set(all.flatMap(([, instance]) => virtualNamesOf(instance)));
    const selected = all.flatMap(([app, instance]) => {
      // Spring finds by virtual name, and other clients by application. In a conflict, the virtual name wins.
      const own = virtualNamesOf(instance);
      const services = own.length > 0 && virtual.has(app.toUpperCase()) ? own : [app.toUpperCase(), ...own];
      return distinctNames(names, services).map((name) => [name, instance] as const);
    });
    if (config.address === 'auto') {
      await hosts.update(
        new Set(selected.flatMap(([, each]) => (isUnusable(each) ? [] : withoutBrackets(each.hostName)))),
        signal,
      );
    }
    return byService(
      selected.map(([name, each]) => [name, isUnusable(each) ? each : originalOf(each, addressOf(each))]),
    );
  });
}

function virtualNamesOf(instance: EurekaInstance | Unusable): readonly string[] {
  // An exported copy must not take the application's name from its originals.
  if (isUnusable(instance) || originOf(instance.metadata) !== undefined) return [];
  return [...new Set(instance.vipAddress.toUpperCase().match(/[^\s,]+/g))];
}

function originalOf(
  { hostName, instanceId, metadata, port, securePort, status }: EurekaInstance,
  address: string,
): Original {
  const endpoints = webEndpoints(address, port, securePort);
  return { ...described(metadata, 1), id: instanceId || hostName, endpoints, status: statuses.get(status) ?? 'down' };
}
