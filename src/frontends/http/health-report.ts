import { unknownAgeMs } from '../../core/replica/serving/freshness.ts';
import type { ReplicaStatus } from '../../core/replica/types.ts';

/** Why a member does not serve. */
type NotServingReason =
  'forming' | 'starting' | 'stopping' | 'failed' | 'fenced' | 'repairing' | 'no-leader' | 'apply-lag';

/** The /healthz response. It contains no client data. */
export interface HealthReport {
  readonly serving: boolean;
  /** Undefined while serving. */
  readonly reason: NotServingReason | undefined;
  /** Human-readable explanation. */
  readonly message: string;
  readonly member: string;
  readonly role: string;
  readonly leader: string;
  readonly term: number;
  readonly revision: number;
  readonly commit: number;
  readonly applied: number;
}

/** A member with more unapplied committed entries than this is reported as not serving. */
export const applyLagEntriesMax = 10_000;

/** Whether a member serves linearizable calls as far as it knows itself, and if not, why. */
export function healthOf(status: ReplicaStatus): HealthReport {
  const { memberId, role, leader, term, revision, commit, applied } = status;
  const trouble = troubleOf(status);
  return {
    serving: trouble === undefined,
    reason: trouble?.reason,
    message: trouble?.message ?? 'serving',
    member: memberId,
    role,
    leader,
    term,
    revision,
    commit,
    applied,
  };
}

/** The report for a member that cannot open its data directory yet. */
export function waitingHealth(member: string, waitsFor: string): HealthReport {
  const position = { term: 0, revision: 0, commit: 0, applied: 0 };
  const message = `waits for ${waitsFor}`;
  return { serving: false, reason: 'starting', message, member, role: 'follower', leader: '', ...position };
}

/**
 * Whether a member should receive traffic. It keeps serving stale reads after losing its leader. After startup it must
 * first hear from a leader, so that a rolling restart waits for it.
 */
export function isReady({ reason }: HealthReport, ageMs: number): boolean {
  return reason === undefined || (reason === 'no-leader' && ageMs !== unknownAgeMs);
}

interface Trouble {
  readonly reason: NotServingReason;
  readonly message: string;
}

function troubleOf(status: ReplicaStatus): Trouble | undefined {
  const { phase, waitingFor, fenced, leader, commit, applied } = status;
  if (phase === 'forming') {
    return { reason: 'forming', message: waitingFor === '' ? 'starting' : `waits for ${waitingFor}` };
  }
  if (phase === 'starting') return { reason: 'starting', message: 'reading its data directory' };
  if (phase === 'stopping') return { reason: 'stopping', message: 'stopping; use another member' };
  if (phase === 'failed') return { reason: 'failed', message: 'the member has failed; see its log' };
  if (fenced) return { reason: 'fenced', message: 'its state differs from that of the majority, so it serves nothing' };
  if (waitingFor !== '') return { reason: 'repairing', message: `waits for ${waitingFor}` };
  if (leader === '') return { reason: 'no-leader', message: 'no leader is known; stale reads only' };
  const lag = commit - applied;
  if (lag <= applyLagEntriesMax) return undefined;
  return { reason: 'apply-lag', message: `${lag} committed entries are not applied yet` };
}
