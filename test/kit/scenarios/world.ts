import { join } from 'node:path';
import { sleep } from '../fixtures/waiting.ts';
import { type Caller, type CallerKind, isSelected, type Target } from './callers/caller.ts';
import { Arrivals } from './rig/arrivals.ts';
import { dnsTtlSeconds, type Members } from './rig/members.ts';
import { Providers } from './rig/providers.ts';
import { eventually, messageOf } from './rig/waiting.ts';
import { Workspace } from './rig/workspace.ts';
import type { Tally } from './tally.ts';

/** How one caller did in one scenario. */
export interface Verdict {
  failure?: string;
  /** For each known limit that was tried: how it showed, or null if the caller passed after all. */
  readonly limits: Record<string, string | null>;
  /** The last sample of each step that counts calls. */
  readonly counts: Record<string, { readonly calls: number; readonly failed: number }>;
  /** The percentage of lost calls in each step `measure`, by its feature. */
  readonly lostPercent: Record<string, number>;
  /** The result of each step `busiest`, by its name. */
  readonly busiestPercent: Record<string, number>;
}

export interface Participant {
  readonly kind: CallerKind;
  readonly workspace: Workspace;
  readonly verdict: Verdict;
  caller?: Caller | undefined;
  /** Ends the calls of `startCalls`. */
  stopCalls?: (() => Promise<Tally>) | undefined;
}

export interface Scope {
  readonly callers: readonly string[];
  readonly feature?: string | undefined;
  /** Repeat the check for this long, until it passes. */
  readonly waitTimeoutMs?: number | undefined;
  /** The longest pause between two repetitions. */
  readonly pauseMsMax?: number;
}

interface Setup {
  readonly directory: string;
  readonly target: Target;
  readonly limits: Readonly<Record<string, readonly string[]>>;
  readonly log: (line: string) => void;
}

/** Everything that the steps of one scenario act on. */
export class World {
  /** The current step, for messages. */
  step = 'start';
  readonly setup: Setup;
  readonly members: Members;
  readonly arrivals = new Arrivals();
  readonly providers: Providers;
  readonly participants: readonly Participant[];

  constructor(setup: Setup, members: Members, kinds: readonly CallerKind[]) {
    this.setup = setup;
    this.members = members;
    this.providers = new Providers(members, this.arrivals);
    this.participants = kinds.map((kind) => ({
      kind,
      workspace: new Workspace(join(setup.directory, kind.name)),
      verdict: { limits: {}, counts: {}, lostPercent: {}, busiestPercent: {} },
    }));
  }

  /** Runs `check` for the callers side by side. One that fails it leaves the scenario, unless that is a known limit. */
  async judge(
    { callers, feature = '', waitTimeoutMs = 0, pauseMsMax }: Scope,
    check: (participant: Participant) => Promise<void> | void,
  ): Promise<void> {
    const run = async (participant: Participant): Promise<void> => {
      const { kind, verdict } = participant;
      const isLimit = isSelected(kind, this.setup.limits[feature] ?? []);
      // An expected failure gets one attempt, after caches have expired.
      if (isLimit && waitTimeoutMs > 0) await sleep(1_500 * dnsTtlSeconds);
      const timeoutMs = isLimit ? 0 : waitTimeoutMs;
      const failure = await eventually(() => check(participant), timeoutMs, pauseMsMax).then(
        () => null,
        (error) => `${this.step}: ${messageOf(error)}`,
      );
      if (isLimit) verdict.limits[feature] ??= failure;
      else if (failure !== null) {
        verdict.failure = failure;
        await this.kill(participant);
      }
    };
    const active = this.participants.filter(
      ({ kind, verdict }) => isSelected(kind, callers) && verdict.failure === undefined,
    );
    await Promise.all(active.map(run));
  }

  async start(participant: Participant): Promise<void> {
    if (participant.caller !== undefined) throw new Error('the caller is already running');
    const { kind, workspace } = participant;
    const { arrivals, members, providers, setup } = this;
    participant.caller = await kind.start({
      name: kind.name,
      target: setup.target,
      members,
      providers,
      arrivals,
      workspace,
    });
  }

  async kill(participant: Participant): Promise<void> {
    void participant.stopCalls?.();
    participant.caller = undefined;
    await participant.workspace.close();
  }

  async close(): Promise<void> {
    await Promise.all(this.participants.map((participant) => this.kill(participant)));
    this.providers.close();
    await this.members.close();
  }
}
