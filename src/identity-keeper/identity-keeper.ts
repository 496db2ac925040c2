import { generateKeyPairSync, randomUUID } from 'node:crypto';
import type { Clock } from '../base/clock.ts';
import { formatAge } from '../base/text/duration.ts';
import type { IdentityOrders, IdentityReport, IdentitySynced } from '../client/admin/identity-orders.ts';
import { ClientError } from '../client/client-error.ts';
import { pause } from '../client/connection/backoff.ts';
import { IdentityFiles, type IdentityPaths, type IdentitySet } from '../client/mutual-tls/identity-files.ts';
import { identityLimits } from '../domain/limits/identity-limits.ts';
import { programNameOf } from '../domain/security/relays.ts';
import { type CallerRule, heldAfter } from '../domain/security/caller-rule.ts';
import { rootIdOf } from '../domain/security/chains.ts';
import { type NamedService, spiffeIdOf } from '../domain/security/spiffe-id.ts';
import { type Held, IdentityDirectory, IdentityError } from './identity-directory.ts';
import { certificatesIn, ownCertificateOf, rootOfChain } from './own-certificate.ts';

/** What relays add to a report. `confirm` is called once a member has it. */
export interface RelayReport extends Pick<IdentityReport, 'callers' | 'connections'> {
  readonly address: string;
  readonly isListening: boolean;
  readonly confirm: () => void;
}

export interface KeeperOptions {
  readonly orders: IdentityOrders;
  readonly clock: Clock;
  readonly name: NamedService;
  /** Names this program in reports. */
  readonly program: string;
  /** Absolute. */
  readonly directory: string;
  /** The files of another issuer. Default: the keeper obtains certificates from the members. */
  readonly foreignPaths?: IdentityPaths | undefined;
  /** Only for a relay, which also needs a rule. `isWhole`: the cluster may have lost the earlier reports. */
  readonly relayReport?: ((isWhole: boolean) => RelayReport) | undefined;
  /** `start` resolves without files if the permission is missing, and the keeper gets them later. */
  readonly mayStartDenied?: boolean;
  readonly notice: (message: string) => void;
  readonly warn: (message: string) => void;
}

/** A start with files waits this long for a newer rule. */
const firstResponseMs = 3_000;
const lastReportMs = 2_000;
const retryMs = 2_000;
const pauseMsMax = 300_000;
/** A lasting problem is logged again this often, with the time that is left. */
const remindMs = 3_600_000;
/** A short outage of the members is not worth a message. */
const quietMs = 10_000;

/** Keeps a service's certificate, roots and rule current, as files. */
export class IdentityKeeper {
  readonly files: IdentityFiles;
  readonly paths: IdentityPaths;
  readonly #options: KeeperOptions;
  readonly #directory: IdentityDirectory;
  readonly #stopped = new AbortController();
  readonly #listeners: (() => void)[] = [];
  /** Spreads the renewals of programs that have started together: from 0 to 1. */
  readonly #jitter = Math.random();
  #held: Held = {};
  #saved = '';
  /** Of the last response. */
  #clusterId = '';
  /** Why a due renewal has failed. */
  #failure = '';
  #renewedMs = Number.NEGATIVE_INFINITY;
  #hasStarted = false;
  #keeping: Promise<void> | undefined;
  /** The id of this run, from `start` on. */
  #run: string | undefined;
  /** The members have the record of an earlier run at the relay's address. */
  #wasRecorded = false;
  /** The last response whose rule and roots are in force, and in the files. */
  #applied = { clusterId: '', revision: 0 };
  #trouble: { readonly sinceMs: number; warnedMs: number; lasting?: string | undefined } | undefined;

  constructor(options: KeeperOptions) {
    const { clock, directory, foreignPaths, name, warn } = options;
    this.#options = options;
    this.#directory = new IdentityDirectory(directory, `${name.namespace}/${name.service}`);
    this.paths = foreignPaths ?? this.#directory.paths;
    this.files = new IdentityFiles({ paths: this.paths, clock, warn });
  }

  get rule(): CallerRule | undefined {
    return this.#held.rule;
  }

  /** Calls the listener after a change of the rule or the files. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
    this.files.onChange(listener);
  }

  /**
   * Resolves once the files are there, or after `stop`. Then it keeps them current until `stop`.
   *
   * @throws IdentityError or ClientError if it has no files, and cannot get them by waiting.
   */
  async start(): Promise<void> {
    const { clock, mayStartDenied, relayReport } = this.#options;
    const { signal } = this.#stopped;
    this.#held = await this.#directory.open();
    this.#saved = JSON.stringify(this.#held);
    this.#run = randomUUID();
    const address = relayReport?.(false).address;
    this.#wasRecorded = address !== undefined && (await this.#directory.isRecorded(address));
    while (!signal.aborted) {
      const isWhole = this.#lack() === undefined;
      const result = await this.#attempt(isWhole ? firstResponseMs : undefined);
      const lack = this.#lack();
      if (lack === undefined || signal.aborted) break;
      const error = typeof result === 'number' ? lack : result;
      if (mayStartDenied && error instanceof ClientError && error.reason === 'PERMISSION_DENIED') break;
      if (!(error instanceof ClientError && isPassing(error))) throw error;
      await pause(clock, retryMs, signal);
    }
    this.#hasStarted = true;
    this.#keeping = this.#keep();
  }

  /** Resolves after one round, with all files current. @throws IdentityError or ClientError */
  async once(): Promise<void> {
    this.#held = await this.#directory.open();
    await this.#round(this.#stopped.signal);
  }

  stop(): void {
    this.#stopped.abort();
    this.files.close();
  }

  /** No withdrawal waits for this relay, so the rule in its files may be outdated. */
  get isUnknown(): boolean {
    return !this.#wasRecorded && this.#applied.clusterId === '';
  }

  /** Stops, and tells the members. Otherwise they must assume that the program is only cut off. */
  async close(): Promise<void> {
    const { orders, relayReport } = this.#options;
    this.stop();
    await this.#keeping;
    if (this.#run === undefined || this.#clusterId === '') return;
    const signal = AbortSignal.timeout(lastReportMs);
    const relayed = relayReport?.(false);
    try {
      if (relayed !== undefined) {
        // During an outage, the record stays, and the next run may start from the files.
        await orders.sync(this.#report(relayed), signal);
        await this.#directory.markRecorded(relayed.address, false);
      }
      await orders.sync(this.#report(relayed, true), signal);
    } catch {
      // A later change will name this program.
    }
  }

  #lack(): IdentityError | undefined {
    const { name, relayReport } = this.#options;
    if (relayReport !== undefined && this.rule === undefined) {
      const option = name.namespace === 'default' ? '' : ` --namespace ${name.namespace}`;
      const hint = `an administrator sets one with \`rollcall callers ${name.service} --mode open${option}\``;
      return new IdentityError(`${name.service} has no rule for its callers, so its relay would accept nobody`, hint);
    }
    return this.files.current
      ? undefined
      : new IdentityError(this.files.problem, 'name the files of the certificate, its key and the roots');
  }

  async #keep(): Promise<void> {
    const { signal } = this.#stopped;
    for (let nextMs: number = identityLimits.syncMsMin; ;) {
      await pause(this.#options.clock, nextMs, signal);
      if (signal.aborted) return;
      const result = await this.#attempt(undefined);
      nextMs = typeof result === 'number' ? Math.min(Math.max(result, retryMs), pauseMsMax) : retryMs;
    }
  }

  /** Resolves with the time until the next round, or with its error. */
  async #attempt(timeoutMs: number | undefined): Promise<Error | number> {
    const { clock, notice } = this.#options;
    const attempt = new AbortController();
    const abort = (): void => attempt.abort();
    const timer = timeoutMs === undefined ? undefined : clock.setTimer(timeoutMs, abort);
    this.#stopped.signal.addEventListener('abort', abort);
    try {
      const nextMs = await this.#round(attempt.signal);
      if (this.#trouble !== undefined && this.#trouble.warnedMs > -Infinity)
        notice('the identity is kept current again');
      this.#trouble = undefined;
      return nextMs;
    } catch (error) {
      if (!this.#stopped.signal.aborted) this.#troubled(error as Error);
      return error as Error;
    } finally {
      timer?.cancel();
      this.#stopped.signal.removeEventListener('abort', abort);
    }
  }

  #troubled(error: Error): void {
    const { clock, warn } = this.#options;
    const nowMs = clock.monotonicMs();
    const trouble = (this.#trouble ??= { sinceMs: nowMs, warnedMs: Number.NEGATIVE_INFINITY });
    const set = this.files.current;
    const mayPass = error instanceof ClientError && isPassing(error);
    // Without files, `start` throws a lasting error.
    if (set === undefined ? !mayPass && !this.#hasStarted : mayPass && nowMs - trouble.sinceMs < quietMs) return;
    // Each lasting cause needs another step from the operator.
    const lasting = error instanceof ClientError && !mayPass ? error.reason : trouble.lasting;
    if (lasting === trouble.lasting && nowMs - trouble.warnedMs < remindMs) return;
    trouble.lasting = lasting;
    trouble.warnedMs = nowMs;
    const leftMs = (set?.expiresMs ?? 0) - clock.wallMs();
    const state =
      set === undefined
        ? 'waiting for a certificate'
        : leftMs > 0
          ? `the certificate lasts another ${formatAge(leftMs)}`
          : 'the certificate has expired';
    warn(`cannot keep the identity current (${error.message}); ${state}`);
  }

  async #round(signal: AbortSignal): Promise<number> {
    const { foreignPaths, orders, relayReport } = this.#options;
    const relayed = relayReport?.(this.rule?.clusterId !== this.#clusterId);
    const synced = await orders.sync(this.#report(relayed), signal);
    relayed?.confirm();
    this.#adopt(synced);
    try {
      const text = JSON.stringify(this.#held);
      if (text !== this.#saved) await this.#directory.saveHeld(this.#held);
      this.#saved = text;
      const { trust } = this.#held;
      // The roots come first: callers must trust a new root before any certificate of it is in use.
      if (foreignPaths === undefined) {
        if (trust !== undefined) await this.#directory.saveRoots(trust.roots);
        // Another program may have renewed the shared files.
        this.files.reload();
      }
      this.#applied = { clusterId: synced.clusterId, revision: synced.revision };
      if (relayed !== undefined) await this.#directory.markRecorded(relayed.address, true);
      if (foreignPaths === undefined && this.#isDue()) await this.#renew(signal);
      this.#failure = '';
    } catch (error) {
      this.#failure = (error as Error).message;
      throw error;
    }
    return synced.nextMs;
  }

  #report(relayed: RelayReport | undefined, hasStopped: boolean = false): IdentityReport {
    const { foreignPaths, name, program } = this.#options;
    const set = this.files.current;
    const own = set && foreignPaths === undefined ? ownCertificateOf(set) : undefined;
    const { rule, tls } = this.#held;
    const isKept = relayed !== undefined && rule?.clusterId !== this.#clusterId;
    const relay = { relayAddress: relayed?.address ?? '', isListening: relayed?.isListening === true };
    return {
      ...name,
      program: programNameOf(program),
      expiryTimeMs: Math.max(0, set?.expiresMs ?? 0),
      failure: (this.#failure || this.#foreignFailure(set))
        .replace(/[^ -~]/g, '?')
        .slice(0, identityLimits.failureBytesMax),
      roots: own?.rootIds.slice(0, identityLimits.reportedRootsMax) ?? [],
      ownRoot: own?.ownRoot ?? '',
      connections: relayed?.connections.slice(0, identityLimits.reportedRootsMax) ?? [],
      callers: relayed?.callers ?? [],
      run: this.#run === undefined ? undefined : { id: this.#run, hasStopped, ...this.#applied, ...relay },
      keptRule: isKept ? rule : undefined,
      keptTls: isKept ? tls : undefined,
    };
  }

  /** Other issuers renew well before the last twentieth of a certificate's lifetime. */
  #foreignFailure(set: IdentitySet | undefined): string {
    const { clock, foreignPaths } = this.#options;
    if (foreignPaths === undefined || set === undefined) return '';
    const isLate = set.expiresMs - clock.wallMs() < (set.expiresMs - ownCertificateOf(set).validFromMs) / 20;
    return isLate ? this.files.problem || `its issuer has not replaced ${foreignPaths.certificate}` : '';
  }

  #adopt(synced: IdentitySynced): void {
    const before = this.#held;
    const { clusterId } = synced;
    this.#clusterId = clusterId;
    const rule = heldAfter(before.rule, synced.rule, clusterId);
    this.#held = {
      trust: heldAfter(before.trust, synced.trust, clusterId),
      rule,
      tls: rule !== undefined && rule === before.rule ? before.tls : synced.tls,
    };
    if (JSON.stringify(rule) !== JSON.stringify(before.rule)) for (const listener of this.#listeners) listener();
  }

  async #renew(signal: AbortSignal): Promise<void> {
    const { clock, name, notice, orders } = this.#options;
    const { trust } = this.#held;
    const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const chain = await orders.issue(name, publicKey.export({ format: 'der', type: 'spki' }), signal);
    if (rootOfChain(certificatesIn(chain), certificatesIn(trust?.roots.join('') ?? '')) === undefined) {
      throw new IdentityError(
        'the members sign with a root that this program does not trust',
        'set the roots again: `rollcall roots`',
      );
    }
    const isFirst = this.files.current === undefined;
    await this.#directory.saveIdentity(chain, privateKey.export({ format: 'pem', type: 'pkcs8' }).toString());
    this.#renewedMs = clock.monotonicMs();
    this.files.reload();
    if (isFirst) notice(`has the identity ${spiffeIdOf(trust?.domain ?? '', name)}`);
  }

  #isDue(): boolean {
    const { clock, name } = this.#options;
    const [set, { trust }] = [this.files.current, this.#held];
    // `problem` also covers files that were deleted.
    if (set === undefined || trust === undefined || this.files.problem !== '') return true;
    const { ownRoot, validFromMs } = ownCertificateOf(set);
    // After a restore, the members may sign with any of the kept roots.
    const signing = certificatesIn(trust.roots.slice(0, trust.clusterId === this.#clusterId ? 1 : undefined).join(''));
    if (!signing.some((root) => rootIdOf(root) === ownRoot) || set.id !== spiffeIdOf(trust.domain, name)) return true;
    const issuedMs = validFromMs + identityLimits.backdatedMs;
    const lifetimeMs = Math.min(set.expiresMs - issuedMs, trust.lifetimeMs);
    // A clock that is far ahead would otherwise cause a renewal in every round.
    if (clock.monotonicMs() - this.#renewedMs < lifetimeMs / 20) return false;
    return clock.wallMs() - issuedMs >= (lifetimeMs / 3) * (1 - this.#jitter / 10);
  }
}

/** The members are away or busy. */
function isPassing(error: ClientError): boolean {
  return error.reason === 'CANCELLED' || (error.retryable && error.reason !== 'NO_ISSUER');
}
