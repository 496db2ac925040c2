import { hash, X509Certificate } from 'node:crypto';
import type { Clock } from '../base/clock.ts';
import { formatAge } from '../base/text/duration.ts';
import type { ReplicaEvent } from '../core/replica/events.ts';
import { thresholds } from '../domain/problems/thresholds.ts';
import { expiryWarning, type Validity } from '../domain/security/certificate-age.ts';
import type { AccessDenial } from '../registry/auth/access.ts';
import { type Finding, finding } from '../registry/problems/finding.ts';
import { Incidents } from '../registry/problems/incidents.ts';
import type { OwnFacts } from '../registry/problems/monitor.ts';
import type { MemberConfig } from './config/config.ts';
import { isCorruption } from './telemetry/replica-metrics.ts';
import type { TlsFiles } from './tls/tls-files.ts';

export interface ProcessFactsOptions {
  readonly config: MemberConfig;
  readonly clock: Clock;
  /** Why the audit log cannot be written; '': it can. */
  readonly auditFailure: () => string;
  readonly droppedLogLines: () => number;
}

/** What the process of a member contributes to the list of problems: its files, its configuration and its events. */
export class ProcessFacts {
  readonly incidents: Incidents;
  /** Unix ms; 0: there is none. */
  lastBackupMs = 0;
  /** Identifies the content of `auth.oidc.keyFile`. */
  loginKeyDigest = '';
  /** By the file or URL of a JWT issuer's keys. */
  readonly keyFailures = new Map<string, string>();
  readonly #options: ProcessFactsOptions;
  readonly #who: string;
  #tls: TlsFiles | undefined;
  #authorities: readonly (Validity & { readonly subject: string; readonly fingerprint: string })[] = [];
  #droppedLines = 0;
  #splitAt: number | undefined;
  #ledTerm = 0;
  /** When the last leaders were elected. */
  #electionsMs: readonly number[] = [];

  constructor(options: ProcessFactsOptions) {
    this.#options = options;
    this.#who = `member ${options.config.memberId}`;
    this.incidents = new Incidents(options.clock);
  }

  followCertificates(files: TlsFiles): void {
    const read = (): void => {
      const { clientAuthorities, memberAuthorities } = files.material;
      this.#authorities = Array.from(new Set([...memberAuthorities, ...clientAuthorities]), (pem) => {
        const { fingerprint256: fingerprint, subject, validFrom, validTo } = new X509Certificate(pem);
        return {
          fingerprint,
          subject: (subject || 'without a name').replaceAll('\n', ', '),
          validFromMs: Date.parse(validFrom),
          expiresMs: Date.parse(validTo),
        };
      });
    };
    this.#tls = files;
    files.onChange(read);
    read();
  }

  event(event: ReplicaEvent): void {
    if (event.kind === 'stalled') {
      this.incidents.note(
        'member-stalls',
        `${this.#who} stalls`,
        `its event loop has stopped for over ${event.stallMsMin} ms`,
      );
    } else if (isCorruption(event) || event.kind === 'fenced') {
      // A fenced member is usually repaired before anybody looks.
      this.incidents.note('disk-corrupt', `${this.#who} has found corrupt data`, `its log has the event ${event.kind}`);
    } else if (event.kind === 'hash-split') this.#splitAt = event.index;
    else if (event.kind === 'role' && event.leader !== '' && event.term !== this.#ledTerm) {
      if (this.#ledTerm > 0)
        this.#electionsMs = [...this.#electionsMs, this.#options.clock.monotonicMs()].slice(-thresholds.leaderChanges);
      this.#ledTerm = event.term;
    }
  }

  denied({ actor, error, isEnforced, method, origin }: AccessDenial): void {
    if (!isEnforced || method === 'ProbeToken') return;
    // A caller may have a valid certificate beside the rejected token.
    const who = error.reason === 'UNAUTHENTICATED' ? 'without a valid credential' : `of ${actor}`;
    this.incidents.note('calls-denied', `calls ${who} are denied`, `${method} from ${origin}: ${error.message}`, actor);
  }

  readonly read = (): OwnFacts => {
    const { config, droppedLogLines } = this.#options;
    if (droppedLogLines() > this.#droppedLines)
      this.incidents.note('telemetry-lost', 'log lines are dropped', 'their reader is too slow', 'log');
    this.#droppedLines = droppedLogLines();
    return {
      findings: [...this.#ofCluster(), ...this.#ofFiles(), ...this.incidents.findings()],
      settings: sharedSettings(
        config,
        this.#authorities.map(({ fingerprint }) => fingerprint),
        this.loginKeyDigest,
      ),
      lastBackupMs: Math.floor(this.lastBackupMs),
      backupEveryMs: config.backup.directory === '' ? 0 : config.backup.every,
    };
  };

  *#ofCluster(): Generator<Finding> {
    const { clock, config } = this.#options;
    const { leaderChanges, recentMs } = thresholds;
    if (this.#splitAt !== undefined) {
      yield finding('states-split', {
        title: 'no majority has the same state',
        evidence: `the states differ at entry ${this.#splitAt}, so writes have stopped`,
      });
    }
    if (this.#electionsMs.filter((atMs) => clock.monotonicMs() - atMs < recentMs).length >= leaderChanges) {
      yield finding('leader-changes', {
        title: 'the leader changes often',
        evidence: `${leaderChanges} times or more in ${formatAge(recentMs)}`,
      });
    }
    if (config.insecure)
      yield finding('plaintext-allowed', {
        title: 'other machines may connect without TLS',
        evidence: 'insecure is true',
      });
  }

  *#ofFiles(): Generator<Finding> {
    const { auditFailure, clock, config } = this.#options;
    const nowMs = clock.wallMs();
    if (auditFailure() !== '')
      yield finding('audit-fails', { title: `${this.#who} cannot write its audit log`, evidence: auditFailure() });
    if (config.backup.directory !== '' && nowMs - this.lastBackupMs > 2 * config.backup.every) {
      const evidence =
        this.lastBackupMs === 0 ? 'it has written none' : `its last one is ${formatAge(nowMs - this.lastBackupMs)} old`;
      yield finding('backup-overdue', { title: `${this.#who} has no recent backup`, evidence });
    }
    const [keyFailure] = this.keyFailures.values();
    if (keyFailure !== undefined)
      yield finding('jwt-keys-fail', { title: 'the keys of a JWT issuer cannot be read', evidence: keyFailure });
    if (this.#tls?.rejection)
      yield finding('certificate-unusable', {
        title: `${this.#who} cannot use its renewed certificates`,
        evidence: this.#tls.rejection,
      });
    for (const authority of this.#authorities) {
      const expiry = expiryWarning(authority, nowMs);
      if (expiry === undefined) continue;
      const title = `the CA ${authority.subject} ${expiry.problem}`;
      yield finding('ca-expires', {
        title,
        name: authority.fingerprint.slice(0, 23),
        severity: expiry.hasExpired ? 'critical' : 'warning',
        evidence: 'all its certificates end with it',
      });
    }
  }
}

/** Paths, addresses, limits of load, backups and the choice of checking members may differ on purpose. */
function sharedSettings(config: MemberConfig, authorities: readonly string[], loginKey: string): OwnFacts['settings'] {
  const { login } = config;
  const shared: Readonly<Record<string, boolean | number | string | readonly unknown[]>> = {
    clusterName: config.clusterName,
    'auth.administrators': config.administrators,
    'auth.enforce': config.alwaysEnforces,
    'auth.jwt': config.issuers.map(({ algorithms, audience, issuer }) => [issuer, audience, algorithms.toSorted()]),
    'auth.oidc': login === undefined ? [] : [{ ...login, ca: '', clientSecretFile: '', keyFile: loginKey }],
    'audit.file': config.audit.file === '' ? 'not set' : 'set',
    'their trusted CAs': authorities,
    'tls.anonymousClients': config.anonymousClients,
    insecure: config.insecure,
    'dns.domains': config.dns.domains,
    'dns.ttlSeconds': config.dns.ttlSeconds,
    'listen.trustedProxies': config.listen.trustedProxies,
    'storage.stateBytesMax': config.storage.stateBytesMax,
    'raft.tickMs': config.raft.tickMs,
    'raft.heartbeatTicks': config.raft.heartbeatTicks,
  };
  const digestOf = (list: readonly unknown[]): string =>
    list.length === 0
      ? 'none'
      : `${list.length} with the digest ${hash(
          'sha256',
          list
            .map((each) => JSON.stringify(each))
            .sort()
            .join(),
        ).slice(0, 6)}`;
  return Object.entries(shared).map(([key, value]) => ({
    key,
    value: typeof value === 'object' ? digestOf(value) : String(value),
  }));
}
