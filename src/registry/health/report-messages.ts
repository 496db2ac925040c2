import { peerMessage } from '../../base/encoding/peer-message.ts';
import { fields, flag, text, variant, varint } from '../../base/encoding/record-shape.ts';
import type { InstanceName } from '../../core/state-machine/types.ts';
import type { HealthReport } from './types.ts';

// The `health` request: a member forwards a service's TTL report to the leader.

/** Why the leader rejects a report. */
type ReportProblem =
  /** The instance is not registered. */
  | { readonly kind: 'absent' }
  /** The instance has no TTL check. */
  | { readonly kind: 'other-check' }
  | { readonly kind: 'other-incarnation'; readonly incarnation: number };

export type ReportResponse = { readonly kind: 'taken'; readonly ttlMs: number } | ReportProblem;

export const reportRequest = peerMessage(
  'report of a service',
  fields<HealthReport>({
    name: fields<InstanceName>({ namespace: text, service: text, id: text }),
    failing: flag,
    incarnation: varint,
  }),
);

export const reportResponse = peerMessage(
  'answer to a report',
  variant<ReportResponse>('answer to a report', {
    taken: fields({ ttlMs: varint }),
    absent: fields({}),
    'other-check': fields({}),
    'other-incarnation': fields({ incarnation: varint }),
  }),
);
