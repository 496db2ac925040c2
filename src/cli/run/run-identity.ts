import { isIPv6 } from 'node:net';
import { isLinux } from '../../base/system-platform.ts';
import type { Clock } from '../../base/clock.ts';
import type { RollcallClient } from '../../client/client.ts';
import { pause } from '../../client/connection/backoff.ts';
import type { HealthCheck, InstanceInput } from '../../client/types.ts';
import {
  programNameOf,
  relayIdentityKey,
  relayKey,
  type RelayState,
  unrelayedKey,
} from '../../domain/security/relays.ts';
import { identityVariables } from '../../identity-keeper/environment.ts';
import { IdentityError } from '../../identity-keeper/identity-directory.ts';
import { IdentityKeeper } from '../../identity-keeper/identity-keeper.ts';
import { ownCertificateOf } from '../../identity-keeper/own-certificate.ts';
import { CallerLog } from '../../relay/caller-log.ts';
import { claimPort } from '../../relay/port-claim.ts';
import { Relay } from '../../relay/relay.ts';
import { type CliContext, clockOf } from '../context.ts';
import { identityFailure } from '../secure-calls/keeper-options.ts';
import { descendantsOf, socketsOf } from './port-owner.ts';
import { listeners } from '../../relay/listeners.ts';
import { downReason } from './down-reason.ts';
import { type NetworkCheck, runCheck } from './local-check.ts';
import type { IdentityPlan, RelayPlan } from './relay-options.ts';

/** Checks that arrive within this time share one result, so that nobody can load the program through them. */
const checkCacheMs = 500;
const checkTimeoutMs = 2_000;
const warnEveryMs = 10_000;
const pollMs = 20;

/** The identity of the command that `rollcall run` starts, and the relays in front of it. */
export class RunIdentity {
  readonly #plan: IdentityPlan;
  readonly #keeper: IdentityKeeper;
  readonly #relays: readonly Relay[];
  readonly #clock: Clock;
  readonly #warn: (text: string) => void;
  readonly #warnedMs = new Map<string, number>();
  readonly #exposed = new Set<RelayPlan>();
  readonly #releases: (() => void)[] = [];
  readonly #knownPorts: Set<number>;
  #onMetadata: (metadata: Readonly<Record<string, string>>) => void = () => undefined;

  private constructor(
    plan: IdentityPlan,
    instance: InstanceInput,
    isQuiet: boolean,
    context: CliContext,
    client: RollcallClient,
  ) {
    const { directory, foreignPaths, relays } = (this.#plan = plan);
    const clock = (this.#clock = clockOf(context));
    const warn = (this.#warn = (text) => context.output.message(`rollcall: ${text}`));
    const log = new CallerLog(clock);
    const [address = ''] = relays.map(({ endpoint }) => programNameOf(`${endpoint.address}:${endpoint.port}`));
    this.#knownPorts = new Set([
      ...instance.endpoints.map(({ port }) => port),
      ...relays.map((each) => each.programPort),
    ]);
    this.#keeper = new IdentityKeeper({
      orders: client.access.identities,
      clock,
      name: { namespace: context.namespace, service: instance.service },
      program: instance.id,
      directory,
      foreignPaths,
      relayReport:
        relays.length === 0
          ? undefined
          : (isWhole) => ({
              address,
              isListening: this.#relays[0]?.isListening === true,
              ...log.report(
                this.#relays.flatMap(({ connections }) => [...connections.peers()]),
                isWhole,
              ),
            }),
      notice: isQuiet ? () => undefined : warn,
      warn,
    });
    this.#relays = relays.map((each) => this.#relayOf(each, instance.service, log, relays.length));
    this.#keeper.onChange(() => {
      for (const { connections } of this.#relays) connections.review();
      if (this.#relays.some(({ isListening }) => isListening)) this.#announce();
    });
  }

  /** Resolves once the files are there. */
  static async open(
    ...given: [
      plan: IdentityPlan,
      instance: InstanceInput,
      isQuiet: boolean,
      context: CliContext,
      client: RollcallClient,
    ]
  ): Promise<RunIdentity> {
    const identity = new RunIdentity(...given);
    const [, { service }, , { namespace }] = given;
    await identity.#start(`${namespace}/${service}`).catch(async (error: unknown) => {
      await identity.close(0);
      throw identityFailure(error);
    });
    return identity;
  }

  async #start(target: string): Promise<void> {
    for (const { programPort } of this.#relays) this.#releases.push(await claimPort(programPort, target));
    if (this.#relays.length > 0 && !isLinux()) {
      const unseen = "another service's relay to the same port, or public ports of the command that have no relay";
      this.#warn(`only Linux shows ${unseen}; check both with \`lsof -iTCP -sTCP:LISTEN\``);
    }
    await this.#keeper.start();
    const { files, paths, rule } = this.#keeper;
    if (this.#relays.length === 0) {
      // Under `enforce`, the members reject the instance.
      if (rule?.mode === 'report')
        this.#warn(`the service has the mode report, so calls with an identity fail here; add --relay`);
    } else if (files.current && !ownCertificateOf(files.current).isForServers) {
      throw new IdentityError('the certificate is not valid for a server', 'issue it with the usage serverAuth');
    }
    for (const name of this.#plan.unrelayed) {
      const effect = 'anybody can call it, and from the mode report on, calls with an identity fail there';
      this.#warn(`the endpoint ${name} has no relay, so ${effect}; add --relay ${name}=PORT, or ${name}=none`);
    }
    const domains = files.current ? ownCertificateOf(files.current).rootDomains : [];
    if (domains.length > 1) {
      const effect = 'callers accept a server of any of them under any name';
      this.#warn(`${paths.roots} has roots of ${domains.join(' and ')}, and ${effect}; keep one trust domain in it`);
    }
  }

  get variables(): Readonly<Record<string, string>> {
    return identityVariables(this.#keeper.paths);
  }

  /** Why the first relay does not listen; undefined if it does, or there is none. */
  get unready(): string | undefined {
    const [first] = this.#relays;
    return first === undefined || first.isListening
      ? undefined
      : this.#obstacle() || `nothing listens on 127.0.0.1:${first.programPort}`;
  }

  /** Runs the relays until `close`. @param onMetadata Gets what the instance must announce, before a relay listens. */
  async run(onMetadata: (metadata: Readonly<Record<string, string>>) => void): Promise<void> {
    this.#onMetadata = onMetadata;
    await Promise.all(this.#relays.map((relay) => relay.run())).catch((error: unknown) => {
      throw identityFailure(error);
    });
  }

  /** The program has exited. */
  suspend(): void {
    for (const relay of this.#relays) relay.suspend();
  }

  /** Callers get up to this time to read the program's last bytes. */
  async close(graceMs: number): Promise<void> {
    for (const relay of this.#relays) relay.stop();
    const endMs = this.#clock.monotonicMs() + graceMs;
    while (this.#relays.some(({ connections }) => connections.isSending) && this.#clock.monotonicMs() < endMs) {
      await pause(this.#clock, pollMs, new AbortController().signal);
    }
    for (const { connections } of this.#relays) connections.closeAll();
    for (const release of this.#releases) release();
    await this.#keeper.close();
  }

  #relayOf(plan: RelayPlan, service: string, log: CallerLog, relays: number): Relay {
    const { check, endpoint, programPort } = plan;
    const clock = this.#clock;
    const relay: Relay = new Relay({
      clock,
      service,
      relays,
      programPort,
      isFromLoopback: this.#plan.isFromLoopback,
      host: endpoint.address,
      port: endpoint.port,
      protocol: endpoint.protocol,
      rule: () => this.#keeper.rule,
      identity: () => this.#keeper.files.current,
      obstacle: () => this.#obstacle(),
      warn: this.#warn,
      onExamined: (host, isListening) => this.#examined(plan, host, isListening),
      onLimit: (what) =>
        this.#warnRarely('limit', `the relay closes connections, since it has reached its limit: ${what}`),
      onCaller: (peer, isRejected) => {
        log.note(peer, isRejected);
        const why = peer.proof === 'identity' ? 'not on the list' : peer.proof.replace('_', ' ');
        if (isRejected)
          this.#warnRarely(
            'rejected',
            `the relay has rejected ${peer.name} (${why}); see \`rollcall callers ${service}\``,
          );
      },
      check: check ? this.#checker(check, () => localCheckOf(check, relay.programHost, plan)) : async () => undefined,
    });
    return relay;
  }

  #checker(
    { timeoutMs = checkTimeoutMs }: HealthCheck,
    localOf: () => NetworkCheck,
  ): () => Promise<string | undefined> {
    let [last, endMs, failed] = [Promise.resolve<string | undefined>(undefined), Number.NEGATIVE_INFINITY, false];
    const run = async (local: NetworkCheck): Promise<string | undefined> => {
      const failure = await runCheck(local, timeoutMs);
      if (failure !== undefined && !failed) this.#warn(`the members' check fails: ${failure.why}`);
      [endMs, failed] = [this.#clock.monotonicMs() + checkCacheMs, failure !== undefined];
      return failure && downReason(local, failure);
    };
    return () => {
      if (this.#clock.monotonicMs() >= endMs) [last, endMs] = [run(localOf()), Number.POSITIVE_INFINITY];
      return last;
    };
  }

  /** A running program is not stopped for a new listener. The list of problems names it. */
  #examined(plan: RelayPlan, exposedHost: string | undefined, isListening: boolean): void {
    if (isListening && this.#exposed.has(plan) === (exposedHost !== undefined)) return;
    if (exposedHost === undefined) this.#exposed.delete(plan);
    else {
      const message = `the command also listens on ${exposedHost}, port ${plan.programPort}, where callers can pass the relay`;
      const hint = 'make it listen on 127.0.0.1 only';
      if (!isListening && this.#keeper.rule?.mode === 'enforce') throw new IdentityError(message, hint);
      if (!this.#exposed.has(plan)) this.#warn(`${message}; for the mode enforce, ${hint}`);
      this.#exposed.add(plan);
    }
    this.#announce();
    void this.#warnOfPorts();
  }

  /** These may be meant, as for metrics or a debugger. */
  async #warnOfPorts(): Promise<void> {
    const ports = (await publicPorts(process.pid)).filter((port) => !this.#knownPorts.has(port));
    for (const port of ports) this.#knownPorts.add(port);
    if (ports.length > 0)
      this.#warn(`no relay protects port ${ports.join(', ')}, where the command listens beyond loopback`);
  }

  #announce(): void {
    const state: RelayState = this.#exposed.size > 0 ? 'exposed' : 'loopback';
    const { unrelayed } = this.#plan;
    this.#onMetadata({
      [relayKey]: state,
      [relayIdentityKey]: this.#keeper.files.current?.id ?? '',
      ...(unrelayed.length > 0 && { [unrelayedKey]: unrelayed.join(' ') }),
    });
  }

  /** Before enforcement, plaintext callers need no certificate of the relay. */
  #obstacle(): string {
    const { files, rule } = this.#keeper;
    const set = files.current;
    if (rule === undefined) return 'the service has no rule for its callers any more';
    if (this.#keeper.isUnknown) return 'its rule may be outdated, until it has saved the response of a member';
    if (rule.mode !== 'enforce') return '';
    if (set === undefined) return files.problem;
    if (set.id !== rule.identity)
      return `its certificate names ${set.id ?? 'no SPIFFE ID'}, but callers expect ${rule.identity}`;
    if (set.expiresMs <= this.#clock.wallMs()) return 'its certificate has expired';
    return ownCertificateOf(set).ownRoot === undefined ? 'the root of its certificate is not trusted' : '';
  }

  #warnRarely(topic: string, text: string): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - (this.#warnedMs.get(topic) ?? -Infinity) < warnEveryMs) return;
    this.#warnedMs.set(topic, nowMs);
    this.#warn(text);
  }
}

/** The check that the members would make without a relay. */
function localCheckOf(check: HealthCheck, host: string, { endpoint, programPort: port }: RelayPlan): NetworkCheck {
  const bracketed = (address: string): string => (isIPv6(address) ? `[${address}]` : address);
  const authority = check.host ?? `${bracketed(endpoint.address)}:${endpoint.port}`;
  if (check.kind === 'grpc') return { kind: 'grpc', host, port, service: check.grpcService ?? '', authority };
  return { kind: 'http', url: `http://${bracketed(host)}:${port}${check.path ?? '/'}`, authority };
}

/** The TCP ports beyond loopback on which the descendants of this process listen. Empty where Linux does not tell. */
async function publicPorts(pid: number): Promise<number[]> {
  const sockets = new Set((await Promise.all((await descendantsOf(`${pid}`)).map(socketsOf))).flat());
  const own = (await listeners()).filter(
    ({ inode, scope }) => scope !== 'loopback' && sockets.has(`socket:[${inode}]`),
  );
  return [...new Set(own.map(({ port }) => port))].sort((a, b) => a - b);
}
