import { RollcallError } from '../../domain/errors.ts';
import type { Replica } from '../../core/replica/types.ts';
import { instanceKey } from './checked-instances.ts';
import { reportResponse, reportRequest } from './report-messages.ts';
import type { HealthReport } from './types.ts';

/** Forwards a TTL report to the leader. See HealthReports.report. */
export async function forwardReport(
  replica: Pick<Replica, 'ask' | 'electionTimeoutMs' | 'status'>,
  report: HealthReport,
): Promise<{ readonly ttlMs: number }> {
  const { leader } = replica.status();
  const answer = leader === '' ? undefined : await replica.ask(leader, 'health', reportRequest.encode(report));
  const decoded = reportResponse.answerIn(answer);
  const name = instanceKey(report.name);
  switch (decoded?.kind) {
    case 'taken':
      return { ttlMs: decoded.ttlMs };
    case 'absent':
      throw new RollcallError('UNKNOWN_INSTANCE', `${name} is not registered`, { field: 'key.id' });
    case 'other-check':
      throw new RollcallError(
        'INVALID_FIELD',
        `key.id: ${name} has no TTL check; register it with one to report its health`,
        { field: 'key.id' },
      );
    case 'other-incarnation':
      throw new RollcallError('SUPERSEDED', `${name} is now incarnation ${decoded.incarnation}`, {
        field: 'incarnation',
      });
    case undefined:
      throw new RollcallError('NO_LEADER', 'no leader has accepted the report', {
        retryAfterMs: replica.electionTimeoutMs,
      });
  }
}
