import { unreachable } from '../../base/assert.ts';
import type { ReplicaEvent } from '../../core/replica/events.ts';
import type { MemberMetrics } from './metrics.ts';

/** These are covered by the status on each scrape, or only logged. */
const uncounted = [
  'forward-failed',
  'forming',
  'formed',
  'recovered',
  'state-restored',
  'startup-cache-skipped',
  'connected',
  'membership',
  'feature-level',
  'transferred',
  'joined',
  'rejoins',
  'place-refused',
  'removed',
  'suspected',
  'disk-nearly-full',
  'disk-has-room',
  'writes-limited',
  'writes-unlimited',
  'memory-nearly-full',
  'memory-recovered',
  'memory-limited',
  'memory-unlimited',
  'skip-asked',
  'skip-refused',
  'skip-void',
  'skip-over',
  'entry-skipped',
  'command-skipped',
] as const;

function isUncounted(event: ReplicaEvent): event is Extract<ReplicaEvent, { kind: (typeof uncounted)[number] }> {
  return uncounted.some((kind) => kind === event.kind);
}

/** Both the events and the labels are released names. */
const corruptParts = { 'record-mended': 'mark', 'log-damaged': 'log', 'log-unreadable': 'log', 'state-lost': 'state' };

export function isCorruption(event: ReplicaEvent): event is Extract<ReplicaEvent, { kind: keyof typeof corruptParts }> {
  return Object.hasOwn(corruptParts, event.kind);
}

/** Counts one event of the replica. */
export function countReplicaEvent(metrics: MemberMetrics, event: ReplicaEvent): void {
  if (isUncounted(event)) return;
  if (isCorruption(event)) return metrics.corruptions.inc({ part: corruptParts[event.kind] });
  switch (event.kind) {
    case 'role':
      return metrics.roleChanges.inc({ role: event.role });
    case 'leading':
      return metrics.leaderships.inc();
    case 'stalled':
      return metrics.stalls.inc();
    case 'two-clusters':
      return metrics.otherClusters.inc();
    case 'unreachable':
      return metrics.peerFailures.inc({ peer: event.peer });
    case 'expired':
      return metrics.expiredLeases.inc(event.leases);
    case 'flushed':
      metrics.flushSeconds.observe(event.ms / 1_000);
      return metrics.flushedKeys.inc(event.keys);
    case 'compacted':
      return metrics.compactions.inc();
    case 'snapshot-sent':
    case 'snapshot-failed':
    case 'snapshot-receiving':
    case 'snapshot-installed':
      return metrics.snapshots.inc({ event: event.kind.replace('snapshot-', '') });
    case 'hashes-compared':
      return metrics.hashComparisons.inc();
    case 'fenced':
      return metrics.hashMismatches.inc({ kind: 'fenced' });
    case 'hash-split':
      return metrics.hashMismatches.inc({ kind: 'split' });
    case 'malformed-forward':
      return metrics.malformedForwards.inc();
    default:
      return unreachable(event);
  }
}
