import { formatBytes } from '../../base/text/quantities.ts';
import { memoryThresholds } from '../limits/memory-limits.ts';
import { expiryWarning } from '../security/certificate-age.ts';
import { thresholds } from './thresholds.ts';

/** The part of a member's status that describes its resources. */
export interface MemberResources {
  readonly diskFreeBytes: number;
  readonly memoryBudgetBytes: number;
  readonly memoryUsedBytes: number;
  readonly memoryLimited: boolean;
  readonly writesLimited: boolean;
  readonly backupError: string;
  readonly certificateExpiresMs: number;
  readonly certificateValidFromMs?: number | undefined;
}

type ResourceKind =
  | 'backup-failed'
  | 'certificate-expires'
  | 'disk-nearly-full'
  | 'memory-limited'
  | 'memory-nearly-full'
  | 'writes-limited';

/** Each text follows "member ID". Members apply these rules for their list, and `rollcall status` for its verdict. */
export function* resourceProblems(
  member: MemberResources,
  nowMs: number,
): Generator<readonly [ResourceKind, text: string, detail?: string]> {
  const { backupError, diskFreeBytes, memoryBudgetBytes: budget, memoryUsedBytes: used } = member;
  if (diskFreeBytes < thresholds.diskFreeBytes)
    yield ['disk-nearly-full', `has ${formatBytes(diskFreeBytes)} of free disk left`];
  if (budget > 0 && used >= memoryThresholds(budget).warnBytes)
    yield ['memory-nearly-full', `uses ${formatBytes(used)} of its memory budget of ${formatBytes(budget)}`];
  if (member.memoryLimited) yield ['memory-limited', 'leads, and rejects new data for lack of memory'];
  if (member.writesLimited)
    yield ['writes-limited', 'leads, and refuses writes that need room', 'too few members have it on their disks'];
  if (backupError !== '') yield ['backup-failed', 'failed to write its scheduled backup', backupError];
  const { certificateExpiresMs: expiresMs, certificateValidFromMs: validFromMs = 0 } = member;
  const expiry = expiresMs === 0 ? undefined : expiryWarning({ expiresMs, validFromMs }, nowMs);
  if (expiry !== undefined) yield ['certificate-expires', `has a certificate that ${expiry.problem}`];
}
