import { promises as dns } from 'node:dns';
import { readFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import type { Clock } from '../../../base/clock.ts';
import { isLoopback } from '../../../base/net/loopback.ts';

export interface HostRecord {
  readonly address: string;
  /** Seconds. */
  readonly ttl: number;
}

/** The part of the machine's resolver configuration that Node's Resolver ignores. */
interface LocalNames {
  readonly hosts: ReadonlyMap<string, readonly HostRecord[]>;
  readonly searchDomains: readonly string[];
}

export interface HostLookupOptions {
  readonly clock: Clock;
  /** `address:port` of each. Empty: those of the machine. */
  readonly nameServers: readonly string[];
  /** Contains `hosts` and `resolv.conf`. Default: /etc, or none if there are `nameServers`. */
  readonly directory?: string;
}

const rereadMs = 10_000;
const absentCodes: ReadonlySet<unknown> = new Set(['ENOTFOUND', 'ENODATA', 'EBADNAME']);

/** Looks up host names without getaddrinfo, which would block threads that disk writes need. */
export class HostLookup {
  readonly #options: HostLookupOptions;
  #resolver: dns.Resolver | undefined;
  #local: { readonly names: Promise<LocalNames>; readonly untilMs: number } | undefined;
  #isStopped = false;

  constructor(options: HostLookupOptions) {
    this.#options = options;
  }

  /** Resolves with no records if the name has no address. Rejects if the name servers fail. */
  async find(name: string): Promise<readonly HostRecord[]> {
    const { hosts, searchDomains } = await this.#localNames();
    const listed = hosts.get(name);
    if (listed !== undefined) return listed;
    const qualified = searchDomains.map((domain) => `${name}.${domain}`);
    for (const each of name.includes('.') ? [name, ...qualified] : [...qualified, name]) {
      const records = await this.#query(each);
      if (records.length > 0) return records;
    }
    return [];
  }

  stop(): void {
    this.#isStopped = true;
    this.#resolver?.cancel();
  }

  async #query(name: string): Promise<HostRecord[]> {
    if (this.#isStopped) throw new Error('the member is stopping');
    const resolver = (this.#resolver ??= resolverOf(this.#options.nameServers));
    const [v4, v6] = await Promise.allSettled([
      resolver.resolve4(name, { ttl: true }).catch(emptyIfAbsent),
      resolver.resolve6(name, { ttl: true }).catch(emptyIfAbsent),
    ]);
    if (v4.status === 'rejected') throw v4.reason;
    if (v6.status === 'fulfilled') return [...v4.value, ...v6.value];
    // Some servers reject AAAA queries for a name that has only A records.
    if (v4.value.length === 0) throw v6.reason;
    return v4.value;
  }

  #localNames(): Promise<LocalNames> {
    const { clock, nameServers, directory = nameServers.length === 0 ? '/etc' : undefined } = this.#options;
    if (directory === undefined) return Promise.resolve({ hosts: new Map(), searchDomains: [] });
    const nowMs = clock.monotonicMs();
    if (this.#local === undefined || this.#local.untilMs <= nowMs) {
      this.#local = { names: readLocalNames(directory), untilMs: nowMs + rereadMs };
      // A Resolver reads resolv.conf only once.
      this.#resolver = undefined;
    }
    return this.#local.names;
  }
}

function resolverOf(nameServers: readonly string[]): dns.Resolver {
  const resolver = new dns.Resolver({ timeout: 1_000, tries: 2 });
  if (nameServers.length > 0) resolver.setServers(nameServers);
  return resolver;
}

function emptyIfAbsent(error: NodeJS.ErrnoException): HostRecord[] {
  if (absentCodes.has(error.code)) return [];
  throw error;
}

async function readLocalNames(directory: string): Promise<LocalNames> {
  const hosts = new Map<string, HostRecord[]>();
  for (const [address = '', ...names] of await wordsByLine(`${directory}/hosts`)) {
    // Debian lists the machine's own name as 127.0.1.1, which is wrong for callers on other machines.
    if (isIP(address) === 0 || isLoopback(address)) continue;
    for (const name of names) hosts.set(name, [...(hosts.get(name) ?? []), { address, ttl: 0 }]);
  }
  const settings = await wordsByLine(`${directory}/resolv.conf`);
  const [, ...domains] = settings.findLast(([key]) => key === 'search' || key === 'domain') ?? [];
  return { hosts, searchDomains: domains.filter((domain) => domain !== '.') };
}

/** As for the system's resolver, an unreadable file is empty. */
async function wordsByLine(path: string): Promise<string[][]> {
  const text = await readFile(path, 'utf8').catch(() => '');
  return text.split('\n').map((line) =>
    line
      .replace(/[#;].*/, '')
      .trim()
      .toLowerCase()
      .split(/\s+/),
  );
}
