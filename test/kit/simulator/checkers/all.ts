import { type StateMachineLimits, stateMachineLimits } from '../../../../src/core/state-machine/types.ts';
import type { Observer, RunView } from '../types.ts';
import { AcknowledgedWrites } from './acknowledged.ts';
import { DrainChecker } from './drains.ts';
import { ConsulIndexes } from './consul-indexes.ts';
import { ConsulLinearizability } from './consul-linearizability.ts';
import { FeatureLevels } from './feature-levels.ts';
import { SessionInstanceChecker } from './session-instances.ts';
import { SeenRevisions } from './seen-revisions.ts';
import { Leases } from './leases.ts';
import { LeaseTime, type Pauses } from './lease-time.ts';
import { Ledger } from './ledger.ts';
import { Linearizability } from './linearizability.ts';
import { Locks } from './locks.ts';
import { Progress } from './progress.ts';
import { CommittedEntries } from './raft-commit.ts';
import { RaftLogs } from './raft-log.ts';
import { RaftPromises } from './raft-promises.ts';
import { Reads } from './reads.ts';
import { Rejections } from './rejections.ts';
import { Renewals } from './renewals.ts';
import { Sessions } from './sessions.ts';
import { StateSafety } from './state-safety.ts';
import { SettingCalls } from './setting-calls.ts';
import { SettingWatches, type VersionsAtEnd } from './setting-watches.ts';
import { WrongDirectories } from './wrong-directories.ts';
import { Values } from './values.ts';
import { HealthChecks } from './health-checks.ts';
import { defaultResetLimits, type ResetLimits, Watches } from './watches.ts';
import { GuardChecker } from './guards.ts';
import { WarmUpChecker } from './warm-ups.ts';
import { MissingChecker } from './missing.ts';

const noPauses: Pauses = { tickMs: 1, of: () => ({ ms: 0, count: 0 }) };

export interface CheckerOptions {
  /** Lower for runs with smaller histories or queues. Default: the limits of a real member. */
  readonly resetBounds?: ResetLimits;
  /** When members were paused. Default: never. */
  readonly pauses?: Pauses;
  /** The final versions of the configuration keys. Default: no keys. */
  readonly versionsAtEnd?: VersionsAtEnd;
  /** The members' state machine limits. Default: the production limits. */
  readonly limits?: StateMachineLimits;
}

/**
 * Creates the checkers of all user-facing guarantees. Each must receive every event, in list order: the first ones
 * record data that the others read, and the last one counts the events that they have checked.
 */
export function allCheckers(view: RunView, options: CheckerOptions = {}): Observer[] {
  const { limits = stateMachineLimits } = options;
  const ledger = new Ledger();
  const strangers = new WrongDirectories();
  const horizon = new SeenRevisions(view);
  const committed = new CommittedEntries();
  const logs = new RaftLogs(view, committed);
  const missing = new MissingChecker(view, ledger, limits);
  return [
    strangers,
    new StateSafety(view, ledger, strangers),
    logs,
    new RaftPromises(view, committed, logs, strangers),
    new AcknowledgedWrites(view, ledger, horizon),
    new Reads(view, ledger, horizon),
    new Values(view, ledger),
    new Rejections(view, ledger, horizon),
    new Leases(view, ledger),
    new LeaseTime(view, ledger, options.pauses ?? noPauses),
    new Renewals(view),
    new Sessions(view, ledger),
    new SessionInstanceChecker(view, ledger),
    new Watches(view, ledger, horizon, options.resetBounds ?? defaultResetLimits),
    missing,
    new DrainChecker(view, ledger, horizon, missing),
    new GuardChecker(view, ledger),
    new WarmUpChecker(view, ledger),
    new SettingCalls(view, ledger, horizon, limits),
    new Locks(view, ledger),
    new SettingWatches(view, options.versionsAtEnd ?? (() => new Map()), limits),
    new HealthChecks(view, ledger),
    new FeatureLevels(view),
    new Progress(view, ledger),
    new Linearizability(view, ledger),
    new ConsulIndexes(view, options.pauses ?? noPauses),
    new ConsulLinearizability(view),
    horizon,
  ];
}
