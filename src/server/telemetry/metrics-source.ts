import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../daemon/telemetry/logger.ts';
import { remoteCounts } from '../../registry/api/traffic/fallback-reports.ts';
import { countOverdueRoutes } from '../../registry/api/traffic/policies.ts';
import { configTableName } from '../../core/state-machine/tables/config-table.ts';
import { sizeOfKeys } from '../../core/state-machine/tables/key-sessions.ts';
import { withSilences } from '../../registry/problems/silences.ts';
import type { Member } from '../member.ts';
import type { MetricsSource } from './metrics.ts';

export function metricsSource(member: Member, clock: Clock, log: Log): MetricsSource {
  return {
    status: () => member.status(),
    counts: () => member.replica.state.counts(),
    stateBytes: () => member.replica.state.storedBytes,
    configSize: () => sizeOfKeys(member.replica.state.table(configTableName)),
    outages: () => member.traffic.outages.counts(),
    overdueRoutes: () => countOverdueRoutes(member.replica.state, clock.wallMs()),
    remotes: () => remoteCounts(member.clusters),
    watchCounts: () => {
      const counts = member.hub.counts();
      return { ...counts, watches: counts.watches + member.traffic.follows.size };
    },
    callsInFlight: () => member.callsInFlight,
    quotas: () => member.quotas.all,
    droppedLogLines: () => log.droppedLines(),
    problems: () => {
      const { gaps, problems } = member.problems.whole();
      return { gaps, problems: withSilences(problems, member.replica.state, clock.wallMs()) };
    },
  };
}
