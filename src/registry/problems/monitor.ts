import type { Clock, Timer } from '../../base/clock.ts';
import { inTurns } from '../../base/in-turns.ts';
import { formatAge } from '../../base/text/duration.ts';
import type { Replica } from '../../core/replica/types.ts';
import { accessRevision, accessTableName } from '../../core/state-machine/tables/access-table.ts';
import { RollcallError } from '../../domain/errors.ts';
import { levelAllows } from '../../domain/feature-levels.ts';
import { descriptionOf } from '../../domain/problems/kinds.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import { namesOf } from '../../domain/service-target.ts';
import type { FindingList, MemberFacts } from '../../gen/peer-queries.ts';
import type { TrendPoint } from '../../gen/responses.ts';
import { callWindowLimits } from '../call-stats/call-window.ts';
import type { ClusterCalls } from '../call-stats/recent-calls.ts';
import { requestAll } from '../../core/replica/request-all.ts';
import type { CredentialUses } from '../auth/credential-uses.ts';
import { credentialFindings } from './credential-findings.ts';
import { type Edge, isTrouble, withDependencies } from './dependencies.ts';
import { type Finding, finding, problemLimits, restsOnCalls } from './finding.ts';
import { problemsOf } from './grouping.ts';
import { InstanceEvents } from './instance-events.ts';
import { MemberComparison, type Survey, vitalsOf } from './member-comparison.ts';
import { factsMessages, listMessage } from './messages.ts';
import { recordFindings, ReleaseScan } from './record-findings.ts';
import { rolloutFindings, type RolloutSource } from './rollout-findings.ts';
import { type Scanned, ServiceScan } from './service-scan.ts';
import { mostImportant, Tracker } from './tracker.ts';

/** What only the member itself knows. */
export interface OwnFacts extends Pick<MemberFacts, 'findings' | 'settings'> {
  readonly lastBackupMs: number;
  readonly backupEveryMs: number;
}

export interface MonitorOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly version: string;
  readonly stateBytesMax: number;
  readonly uses: CredentialUses;
  readonly ownFacts: () => OwnFacts;
  readonly calls: () => Promise<ClusterCalls | undefined>;
  readonly edges: () => Promise<readonly Edge[]>;
  readonly guards: RolloutSource;
  readonly ruleFindings: () => Iterable<Finding>;
  /** Reports an internal error. */
  readonly onError: (error: unknown) => void;
}

/** What one round has examined. An absent part is unknown. */
interface Examined {
  readonly survey: Survey;
  readonly isWholeCluster: boolean;
  readonly calls: ClusterCalls | undefined;
  readonly scanned: Scanned | undefined;
}

const tickMs = 1_000;
/** A slow scan pauses this many times as long, so that a large registry costs a limited share of the leader's time. */
const pauseFactor = 20;
const pauseMsMax = 30_000;
/** A list that is older is outdated. The same time lets callers report to another member. */
const overdueMs = 60_000;
/** More records of credentials than this are exchanged only once in `overdueMs`. */
const fewUses = 200;

const lostListGap = 'the list has begun again after a restart, and some problems have not lasted long enough yet';

const comparedKinds = /^(?:silent|behind|clock-skew|member-restarts|membership-unfinished|even-voters|.*-differs?)$/;

/**
 * Keeps the findings of the cluster. The leader computes them and sends them to all members, so that its successor
 * continues the same list. A member that gets no list updates the part that it can examine itself.
 */
export class ProblemMonitor {
  readonly #options: MonitorOptions;
  readonly #tracker = new Tracker();
  readonly #comparison = new MemberComparison();
  readonly #releases = new ReleaseScan();
  #scan: { readonly events: InstanceEvents; readonly services: ServiceScan } | undefined;
  #list: FindingList = {
    findings: [],
    gaps: ['the members have not computed the list yet'],
    truncatedNamespaces: [],
    members: [],
    trend: [],
    uses: [],
    usuals: [],
    computedMs: 0,
    accessRevision: 0,
  };
  /** By the monotonic clock. */
  readonly #atMs = { updated: 0, received: -Infinity, due: 0, usesDue: 0, callsSettled: 0, started: 0, changed: 0 };
  /** A new leader or feature level starts a round at once. */
  #situation = '';
  #respondents = '';
  #timer: Timer | undefined;

  constructor(options: MonitorOptions) {
    this.#options = options;
    const { clock, replica, uses } = options;
    replica.onQuery('member-facts', async (_from, bytes) => {
      const { withUses } = factsMessages.query.decode(bytes);
      try {
        return factsMessages.response.encode(this.#facts(withUses));
      } catch (error) {
        // Any other error of a peer query would stop the member.
        this.#failed(error);
        throw new RollcallError('NOT_SERVING', 'this member cannot describe itself');
      }
    });
    replica.onQuery('findings', async (from, bytes) => {
      if (from === replica.status().leader) {
        const list = listMessage.decode(bytes);
        uses.merge(list.uses);
        this.#scan?.services.usual.adopt(list.usuals, clock.wallMs());
        this.#list = { ...list, uses: [], usuals: [] };
        this.#atMs.updated = this.#atMs.received = clock.monotonicMs();
        this.#tracker.reset();
      }
      return new Uint8Array();
    });
  }

  /** The same object until the next round. */
  get list(): FindingList {
    return this.#list;
  }

  /** Includes what has become unknown since the last round. */
  get gaps(): readonly string[] {
    const { clock, replica } = this.#options;
    const ageMs = clock.monotonicMs() - this.#atMs.updated;
    const isOutdated = this.#list.computedMs > 0 && ageMs > overdueMs;
    const leaderless =
      replica.status().leader === ''
        ? [`member ${replica.memberId} has no leader, so it knows only its own problems`]
        : [];
    return [...leaderless, ...this.#list.gaps, ...(isOutdated ? [`the list is ${formatAge(ageMs)} old`] : [])];
  }

  start(): void {
    const { clock, replica } = this.#options;
    const events = new InstanceEvents(replica, clock);
    this.#scan = { events, services: new ServiceScan(replica, events) };
    this.#atMs.started = clock.monotonicMs();
    this.#schedule();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#scan = undefined;
  }

  #schedule(): void {
    if (this.#scan === undefined) return;
    const tick = (): void =>
      void this.#tick()
        .catch((error: unknown) => this.#failed(error))
        .finally(() => this.#schedule());
    this.#timer = this.#options.clock.setTimer(tickMs, tick, { unref: true });
  }

  /** A RollcallError only means that the member does not serve at the moment. */
  #failed(error: unknown): void {
    if (!(error instanceof RollcallError)) this.#options.onError(error);
  }

  async #tick(): Promise<void> {
    const { clock, replica } = this.#options;
    const { featureLevel, leader } = replica.status();
    const situation = `${leader} ${featureLevel}`;
    const nowMs = clock.monotonicMs();
    if (nowMs < this.#atMs.due && situation === this.#situation) return;
    if (situation !== this.#situation) this.#atMs.changed = nowMs;
    this.#situation = situation;
    this.#atMs.due = nowMs + problemLimits.everyMs - tickMs / 2;
    this.#scan?.events.prune(clock.wallMs());
    const isShared = levelAllows(replica.state.featureLevel, 'problems');
    const leads = leader === replica.memberId;
    const awaitsList = nowMs - Math.max(this.#atMs.received, this.#atMs.started) < overdueMs;
    if (!isShared || leads || leader === '' || !awaitsList) await this.#round(isShared && leads);
  }

  async #round(isWholeCluster: boolean): Promise<void> {
    const { clock, replica, uses } = this.#options;
    const before = this.#list;
    const withUses = uses.all.length <= fewUses || clock.monotonicMs() >= this.#atMs.usesDue;
    if (withUses) this.#atMs.usesDue = clock.monotonicMs() + overdueMs;
    const hasTroubles = before.findings.filter((each) => each.endedMs === 0 && isTrouble(each)).length > 1;
    const [survey, calls, edges] = await Promise.all([
      this.#survey(isWholeCluster, withUses),
      isWholeCluster ? this.#options.calls() : undefined,
      isWholeCluster && hasTroubles ? this.#options.edges() : [],
    ]);
    const scanned = await this.#scanState(calls, edges);
    // A new leader has sent its list meanwhile.
    if (this.#list !== before) return;
    this.#list = this.#listOf({ survey, isWholeCluster, calls, scanned });
    this.#atMs.updated = clock.monotonicMs();
    const peers = [...survey.facts.keys()].filter((member) => member !== replica.memberId);
    const usuals = this.#scan?.services.usual.share(clock.wallMs()) ?? [];
    const bytes = listMessage.encode({ ...this.#list, usuals, uses: withUses ? uses.all : [] });
    for (const member of peers) void replica.request(member, 'findings', bytes);
  }

  async #survey(isWholeCluster: boolean, withUses: boolean): Promise<Survey> {
    const { clock, replica, uses } = this.#options;
    const { commit } = replica.status();
    if (!isWholeCluster)
      return { members: [], facts: new Map([[replica.memberId, this.#facts(false)]]), commit, tookMs: 0 };
    const startMs = clock.monotonicMs();
    const responses = await requestAll(replica, 'member-facts', factsMessages, { withUses });
    const facts = new Map(responses.flatMap(({ member, response }) => (response ? [[member, response] as const] : [])));
    for (const each of facts.values()) uses.merge(each.uses);
    // A member that goes or restarts takes its callers' reports with it.
    const respondents = Array.from(facts, ([member, { boot }]) => `${member} ${boot}`).join();
    if (respondents !== this.#respondents) this.#atMs.callsSettled = startMs + overdueMs;
    this.#respondents = respondents;
    return { members: replica.admin.membership().members, facts, commit, tookMs: clock.monotonicMs() - startMs };
  }

  /** Undefined: this member's state may be outdated. */
  async #scanState(calls: ClusterCalls | undefined, edges: readonly Edge[]): Promise<Scanned | undefined> {
    const { clock, guards, replica, stateBytesMax, uses } = this.#options;
    const { fenced, leader } = replica.status();
    if (this.#scan === undefined || fenced || leader === '' || replica.ageMs() > thresholds.staleMs) return undefined;
    const [startMs, nowMs] = [clock.monotonicMs(), clock.wallMs()];
    const { findings, truncated } = await inTurns(
      this.#scan.services.run(calls?.services ?? new Map(), this.#list.findings, nowMs),
      clock,
    );
    const releases = await inTurns(
      this.#releases.run(() => replica.state, nowMs),
      clock,
    );
    const others = [
      ...recordFindings(replica.state, stateBytesMax, nowMs),
      ...rolloutFindings(replica.state, guards, nowMs),
      ...credentialFindings(replica.state, uses.all, nowMs),
      ...this.#options.ruleFindings(),
    ];
    const endMs = clock.monotonicMs();
    this.#atMs.due = Math.max(this.#atMs.due, endMs + Math.min(pauseMsMax, pauseFactor * (endMs - startMs)));
    return { findings: [...others, ...releases, ...withDependencies(findings, edges)], truncated };
  }

  #listOf(examined: Examined): FindingList {
    const { clock, replica } = this.#options;
    const { calls, isWholeCluster, scanned, survey } = examined;
    const nowMs = clock.wallMs();
    const found = [
      // A silent member has its own finding.
      ...[...survey.facts.values()]
        .flatMap(({ findings }) => findings)
        .filter(({ kind, name }) => kind !== 'peer-unreachable' || survey.facts.has(name)),
      ...(isWholeCluster ? this.#comparison.findings(survey, nowMs) : []),
      ...(scanned?.findings ?? []),
      ...(calls?.truncated
        ? [finding('figures-limited', { title: 'some instances or versions have no call figures' })]
        : []),
    ];
    // Only a leader can count the voters that respond.
    const listed = this.#list.findings.map((each) =>
      each.kind === 'silent' && !isWholeCluster ? { ...each, evidence: 'when a leader last asked it' } : each,
    );
    const all = this.#tracker.next(listed, found, (open) => this.#isKnown(open, examined), nowMs);
    const findings = mostImportant(all, problemLimits.findingsMax);
    const kept = new Set(findings);
    const dropped = all
      .filter((each) => each.endedMs === 0 && !kept.has(each))
      .map(({ target }) => namesOf(target).namespace);
    return {
      findings,
      gaps: [...gapsOf(examined, replica), ...(this.#tracker.hasPending && this.#hasLostList ? [lostListGap] : [])],
      truncatedNamespaces: [...new Set([...dropped, ...(scanned?.truncated ?? [])])].slice(0, problemLimits.listedMax),
      members: vitalsOf(survey),
      trend: calls === undefined ? this.#list.trend : this.#trend(calls, findings, nowMs),
      uses: [],
      usuals: [],
      // Readers wait for the first list, and a cluster that has just formed is about to have a whole one.
      computedMs:
        isWholeCluster || this.#list.computedMs > 0 || clock.monotonicMs() - this.#atMs.started > problemLimits.everyMs
          ? nowMs
          : 0,
      accessRevision: Math.max(
        this.#list.accessRevision,
        accessRevision(replica.state.table(accessTableName), 'changed'),
      ),
    };
  }

  /** This member has just restarted, and no other had a list for it. */
  get #hasLostList(): boolean {
    const { clock, replica } = this.#options;
    const { received, started } = this.#atMs;
    return replica.status().boot > 1 && received === -Infinity && clock.monotonicMs() - started < overdueMs;
  }

  /** Whether this round would have found it, if it still held. */
  #isKnown(open: Finding, { calls, isWholeCluster, scanned, survey }: Examined): boolean {
    const { clock, replica } = this.#options;
    const { kind, member, reporter, target } = open;
    const isSilent = (id: string): boolean =>
      !survey.facts.has(id) && (!isWholeCluster || survey.members.some(({ memberId }) => memberId === id));
    // A member that has just started has not seen an event repeat yet.
    const isNew = (survey.facts.get(reporter)?.vitals?.uptimeMs ?? Infinity) < overdueMs;
    if (reporter !== '') return !isSilent(reporter) && !(isNew && descriptionOf(kind).seconds * 1_000 > overdueMs);
    if (comparedKinds.test(kind))
      return (
        isWholeCluster &&
        (member === '' ? !survey.members.some(({ memberId }) => isSilent(memberId)) : !isSilent(member))
      );
    if (scanned === undefined || scanned.truncated.has(namesOf(target).namespace)) return false;
    // A new leader's guards begin without evidence.
    if (kind === 'rollout-stuck') return isWholeCluster && clock.monotonicMs() - this.#atMs.changed >= overdueMs;
    if (restsOnCalls(open)) return calls !== undefined && clock.monotonicMs() >= this.#atMs.callsSettled;
    return !(kind === 'instances-flap' && this.#scan?.events.mayFlap(open, replica.state, clock.wallMs()));
  }

  #trend({ services }: ClusterCalls, findings: readonly Finding[], nowMs: number): TrendPoint[] {
    const { trendStepMs, trendStepsMax } = problemLimits;
    const timeMs = nowMs - (nowMs % trendStepMs);
    const { stepMs, steps } = callWindowLimits;
    const spanMs = (steps - 1) * stepMs + (nowMs % stepMs);
    const perMinute = (field: 'calls' | 'errors'): number => {
      const sum = [...services.values()].reduce((total, each) => total + each[field], 0);
      return Math.min(Number.MAX_SAFE_INTEGER, Math.round((sum * 60_000) / spanMs));
    };
    const point = {
      timeMs,
      callsPerMinute: perMinute('calls'),
      errorsPerMinute: perMinute('errors'),
      instances: this.#options.replica.state.counts().instances,
      problems: problemsOf(findings.filter(({ endedMs, severity }) => endedMs === 0 && severity !== 'notice')).length,
    };
    return [
      ...this.#list.trend.filter((each) => each.timeMs < timeMs && each.timeMs > timeMs - trendStepMs * trendStepsMax),
      point,
    ];
  }

  #facts(withUses: boolean): MemberFacts {
    const { clock, ownFacts, replica, uses, version } = this.#options;
    const { applied, boot, diskFreeBytes, leader, memberId, memoryBudgetBytes, memoryUsedBytes, term, uptimeMs } =
      replica.status();
    const { backupEveryMs, findings, lastBackupMs, settings } = ownFacts();
    // Before a new cluster's first election, the gaps say enough.
    const leaderless = finding('no-leader', {
      title: `member ${memberId} has no leader`,
      evidence: 'writes fail there, and its instances may be outdated',
    });
    const resources = { diskFreeBytes, memoryBudgetBytes, memoryUsedBytes, backupEveryMs, lastBackupMs };
    return {
      findings: mostImportant(
        [...(leader === '' && term > 0 ? [leaderless] : []), ...findings],
        problemLimits.ownFindingsMax,
      ).map((each) => ({ ...each, member: each.member || memberId, reporter: memberId })),
      vitals: { memberId, version, uptimeMs: Math.floor(uptimeMs), lagEntries: 0, ...resources },
      settings,
      uses: withUses ? uses.all : [],
      applied,
      boot,
      ageMs: Math.floor(replica.ageMs()),
      wallMs: clock.wallMs(),
    };
  }
}

function gapsOf({ calls, isWholeCluster, scanned, survey }: Examined, replica: Replica): string[] {
  const silent = survey.members
    .map(({ memberId }) => memberId)
    .filter((id) => !survey.facts.has(id) || calls?.silentMembers.includes(id));
  const until =
    scanned && !levelAllows(replica.state.featureLevel, 'problems') ? ' until all members are upgraded' : '';
  return [
    ...silent.map(
      (id) => `member ${id} did not respond when last asked, so its problems and its callers' figures are missing`,
    ),
    ...[...survey.facts]
      .filter(([, { findings }]) => findings.length >= problemLimits.ownFindingsMax)
      .map(([id]) => `member ${id} has more problems than it can report`),
    ...(isWholeCluster ? [] : [`other members and calls are not examined${until}`]),
    ...(scanned === undefined ? ['services are not examined'] : []),
  ];
}
