import { AcknowledgedWrites } from '../../simulator/checkers/acknowledged.ts';
import { SessionInstanceChecker } from '../../simulator/checkers/session-instances.ts';
import { SeenRevisions } from '../../simulator/checkers/seen-revisions.ts';
import { Leases } from '../../simulator/checkers/leases.ts';
import { type Applied, Ledger } from '../../simulator/checkers/ledger.ts';
import { Linearizability } from '../../simulator/checkers/linearizability.ts';
import { Reads } from '../../simulator/checkers/reads.ts';
import { Rejections } from '../../simulator/checkers/rejections.ts';
import { Sessions } from '../../simulator/checkers/sessions.ts';
import { StateSafety } from '../../simulator/checkers/state-safety.ts';
import { WrongDirectories } from '../../simulator/checkers/wrong-directories.ts';
import { Values } from '../../simulator/checkers/values.ts';
import { defaultResetLimits, Watches } from '../../simulator/checkers/watches.ts';
import type { InstanceOperation } from '../../simulator/linearizability/types.ts';
import type { Observer, RunView, SimEvent } from '../../simulator/types.ts';
import type { Recorded, RunRecord, StateReport } from './run-record.ts';

/** Describes a violated guarantee. */
export interface Violation {
  readonly checker: string;
  readonly text: string;
}

export interface Judgement {
  readonly violations: readonly Violation[];
  /** Why linearizability could not be decided for a key, or ''. */
  readonly undecided: string;
  /** The clients' requests and responses, for external linearizability checkers. See writeHistory. */
  readonly history: readonly InstanceOperation[];
}

/** Enough to see what is wrong: the first is mostly the cause of the others. */
const violationsMax = 20;

/** The tolerance for a member's tick-based timing. Real clocks drift far less. */
const clockRateMax = 1.01;
const clockRateMin = 0.99;

/**
 * Runs the simulator's checkers on all client responses against one member's committed log, which they get in full
 * first. Apply times are not observable, so an entry counts as applied when a client first saw its revision. This
 * misses errors smaller than that delay, but gives no false positives.
 */
export function judge({ events, states }: RunRecord, log: readonly Applied[]): Judgement {
  const violations: Violation[] = [];
  const clock = { nowMs: 0 };
  const view: RunView = {
    get nowMs() {
      return clock.nowMs;
    },
    clockRateMax,
    clockRateMin,
    breach: (checker, text) => {
      if (violations.length < violationsMax) violations.push({ checker, text });
    },
  };
  const ledger = new Ledger();
  const strangers = new WrongDirectories();
  const horizon = new SeenRevisions(view);
  const safety = new StateSafety(view, ledger, strangers);
  const shownAtMs = firstShown(events);
  let revision = 0;
  for (const applied of log) {
    // An entry that changed no instance was applied no later than a client saw the next change.
    const shown = applied.revision > revision ? applied.revision : revision + 1;
    clock.nowMs = Math.max(clock.nowMs, shownAtMs(shown));
    safety.see(applied);
    revision = applied.revision;
  }
  compareStates(states, ledger, view);
  const linearizability = new Linearizability(view, ledger);
  const observers: Observer[] = [
    new AcknowledgedWrites(view, ledger, horizon),
    new Reads(view, ledger, horizon),
    new Values(view, ledger),
    new Rejections(view, ledger, horizon),
    new Leases(view, ledger),
    new Sessions(view, ledger),
    new SessionInstanceChecker(view, ledger),
    new Watches(view, ledger, horizon, defaultResetLimits),
    linearizability,
    horizon,
  ];
  const tell = (event: SimEvent): void => {
    for (const observer of observers) observer.see(event);
  };
  for (const { atMs, event } of events) {
    clock.nowMs = atMs;
    tell(event);
  }
  const last = log.at(-1);
  // Trigger the checkers that scan the changes, now that they have seen all requests.
  if (last !== undefined) tell(last);
  for (const observer of observers) observer.atEnd?.();
  return { violations, undecided: linearizability.undecided, history: linearizability.history() };
}

/** Returns a lookup of when any client first saw a revision or a later one. Defaults to the end of the run. */
function firstShown(events: readonly Recorded[]): (revision: number) => number {
  const steps: { readonly revision: number; readonly atMs: number }[] = [];
  for (const { atMs, event } of events) {
    const revision = shownBy(event);
    if (revision > (steps.at(-1)?.revision ?? 0)) steps.push({ revision, atMs });
  }
  let at = 0;
  return (revision) => {
    while ((steps[at]?.revision ?? Number.POSITIVE_INFINITY) < revision) at++;
    return steps[at]?.atMs ?? events.at(-1)?.atMs ?? 0;
  };
}

function shownBy(event: SimEvent): number {
  if (event.kind === 'watched') return event.step.to;
  return event.kind === 'returned' && event.operation.outcome?.kind === 'ok' ? event.operation.outcome.revision : 0;
}

/** Checks the members' reported states against the log: equal indexes must have equal states. */
function compareStates(states: readonly StateReport[], ledger: Ledger, view: RunView): void {
  for (const { member, appliedIndex, stateHash } of states) {
    if (appliedIndex === 0 || appliedIndex > ledger.index) continue;
    const expected = ledger.hashAt(appliedIndex);
    if (stateHash === expected) continue;
    view.breach('state-hash', `member ${member} said ${stateHash} at index ${appliedIndex}, the log gives ${expected}`);
  }
}
