import { unreachable } from '../../base/assert.ts';
import type { ReplicaEvent } from '../../core/replica/events.ts';
import type { MemberMetrics } from './metrics.ts';

/** Counts one event of the replica. */
export function countReplicaEvent(metrics: MemberMetrics, event: ReplicaEvent): void {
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
    case 'record-mended':
      return metrics.damages.inc({ part: 'mark' });
    case 'log-damaged':
    case 'log-unreadable':
      return metrics.damages.inc({ part: 'log' });
    case 'state-lost':
      return metrics.damages.inc({ part: 'state' });
    case 'hash-split':
      return metrics.hashMismatches.inc({ kind: 'split' });
    case 'malformed-forward':
      return metrics.malformedForwards.inc();
    // These are covered by the status on each scrape, or only logged.
    case 'forward-failed':
    case 'forming':
    case 'formed':
    case 'recovered':
    case 'state-restored':
    case 'connected':
    case 'membership':
    case 'feature-level':
    case 'transferred':
    case 'joined':
    case 'rejoins':
    case 'place-refused':
    case 'removed':
    case 'suspected':
    case 'disk-nearly-full':
    case 'disk-has-room':
    case 'writes-limited':
    case 'writes-unlimited':
    case 'memory-nearly-full':
    case 'memory-recovered':
    case 'memory-limited':
    case 'memory-unlimited':
    case 'skip-asked':
    case 'skip-refused':
    case 'skip-void':
    case 'skip-over':
    case 'entry-skipped':
    case 'command-skipped':
      return;
    default:
      return unreachable(event);
  }
}
