import { supportedLevels } from '../domain/feature-levels.ts';
import { formatFileProblem } from '../base/text/file-text.ts';
import type { Clock } from '../base/clock.ts';
import { letPoolRest } from '../base/system-pool.ts';
import { isTerminalClosed } from '../base/system-signals.ts';
import { SystemRandom } from '../base/system-random.ts';
import type { DnsServer } from '../frontends/dns/dns-server.ts';
import { type HealthReport, healthOf, isReady, waitingHealth } from '../frontends/http/health-report.ts';
import { HttpServer } from '../daemon/http/http-server.ts';
import { operatingRoutes } from '../daemon/http/operating-routes.ts';
import type { ReplicaEvent } from '../core/replica/events.ts';
import { GrpcTelemetry } from './telemetry/grpc-telemetry.ts';
import type { Log } from '../daemon/telemetry/logger.ts';
import { LoopMonitor } from './telemetry/loop-monitor.ts';
import { diskWriteRecorder } from './telemetry/measured-disk.ts';
import { MeshTelemetry } from './telemetry/mesh-telemetry.ts';
import { MemberMetrics } from './telemetry/metrics.ts';
import { metricsSource } from './telemetry/metrics-source.ts';
import { ProcessFacts } from './process-facts.ts';
import { countReplicaEvent } from './telemetry/replica-metrics.ts';
import { isTracingEnabled } from '../daemon/telemetry/tracing-environment.ts';
import type { SpanExport } from '../daemon/telemetry/span-export.ts';
import { AgentDrain } from './listeners/agent-drain.ts';
import { Audit } from './access/audit.ts';
import { BackupDirectory } from './backups/backup-directory.ts';
import type { MemberConfig } from './config/config.ts';
import { formatHostPort, type HostPort } from '../daemon/config/config-fields.ts';
import { checkAccess } from './storage/directory-owner.ts';
import { type MemberDns, memberDns } from './listeners/dns-listener.ts';
import { logFatal } from './telemetry/fatal-log.ts';
import { openVerifiers, type Verifiers } from './access/verifiers.ts';
import { openCertificates } from './tls/certificates.ts';
import { followIssuers } from './tls/issuer-file.ts';
import { Member, type MemberTls } from './member.ts';
import { openMemory, type ProcessMemory } from './memory/process-memory.ts';
import { OutageLog } from './telemetry/outage-log.ts';
import { ownNames } from './tls/own-names.ts';
import { type LogLine, logLineOf } from './telemetry/replica-log.ts';
import { NodeDisk } from '../core/storage/disk/node-disk.ts';
import { awaitStartupSpace, type SpaceWait } from './storage/startup-space.ts';
import { ScheduledBackups } from './backups/scheduled-backups.ts';
import { priorityText } from './threads/thread-priority.ts';
import { webServer, type WebServerOptions } from './listeners/web-server.ts';
import { Quotas } from '../domain/limits/shared-quota.ts';
import type { ReadyInfo, RunOptions } from './run-options.ts';

type HttpAddresses = Omit<ReadyInfo, 'clientAddress'>;

/** How often to check whether the member serves, if there are no events, ms. */
const healthEveryMs = 1_000;
export const logGraceMs = 1_000;

/** A configured member with its listeners, log and metrics. Its owner passes on the signals of the process. */
export class MemberRun {
  readonly #config: MemberConfig;
  readonly #options: RunOptions;
  readonly #log: Log;
  readonly #clock: Clock;
  readonly #metrics = new MemberMetrics();
  readonly #audit: Audit;
  readonly #mesh: MeshTelemetry;
  readonly #facts: ProcessFacts;
  #backups: ScheduledBackups | undefined;
  #http: HttpServer | undefined;
  #httpAddress: Promise<string> | undefined;
  readonly #web: HttpServer[] = [];
  readonly #agents = new AgentDrain();
  #dns: MemberDns | undefined;
  /** Addresses of the HTTP and DNS servers. */
  readonly #httpListeners: HostPort[] = [];
  #tls: MemberTls | undefined;
  #verifiers: Verifiers = { jwt: undefined, login: undefined };
  #spans: SpanExport | undefined;
  #member: Member | undefined;
  /** Settle when the directory and the ports are open. A stop waits for both, because it may come in between. */
  #opening: Promise<Member> | undefined;
  #listening: Promise<HttpAddresses> | undefined;
  /** Checks whether the member serves, for the health service and the log. */
  #look: () => void = () => undefined;
  #lookDue = false;
  #lacksSpace = false;
  #stopping = false;
  #failed = false;
  #finish: (exitCode: number) => void = () => undefined;

  constructor(config: MemberConfig, options: RunOptions, log: Log, clock: Clock) {
    this.#config = config;
    this.#options = options;
    this.#log = log;
    this.#clock = clock;
    const failures = { auditFailure: () => this.#audit.failure, droppedLogLines: () => log.droppedLines() };
    const { incidents } = (this.#facts = new ProcessFacts({ config, clock, ...failures }));
    this.#mesh = new MeshTelemetry({ metrics: this.#metrics, logger: log.logger, clock, incidents });
    this.#audit = new Audit({ ...config.audit, clock, log: (line) => this.#writeLog(line) });
  }

  /** Resolves with the exit code: 0 after a signal, 1 after a failure or a second signal. */
  async run(): Promise<number> {
    const loop = this.#monitorLoop();
    try {
      return await new Promise<number>((resolve) => {
        this.#finish = resolve;
        for (const warning of this.#config.warnings) this.#log.logger.warn(formatFileProblem(warning));
        this.#start().catch((error: unknown) => this.fail(error));
      });
    } finally {
      loop.stop();
    }
  }

  async #start(): Promise<void> {
    const { clientAddress, peerAddress, dataDirectory, listen, memberId } = this.#config;
    this.#log.logger.info({ dataDirectory, clientAddress, peerAddress }, `member ${memberId} starts`);
    await checkAccess(dataDirectory);
    this.#tls = await this.#openTls();
    if (this.#stopping) return this.#finish(0);
    await this.#awaitCapacity({ isOver: () => this.#stopping });
    if (this.#stopping) return this.#finish(0);
    const memory = openMemory(this.#config.limits.memoryBytes, this.#clock, (line) => this.#writeLog(line));
    this.#opening = memory.during(this.#open(memory));
    const member = await this.#opening;
    this.#member = member;
    if (this.#stopping) return;
    this.#audit.open();
    this.#metrics.bind(metricsSource(member, this.#clock, this.#log));
    this.#listening = this.#startListeners(member);
    const addresses = await this.#listening;
    await this.#options.releasePorts?.();
    if (this.#stopping) return;
    this.#watchHealth(member);
    await memory.during(member.start());
    if (this.#stopping) return;
    this.#look();
    this.#backUp(member);
    letPoolRest();
    const clients = formatHostPort({ host: listen.client.host, port: member.clientPort });
    const { dnsAddress: dns, httpAddress: http, webAddress: web } = addresses;
    const startMs = Math.round(process.uptime() * 1_000);
    this.#log.logger.info({ clients, http, web, dns, startMs }, 'serves');
    this.#options.onReady?.({ clientAddress: clients, ...addresses });
  }

  /** Waits for free disk space to avoid a crash loop. The health endpoints respond meanwhile. */
  async #awaitCapacity(wait: SpaceWait): Promise<void> {
    const { dataDirectory } = this.#config;
    await awaitStartupSpace({
      disk: await NodeDisk.open(dataDirectory),
      clock: this.#clock,
      onWait: async (facts) => {
        this.#lacksSpace = true;
        this.#log.logger.error(facts, `waits for ${freeSpaceOn(dataDirectory)}`);
        this.#metrics.diskFreeBytes.set(facts.freeBytes);
        await this.#startHttp();
      },
      ...wait,
    });
    this.#lacksSpace = false;
  }

  async #openTls(): Promise<MemberTls | undefined> {
    const { anonymousClients, insecure, localPlaintext, memberId, tls: paths } = this.#config;
    if (paths === undefined) return undefined;
    const log = (line: LogLine): void => this.#writeLog(line);
    const source = await openCertificates({ paths, memberId, clock: this.#clock, metrics: this.#metrics, log });
    this.#facts.followCertificates(source);
    const { acceptsPlaintextTokens } = this.#options;
    const allowed = { allowsAnonymous: anonymousClients, allowsLocalPlaintext: localPlaintext, acceptsPlaintextTokens };
    const issuerOf = await followIssuers(paths, this.#clock);
    return { source, paths, issuerOf, validity: () => source.validity, allowsPlaintext: insecure, ...allowed };
  }

  async #open(memory: ProcessMemory): Promise<Member> {
    const config = this.#config;
    const warn = (message: string): void => this.#writeLog({ level: 'warn', message, fields: {} });
    this.#verifiers = await openVerifiers(config, this.#clock, warn, this.#facts);
    const { logger } = this.#log;
    const { slowMs } = config.log;
    const { version, join, autoJoin, rejoin } = this.#options;
    const telemetry = { metrics: this.#metrics, logger, clock: this.#clock, slowMs, incidents: this.#facts.incidents };
    return Member.open({
      memberId: config.memberId,
      version,
      levels: supportedLevels,
      ...(join === undefined ? {} : { join: { request: join.request } }),
      ...(rejoin === undefined ? {} : { rejoin: { request: rejoin.request } }),
      ...(autoJoin === undefined ? {} : { autoJoin }),
      clusterName: config.clusterName,
      remoteTokens: config.remoteTokens,
      sharedCluster: this.#options.sharedCluster,
      dataDirectory: config.dataDirectory,
      initialMembers: config.initialMembers.map(({ id, peerAddress }) => ({ id, peerAddress })),
      listenClient: config.listen.client,
      wire: config.listen.wire,
      listenPeer: config.listen.peer,
      clientAddress: config.clientAddress,
      peerAddress: config.peerAddress,
      configuredClientAddresses: new Map(config.initialMembers.map(({ id, clientAddress }) => [id, clientAddress])),
      ...config.raft,
      ...config.storage,
      checks: config.checks,
      dns: config.dns,
      backupError: () => this.#backups?.error ?? '',
      furtherListeners: () => this.#httpListeners,
      limits: config.limits,
      memory,
      tls: this.#tls,
      administrators: config.administrators,
      alwaysEnforces: config.alwaysEnforces,
      onSecretRead: this.#audit.onSecretRead,
      ...this.#verifiers,
      processFacts: this.#facts.read,
      onRejected: (rejection) => {
        this.#facts.denied(rejection);
        this.#audit.rejected(rejection);
      },
      onChanged: (change) => this.#audit.changed(change),
      clock: this.#clock,
      random: new SystemRandom(),
      replicaObserver: {
        event: (event) => this.#event(event),
        late: (kind, ms) => this.#metrics.raftLatenessSeconds.observe({ kind }, ms / 1_000),
        taskFailed: (error) => {
          this.#facts.incidents.note('internal-errors', 'a leader task has failed with an internal error', '');
          logger.error({ err: error }, 'a leader task failed with an internal error');
        },
        fatal: (error) => this.fail(error),
      },
      grpcObserver: new GrpcTelemetry(telemetry),
      spans: await this.#openSpans(),
      xdsObserver: this.#mesh,
      onRemoteContact: this.#mesh.remoteContact,
      onDiskWrite: diskWriteRecorder(telemetry),
      awaitSpace: (wait) => this.#awaitCapacity(wait),
      onPriority: (isRaised) => logger.info(priorityText(isRaised)),
      consensusThread: config.consensusThread,
    });
  }

  /** Undefined: there is no collector, and the SDK is not loaded. */
  async #openSpans(): Promise<SpanExport | undefined> {
    const { memberId, tracing: settings } = this.#config;
    if (!isTracingEnabled(settings.endpoint, (message) => this.#log.logger.warn(message))) return undefined;
    const { SpanExport } = await import('../daemon/telemetry/span-export.ts');
    return (this.#spans = new SpanExport({
      settings,
      resource: {
        'service.name': 'rollcall',
        'service.instance.id': memberId,
        'service.version': this.#options.version,
      },
      clock: this.#clock,
      random: new SystemRandom(),
      onDropped: (cause, spans) => {
        this.#metrics.droppedSpans.inc({ cause }, spans);
        if (cause === 'collector') this.#facts.incidents.note('telemetry-lost', 'the collector of spans fails', '');
      },
      onFailed: (message, error) => this.#log.logger.warn({ err: error }, message),
    }));
  }

  #backUp({ replica }: Member): void {
    const { backup, dataDirectory, memberId } = this.#config;
    if (backup.directory === '') return;
    this.#metrics.backupInterval.set(backup.every / 1_000);
    this.#backups = new ScheduledBackups({
      directory: new BackupDirectory({
        path: backup.directory,
        keep: backup.keep,
        memberId,
        clusterId: replica.clusterId,
        dataDirectory,
      }),
      everyMs: backup.every,
      clock: this.#clock,
      read: () => replica.backup(this.#options.version),
      log: (line) => this.#writeLog(line),
      onNewest: (timeMs) => {
        this.#facts.lastBackupMs = timeMs;
        this.#metrics.backupTimestamp.set(timeMs / 1_000);
      },
    });
  }

  async #startListeners(member: Member): Promise<HttpAddresses> {
    const httpAddress = await this.#startHttp();
    const { web } = this.#config.listen;
    const webAddress = web === '' ? undefined : await this.#startWeb(member, web);
    const { furtherWeb } = this.#options;
    const furtherWebAddress = furtherWeb && (await this.#startWeb(member, furtherWeb));
    return { httpAddress, webAddress, furtherWebAddress, dnsAddress: await this.#startDns(member) };
  }

  async #startDns(member: Member): Promise<string | undefined> {
    const { dns } = this.#config.listen;
    return dns === '' ? undefined : this.#listen(this.#dnsOf(member).server, dns);
  }

  #dnsOf(member: Member): MemberDns {
    return (this.#dns ??= memberDns(member, this.#config, this.#clock, this.#mesh));
  }

  #startWeb(member: Member, at: HostPort): Promise<string> {
    const server = webServer({
      ...this.#httpOptions(),
      member,
      ...this.#verifiers,
      version: this.#options.version,
      clusterName: this.#config.clusterName,
      trustedProxies: this.#config.listen.trustedProxies,
      resolveDns: (query, source) => this.#dnsOf(member).resolve(query, source),
      agents: this.#agents,
      isOwnName: ownNames(this.#config, this.#tls?.source),
    });
    this.#web.push(server);
    return this.#listen(server, at);
  }

  /** Starts the metrics and health server, unless it was started while waiting for disk space. */
  #startHttp(): Promise<string> {
    if (this.#httpAddress !== undefined) return this.#httpAddress;
    const health = (): HealthReport => {
      const { dataDirectory, memberId } = this.#config;
      return this.#member === undefined || this.#lacksSpace
        ? waitingHealth(memberId, freeSpaceOn(dataDirectory))
        : healthOf(this.#member.status());
    };
    const ready = (): boolean => this.#member !== undefined && isReady(health(), this.#member.replica.ageMs());
    const routes = operatingRoutes({ metrics: this.#metrics, health, isReady: ready });
    this.#http = new HttpServer({ ...this.#httpOptions(), routes, quotas: new Quotas() });
    return (this.#httpAddress = this.#listen(this.#http, this.#config.listen.http));
  }

  #httpOptions(): Pick<WebServerOptions, 'clock' | 'tls' | 'onError'> {
    return {
      clock: this.#clock,
      tls: this.#tls,
      onError: (error: unknown) => {
        this.#facts.incidents.note('internal-errors', 'a request has failed with an internal error', '');
        this.#log.logger.warn({ err: error }, 'an HTTP request failed with an internal error');
      },
    };
  }

  async #listen(server: HttpServer | DnsServer, { host, port }: HostPort): Promise<string> {
    const listener = { host, port: await server.start(host, port) };
    this.#httpListeners.push(listener);
    return formatHostPort(listener);
  }

  #monitorLoop(): LoopMonitor {
    const { logger } = this.#log;
    const { slowMs } = this.#config.log;
    return new LoopMonitor({ metrics: this.#metrics, logger, clock: this.#clock, slowMs });
  }

  #event(event: ReplicaEvent): void {
    countReplicaEvent(this.#metrics, event);
    this.#facts.event(event);
    const line = logLineOf(event, this.#config.log.slowMs);
    this.#writeLog({ ...line, fields: { ...line.fields, event: event.kind } });
    // Checks in the next turn, after the event was handled.
    if (this.#lookDue) return;
    this.#lookDue = true;
    this.#clock.nextTurn(() => {
      this.#lookDue = false;
      this.#look();
    });
  }

  #writeLog({ level, message, fields }: LogLine): void {
    this.#log.logger[level](fields, message);
  }

  #watchHealth(member: Member): void {
    const { electionTicksMax, tickMs } = this.#config.raft;
    const outages = new OutageLog({ afterMs: 2 * electionTicksMax * tickMs, log: (line) => this.#writeLog(line) });
    this.#look = () => {
      if (this.#stopping) return;
      const status = member.status();
      const health = healthOf(status);
      member.setServing(health.serving);
      member.reviewStreams();
      outages.see(health, status, this.#clock.monotonicMs());
    };
    const lookAgain = (): void => {
      this.#look();
      if (!this.#stopping) this.#clock.setTimer(healthEveryMs, lookAgain, { unref: true });
    };
    lookAgain();
  }

  onSignal(signal: NodeJS.Signals): void {
    // A closed terminal sends SIGHUP more than once.
    if (this.#stopping && signal === 'SIGHUP') return;
    if (signal === 'SIGHUP' && this.#options.stopsOnHangup !== true && !isTerminalClosed()) {
      this.#log.logger.info(
        { signal },
        'ignores the signal: certificates reload by themselves, other settings at a restart',
      );
      return;
    }
    if (this.#stopping) {
      this.#log.logger.warn({ signal }, 'exiting immediately: received a second signal while stopping');
      this.#finish(1);
      return;
    }
    this.#stopping = true;
    this.#log.logger.info({ signal }, 'stopping');
    this.#stop().catch((error: unknown) => this.fail(error));
  }

  async #stop(): Promise<void> {
    // If opening failed, that error has already ended the run.
    const member = await this.#opening;
    await this.#agents.drain(this.#clock, this.#config.stopGraceMs / 2);
    await member?.stop(this.#config.stopGraceMs);
    await this.#backups?.stop();
    await this.#listening;
    this.#dns?.server.stop();
    await Promise.all([this.#http?.stop(logGraceMs), ...this.#web.map((server) => server.stop(logGraceMs))]);
    await Promise.all([this.#audit.close(logGraceMs), this.#spans?.close(logGraceMs)]);
    this.#log.logger.info('stopped');
    this.#finish(0);
  }

  /** The member has failed. Flushes and closes nothing: a restart reads what is on disk. */
  fail(error: unknown): void {
    // One failure may be reported several times, for example if a stop waits for the start.
    if (this.#failed) return;
    this.#failed = true;
    this.#finish(logFatal(this.#log, error, this.#config.dataDirectory));
  }
}

function freeSpaceOn(dataDirectory: string): string {
  return `room on the disk of ${dataDirectory}: free space there, or enlarge it`;
}
