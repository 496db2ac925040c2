import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { must } from '../../../../src/base/assert.ts';
import { SeededRandom } from '../../../../src/base/random.ts';
import { RollcallClient } from '../../../../src/client/client.ts';
import { WaitTimeoutError, until } from '../../fixtures/waiting.ts';
import { Workload } from '../../simulator/clients/workload.ts';
import { RunRecorder } from '../../simulator/run/recorder.ts';
import type { SimEvent } from '../../simulator/types.ts';
import { GrpcWire } from '../clients/grpc-wire.ts';
import { RealWorld } from '../clients/real-world.ts';
import { ClusterView } from '../cluster-view.ts';
import type { Fault, FaultContext, Injected } from '../faults/fault.ts';
import type { Place } from '../places/place.ts';
import { readCommittedLog } from '../verdict/committed-log.ts';
import { judge, type Judgement, type Violation } from '../verdict/judge.ts';
import { EventRecord, type Recorded } from '../verdict/run-record.ts';
import { ThroughputTracker } from './throughput-tracker.ts';
import { startsOf } from './starts.ts';
import type { FaultResult, RunPlan, RunResult } from './types.ts';
import { type Usage, usageOf } from './usage.ts';

const rateWindowMs = 2_000;
/** Operations that must succeed before each fault. A count, not a rate: a slow machine only takes longer. */
const warmOperations = 200;
const warmMsMax = 60_000;
const formMsMax = 90_000;
const recoveryMsMax = 30_000;
/** Every call has an answer or has run out of time by then. */
const answerMsMax = 60_000;
/** More than faults need on average. The remaining load is cancelled at the end. */
const loadMsPerFault = 150_000;
/** Enough for `kill-each-pair` alone, with its ten recoveries. */
const loadMsMin = 900_000;
/** The workload is generated in slices of this length, because a run may take many minutes. */
const loadSliceMs = 10_000;
/** With a connected majority, a write must be acknowledged within this time before the fault is healed. */
const silentMsMax = 2_000;
/** `silentMsMax` applies only to faults that last this long, which allows for an election. */
const heldMsMin = 4_000;
const pollMs = 500;
/** The time allowed for disconnected sessions to reconnect. */
const calmMsMin = 8_500;
/** Watches count as idle after this long without events. */
const silenceMs = 1_000;
/** The limit on checks for a stable state. Several may be needed, because leases expire one by one. */
const settleTriesMax = 10;
/** The limit on a member's growth under load, regardless of duration. */
const grownBytesMax = 512 * 2 ** 20;
const grownHandlesMax = 200;
/** How many of the eight clients never crash or pause, so that the members always receive requests. */
const steadyClients = 3;
const work = { ttlScale: 1, clients: 8, writes: 5, reads: 4, leases: 2, sessions: 4, watches: 0.5 };

export interface ChaosRunOptions {
  readonly plan: RunPlan;
  readonly faults: readonly Fault[];
  readonly place: Place;
  /** For the copy of the log; emptied at the end. */
  readonly directory: string;
  /** Polled between faults. If true, skips the remaining faults and checks the run so far. Default: never. */
  readonly isInterrupted?: () => boolean;
  readonly onProgress: (line: string) => void;
}

/** The final log index and the events recorded up to it. */
interface Settled {
  readonly end: number;
  readonly events: readonly Recorded[];
}

const unjudged: Judgement = { violations: [], undecided: '', history: [] };

/** Injects a series of faults into a cluster under load, then checks every response. */
export class ChaosRun {
  readonly #options: ChaosRunOptions;
  readonly #world = new RealWorld();
  readonly #random: SeededRandom;
  readonly #record = new EventRecord(() => this.#world.monotonicMs());
  readonly #pace = new ThroughputTracker();
  readonly #recorder: RunRecorder;
  readonly #view: ClusterView;
  readonly #violations: Violation[] = [];
  readonly #results: FaultResult[] = [];
  readonly #operator: RollcallClient;
  #spares = 0;
  #voidBecause = '';
  /** A fault was only partly applied or a member did not recover, so the final state is inconclusive. */
  #isBroken = false;
  /** When a watch last received an event. */
  #watchedMs = 0;

  constructor(options: ChaosRunOptions) {
    this.#options = options;
    this.#random = new SeededRandom(options.plan.seed);
    this.#recorder = new RunRecorder(
      () => this.#world.monotonicMs(),
      (event) => this.#tell(event),
    );
    this.#view = new ClusterView(options.place);
    this.#operator = new RollcallClient({ servers: this.#addresses });
  }

  /** Call only once. The caller must close the environment, even on failure. */
  async run(): Promise<RunResult> {
    const { place, plan } = this.#options;
    // A restart may move a member back, because it must reapply unflushed entries. Starts are numbered across all
    // members.
    let life = 0;
    place.onStart = (member) => this.#tell({ kind: 'started', member, life: ++life });
    const polling = new AbortController();
    const workload = this.#workload();
    try {
      await Promise.all(place.initial.map((id) => place.start(id)));
      await this.#view.leader(formMsMax);
      await this.#view.whole(place.initial, formMsMax);
      const formMs = this.#world.monotonicMs();
      const polled = this.#poll(polling.signal);
      const before = await this.#usage();
      workload.start();
      for (const fault of this.#options.faults) {
        if (this.#voidBecause !== '' || this.#violations.length > 0 || this.#options.isInterrupted?.() === true) break;
        await this.#inject(fault);
      }
      this.#tell({ kind: 'phase', phase: 'liveness' });
      const settled = await this.#settle(workload);
      const usage = grownMost(before, await this.#usage());
      this.#judgeGrowth(usage);
      polling.abort();
      await polled;
      const startsMs = await startsOf(place);
      const judgement = settled === undefined ? unjudged : await this.#judgeOrSay(settled);
      return {
        plan,
        place: place.name,
        formMs,
        durationMs: this.#world.monotonicMs(),
        faults: this.#results,
        operations: { ...this.#recorder.counts },
        watchSteps: this.#recorder.watchSteps,
        startsMs,
        voidBecause: this.#voidBecause || judgement.undecided,
        violations: [...this.#violations, ...judgement.violations],
        undecided: judgement.undecided,
        history: judgement.history,
        slices: this.#pace.slices,
        usage,
      };
    } finally {
      polling.abort();
      workload.end();
      this.#operator.close();
      this.#view.close();
      this.#world.end();
    }
  }

  get #addresses(): string[] {
    return this.#options.place.initial.map((id) => this.#options.place.clientAddressOf(id));
  }

  #workload(): Workload {
    const { seed, actionsPerSecond, faults } = this.#options.plan;
    const loadMsMax = Math.max(loadMsMin, faults.length * loadMsPerFault);
    const slices = loadMsMax / loadSliceMs;
    return new Workload({
      seed,
      world: this.#world,
      wire: new GrpcWire(),
      recorder: this.#recorder,
      addresses: this.#addresses,
      mix: { ...work, actions: (actionsPerSecond * loadMsMax) / 1_000 },
      durationMs: loadMsMax,
      slices,
      steadyClients,
      onFault: (text) => this.#violations.push({ checker: 'client', text }),
    });
  }

  #tell(event: SimEvent): void {
    if (event.kind === 'watched' && event.step.kind !== 'progress') this.#watchedMs = this.#world.monotonicMs();
    this.#record.tell(event);
    this.#pace.see(this.#world.monotonicMs(), event);
  }

  /** Polls the members' states for comparison with the log. Each new term counts as a leader change. */
  async #poll(signal: AbortSignal): Promise<void> {
    let term = 0;
    while (!signal.aborted) {
      await this.#view.statuses();
      for (; term < this.#view.term; term++) {
        const role = {
          member: '',
          life: 1,
          term: term + 1,
          role: 'leader',
          leader: '',
          ownTermCommitted: true,
        } as const;
        this.#tell({ kind: 'role', ...role });
      }
      await this.#world.sleep(pollMs);
    }
  }

  async #inject(fault: Fault): Promise<void> {
    const rateBefore = await this.#warm();
    if (rateBefore === undefined) {
      this.#voidBecause = `fewer than ${warmOperations} operations succeeded in ${warmMsMax} ms before ${fault.name}`;
      return;
    }
    const { onProgress } = this.#options;
    const beginMs = this.#world.monotonicMs();
    const done = await this.#do(fault);
    if (done === undefined) return;
    const { injected, evidence, healMs } = done;
    if (evidence === '') this.#voidBecause = `nothing shows that ${fault.name} happened (${injected.text})`;
    const healedMs = this.#world.monotonicMs();
    await this.#recover(fault, injected);
    const wellMs = this.#world.monotonicMs();
    const gap = this.#pace.longestGap(beginMs, wellMs);
    const result: FaultResult = {
      name: fault.name,
      text: injected.text,
      beginMs,
      healMs,
      recoveryMs: wellMs - healedMs,
      unavailableMs: gap.ms,
      unavailableFromMs: gap.fromMs,
      begunMeanwhile: this.#pace.begun(gap.fromMs, gap.fromMs + gap.ms),
      rateBefore,
      evidence,
    };
    this.#results.push(result);
    onProgress(
      `${fault.name}: ${injected.text}; ${rateBefore} operations/s before, ` +
        `${Math.round(result.unavailableMs)} ms without a write (${result.begunMeanwhile} operations begun), ` +
        `well ${Math.round(result.recoveryMs)} ms after the heal; ${evidence === '' ? 'VOID' : evidence}`,
    );
  }

  /** Injects, holds and heals a fault. Returns undefined if that fails, which ends the run. */
  async #do(fault: Fault) {
    let injected: Injected | undefined;
    try {
      injected = await fault.begin(this.#context());
      const begunMs = this.#world.monotonicMs();
      await this.#world.sleep(injected.holdMs);
      // This may wait a long time for one member to notice the fault, while the others keep serving.
      const evidence = await injected.evidence();
      const healMs = this.#world.monotonicMs();
      const mustWrite = fault.keepsMajority === true && healMs - begunMs >= heldMsMin;
      if (mustWrite && this.#pace.writesSince(healMs - silentMsMax) === 0) {
        const text = `${injected.text}: a majority is there, and no write was acknowledged for ${silentMsMax} ms`;
        this.#violations.push({ checker: 'availability', text });
      }
      await injected.heal();
      return { injected, evidence, healMs };
    } catch (error) {
      this.#isBroken = true;
      const text = `${fault.name} (${injected?.text ?? 'not begun in full'}): ${reasonOf(error)}`;
      // A member's timeout is a violation; a harness failure is not.
      if (error instanceof WaitTimeoutError) this.#violations.push({ checker: 'recovery', text });
      else this.#voidBecause = text;
      return undefined;
    }
  }

  /** Resolves with the current rate once enough operations have succeeded, or with undefined if they do not. */
  async #warm(): Promise<number | undefined> {
    const startMs = this.#world.monotonicMs();
    for (;;) {
      await this.#world.sleep(250);
      const nowMs = this.#world.monotonicMs();
      const isWarm = nowMs - startMs >= rateWindowMs && this.#pace.succeeded(startMs, nowMs) >= warmOperations;
      if (isWarm) return Math.round(this.#pace.rate(nowMs - rateWindowMs, nowMs));
      if (nowMs - startMs > warmMsMax) return undefined;
    }
  }

  async #recover(fault: Fault, { text }: Injected): Promise<void> {
    const { initial } = this.#options.place;
    const sinceMs = this.#world.monotonicMs();
    try {
      await this.#view.whole(initial, recoveryMsMax);
      await this.#writesSince(sinceMs);
    } catch (error) {
      this.#isBroken = true;
      const said = await this.#lastWords();
      this.#violations.push({
        checker: 'recovery',
        text: `after ${fault.name} (${text}): ${reasonOf(error)}\n${said}`,
      });
    }
  }

  async #writesSince(ms: number): Promise<void> {
    await until(() => this.#pace.writesSince(ms) >= 10, 'acknowledged writes', recoveryMsMax);
  }

  #context(): FaultContext {
    return {
      place: this.#options.place,
      view: this.#view,
      random: this.#random,
      operator: this.#operator,
      spare: () => {
        const { ids, initial } = this.#options.place;
        return must(ids[initial.length + this.#spares++], 'a member that has never run');
      },
      sleep: (ms) => this.#world.sleep(ms),
      writesFlow: () => this.#writesSince(this.#world.monotonicMs()),
    };
  }

  /** Stops the load, then waits until all calls finish, the members converge and every watch catches up. */
  async #settle(workload: Workload): Promise<Settled | undefined> {
    // The log of a member that did not recover cannot be compared with the others.
    if (this.#isBroken) return undefined;
    const { initial } = this.#options.place;
    workload.mend();
    const mendedMs = this.#world.monotonicMs();
    await this.#orViolation('progress', () =>
      until(() => this.#recorder.open.size === 0, 'every call to end', answerMsMax),
    );
    for (let tries = 0; ; tries++) {
      const before = await this.#orViolation('replicas', () => this.#view.equal(initial, recoveryMsMax));
      await this.#orViolation('watches', () => this.#allRead(workload, before?.revision ?? 0, mendedMs));
      const first = this.#record.events.length;
      workload.tellHoldings();
      // Copy now: later events may report changes past the final index, such as a timed drain ending.
      const events = [...this.#record.events];
      const after = await this.#orViolation('replicas', () => this.#view.equal(initial, recoveryMsMax));
      // Even without convergence, check one member's log against the clients' responses.
      if (before === undefined || after === undefined) {
        const end = await this.#view.appliedByAll(initial);
        return end === undefined ? undefined : { end, events };
      }
      const end = after.index;
      if (end === before.index) return { end, events };
      if (tries === settleTriesMax) {
        this.#violations.push({ checker: 'progress', text: `after ${tries} looks the state still moves without load` });
        return { end, events };
      }
      // A lease expired meanwhile, so the clients' views are from different moments. Keep all other events.
      const told = this.#record.events.splice(first).filter(({ event }) => event.kind !== 'holds');
      this.#record.events.push(...told);
    }
  }

  /** Waits until every watch has reached `revision` and gone idle. */
  async #allRead(workload: Workload, revision: number, mendedMs: number): Promise<void> {
    try {
      await until(
        () => {
          const nowMs = this.#world.monotonicMs();
          if (nowMs - mendedMs <= calmMsMin || nowMs - this.#watchedMs <= silenceMs) return false;
          return workload.behind(revision).length === 0;
        },
        'every watch to be told everything',
        recoveryMsMax,
      );
    } catch (error) {
      const behind = workload.behind(revision).join(', ');
      throw new Error(`${reasonOf(error)}: the state is at revision ${revision}, ${behind}`, { cause: error });
    }
  }

  /** Returns each member's last unusual log lines. */
  async #lastWords(): Promise<string> {
    const { place } = this.#options;
    const said = await Promise.all(
      place.initial.map(async (id) => {
        const lines = (await place.logOf(id)).trimEnd().split('\n');
        const last = lines.filter((line) => !line.includes('"level":"info"')).slice(-3);
        return `${id}: ${(await place.isRunning(id)) ? 'runs' : 'has ended'}\n${last.join('\n')}`;
      }),
    );
    return said.join('\n');
  }

  /** Records a violation and returns undefined on timeout. */
  async #orViolation<T>(checker: string, wait: () => Promise<T>): Promise<T | undefined> {
    try {
      return await wait();
    } catch (error) {
      this.#violations.push({ checker, text: reasonOf(error) });
      return undefined;
    }
  }

  #judgeGrowth({ residentBytes, handles }: RunResult['usage']): void {
    const [grownBytes, grownHandles] = [residentBytes[1] - residentBytes[0], handles[1] - handles[0]];
    if (grownBytes <= grownBytesMax && grownHandles <= grownHandlesMax) return;
    const text = `a member grew by ${grownBytes} bytes, one by ${grownHandles} handles`;
    this.#violations.push({ checker: 'growth', text });
  }

  /** Reports an unreadable or truncated log as a violation instead of throwing. */
  async #judgeOrSay(settled: Settled): Promise<Judgement> {
    try {
      return await this.#judge(settled);
    } catch (error) {
      return { ...unjudged, violations: [{ checker: 'log', text: reasonOf(error) }] };
    }
  }

  async #judge({ end, events }: Settled): Promise<Judgement> {
    const { place, directory } = this.#options;
    const [member = ''] = place.initial;
    await Promise.all(place.initial.map((id) => place.end(id, 'SIGKILL')));
    const copy = join(directory, 'log-copy');
    try {
      await place.copyData(member, copy);
      const log = await readCommittedLog(copy, member, end);
      return judge({ events, states: this.#view.states }, log);
    } finally {
      rmSync(copy, { recursive: true, force: true });
    }
  }

  async #usage(): Promise<Map<string, Usage>> {
    const { place } = this.#options;
    const all = await Promise.all(place.initial.map(async (id) => [id, await usageOf(place, id)] as const));
    return new Map(all.filter((pair): pair is readonly [string, Usage] => pair[1] !== undefined));
  }
}

function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

function grownMost(before: ReadonlyMap<string, Usage>, after: ReadonlyMap<string, Usage>): RunResult['usage'] {
  const pairs = [...before].flatMap(([id, first]) => {
    const last = after.get(id);
    return last === undefined ? [] : [{ first, last }];
  });
  const most = (of: (usage: Usage) => number): [number, number] => {
    const [grown] = pairs.toSorted((one, other) => growth(other, of) - growth(one, of));
    return grown === undefined ? [0, 0] : [of(grown.first), of(grown.last)];
  };
  return { residentBytes: most(({ residentBytes }) => residentBytes), handles: most(({ handles }) => handles) };
}

function growth(
  { first, last }: { readonly first: Usage; readonly last: Usage },
  of: (usage: Usage) => number,
): number {
  return of(last) - of(first);
}
