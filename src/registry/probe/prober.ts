import { connect, isIP } from 'node:net';
import type { ProbeResult, ProbeTarget } from '../health/probe.ts';
import { type Network, targetProblem, type TargetRules } from '../../daemon/net/targets.ts';
import { type LookUp, SharedLookups } from '../../core/transport/shared-lookups.ts';
import { followRedirects } from './redirects.ts';
import { type Dial, ProbeRun } from './probe-run.ts';

export interface ProberOptions {
  /** Where members listen. Hosts may be names, but no wildcards. */
  readonly listeners: () => readonly { readonly host: string; readonly port: number }[];
  /** See TargetRules. */
  readonly allowsLoopback: boolean;
  /** See TargetRules. */
  readonly networks: readonly Network[];
  /** Default: the system resolver. */
  readonly lookUp?: LookUp;
  /** Default: over TCP. */
  readonly dial?: Dial;
}

/** Slow DNS lookups must leave pool threads free for resolving member names. */
const lookupsMax = 4;

const dialTcp: Dial = (host, port) => connect({ host, port });

/** Probes instances the way their clients would call them. It connects only where `targetProblem` permits it. */
export class Prober {
  readonly #options: ProberOptions;
  readonly #lookups: SharedLookups;

  constructor(options: ProberOptions) {
    this.#options = options;
    this.#lookups = new SharedLookups(options.lookUp, lookupsMax);
  }

  /** See Probe. */
  readonly probe = (target: ProbeTarget, signal?: AbortSignal): Promise<ProbeResult> =>
    target.redirects === 'follow' ? followRedirects(this.#probeOnce, target, signal) : this.#probeOnce(target, signal);

  readonly #probeOnce = (target: ProbeTarget, signal?: AbortSignal): Promise<ProbeResult> =>
    new Promise((resolve) => {
      const run = new ProbeRun(target, this.#options.dial ?? dialTcp, signal, resolve);
      void this.#start(run, target);
    });

  async #start(run: ProbeRun, { address, port }: ProbeTarget): Promise<void> {
    const found = await this.#addressesOf(address);
    const listening = await this.#listening(port);
    if (found === undefined || listening === undefined) {
      run.end({ unknown: 'no answer to the lookup of a name' });
      return;
    }
    const rules = { ...this.#options, listening };
    const problems = found.map((one) => targetProblem(one, port, rules));
    const allowed = found.filter((_, i) => problems[i] === undefined);
    const [problem] = problems;
    if (allowed.length === 0 && problem !== undefined) run.end({ refused: problem });
    else run.check(allowed);
  }

  /** All addresses of a host; undefined if the lookup fails. */
  #addressesOf(host: string): readonly string[] | Promise<readonly string[] | undefined> {
    if (isIP(host) !== 0) return [host];
    return new Promise((resolve) =>
      this.#lookups.find(host, (error, found) => {
        if (error === null) resolve(found.map(({ address: one }) => one));
        else resolve(error.code === 'ENOTFOUND' ? [] : undefined);
      }),
    );
  }

  /** Where members listen on a port. */
  async #listening(port: number): Promise<TargetRules['listening'] | undefined> {
    const listening: { readonly address: string; readonly port: number }[] = [];
    for (const listener of this.#options.listeners()) {
      if (listener.port !== port) continue;
      const addresses = await this.#addressesOf(listener.host);
      if (addresses === undefined) return undefined;
      listening.push(...addresses.map((address) => ({ address, port })));
    }
    return listening;
  }
}
