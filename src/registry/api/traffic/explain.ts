import { peerMessage, type PeerMessage } from '../../../base/encoding/peer-message.ts';
import { fields, listOf, type Shape, text, varint } from '../../../base/encoding/record-shape.ts';
import { levelAllows } from '../../../domain/feature-levels.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { CheckReport, ChecksReport } from '../../health/types.ts';
import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import { isCallable, metaOf } from '../../../core/state-machine/codecs/view-codec.ts';
import { nameOf } from '../../../core/watch/view-reader.ts';
import { requestAll } from '../../../core/replica/request-all.ts';
import type { InstanceReport } from './traffic-types.ts';
import type { CallableSet, Choosable } from '../../../domain/routing/callable-set.ts';

// The `explain` request fetches another member's unreplicated data about instances. Ages are whole milliseconds.

/** Ids per request; the response has at most one lease and one check for each. */
const explainedIdsMax = 1_000;

interface ExplainPeerRequest {
  readonly namespace: string;
  readonly service: string;
  readonly ids: readonly string[];
}

interface ExplainedLease {
  /** The instance id. */
  readonly id: string;
  readonly ttlMs: number;
  /** Since the last renewal, or since this leader took over. */
  readonly ageMs: number;
}

interface ExplainPeerResponse {
  /** Only the leader has any. */
  readonly leases: readonly ExplainedLease[];
  /** Results for the instances that the responding member checks. */
  readonly checks: readonly CheckReport[];
}

const explainPeerRequest = peerMessage(
  'question for an explanation',
  fields<ExplainPeerRequest>({ namespace: text, service: text, ids: listOf(text, explainedIdsMax) }),
);

const checkFields = { id: text, ageMs: varint, failure: varint, refused: text };
const statusCode: Shape<number | undefined> = {
  write: (writer, status = 0) => varint.write(writer, status),
  read: (reader) => varint.read(reader),
};

const explainPeerResponse = responseWith(fields<Omit<CheckReport, 'httpStatus'>>(checkFields));
/** From the feature `check-status`. */
const explainStatusResponse = responseWith(fields<CheckReport>({ ...checkFields, httpStatus: statusCode }));

const responses = { explain: explainPeerResponse, 'explain-status': explainStatusResponse } as const;

/** Serves peer requests for the lease ages and check results that only this member has. */
export function serveExplainRequests(replica: Replica, checks: ChecksReport): void {
  for (const topic of ['explain', 'explain-status'] as const) {
    replica.onQuery(topic, async (_from, bytes) => {
      const query = explainPeerRequest.decode(bytes);
      const { ids, namespace, service } = query;
      return responses[topic].encode({
        leases: leasesOf(replica, query),
        checks: checks.checksOf(namespace, service, ids),
      });
    });
  }
}

/**
 * Collects all members' data about these instances.
 *
 * @param replaced Ids of instances that another registration supersedes.
 * @param withStatus Includes the status codes of HTTP checks.
 */
export async function explainInstances(
  replica: Replica,
  { namespace, service }: ServiceName,
  views: readonly Uint8Array[],
  replaced: ReadonlySet<string>,
  withStatus: boolean,
): Promise<InstanceReport[]> {
  const ids = views.map((view) => nameOf(view).id);
  if (ids.length === 0) return [];
  const topic = withStatus && levelAllows(replica.state.featureLevel, 'check-status') ? 'explain-status' : 'explain';
  const messages = { query: explainPeerRequest, response: responses[topic] };
  const replies = await requestAll(replica, topic, messages, { namespace, service, ids });
  const leases = new Map(replies.flatMap(({ response }) => response?.leases ?? []).map((lease) => [lease.id, lease]));
  const checks = replies.flatMap(({ member, response }) =>
    (response?.checks ?? []).map((check) => ({ member, ...check })),
  );
  const checksById = new Map<string, typeof checks>();
  for (const check of checks) checksById.set(check.id, [...(checksById.get(check.id) ?? []), check]);
  return views.map((view, i) => {
    const id = ids[i] ?? '';
    const callable = isCallable(view) && !replaced.has(id);
    return { view, callable, lease: leases.get(id), checks: checksById.get(id) ?? [] };
  });
}

/** The instances that yield to a newer registration: at their address, or since a restore. */
export function supersededIds({ instances, registered, replaced }: CallableSet<Choosable>): ReadonlySet<string> {
  const called = new Set(instances);
  const outdated = registered.filter((each) => each.sinceRestore === 'restored' && !called.has(each));
  return new Set([...replaced, ...outdated.map(({ id }) => id)]);
}

/** Empty unless this member is the leader. */
function leasesOf(replica: Replica, { ids, namespace, service }: ExplainPeerRequest): ExplainedLease[] {
  const { state } = replica;
  return ids.flatMap((id) => {
    const view = state.view(namespace, service, id);
    const leaseId = view === undefined ? 0 : metaOf(view).leaseId;
    const ageMs = leaseId === 0 ? undefined : replica.leaseAgeMs(leaseId);
    const lease = state.lease(leaseId);
    return ageMs === undefined || lease === undefined ? [] : [{ id, ttlMs: lease.ttlMs, ageMs: Math.floor(ageMs) }];
  });
}

function responseWith(check: Shape<CheckReport>): PeerMessage<ExplainPeerResponse> {
  const leases = listOf(fields<ExplainedLease>({ id: text, ttlMs: varint, ageMs: varint }), explainedIdsMax);
  return peerMessage('explanation', fields<ExplainPeerResponse>({ leases, checks: listOf(check, explainedIdsMax) }));
}
