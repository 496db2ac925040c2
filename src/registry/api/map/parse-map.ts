import { type CallReasons, errorReasons, noReasons, rejectionReasons } from '../../../domain/call-reasons.ts';
import { invalidField } from '../../../domain/errors.ts';
import { type Latency, latencyBuckets, noLatency, timedCalls } from '../../../domain/latency.ts';
import { serviceTarget } from '../../auth/permissions.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import {
  checkBytesMax,
  checkedNamespace,
  checkPresent,
  checkRange,
  checkService,
} from '../../../domain/limits/field-checks.ts';
import { callHistoryLimits } from '../../call-stats/call-history.ts';
import type { Figures } from '../../call-stats/figures.ts';
import type { GetCallStatsRequest, GetMapRequest, ReportCallsRequest } from './map-types.ts';
import type { InstanceTally } from '../../call-stats/tallies.ts';
import type { Decoded } from '../decoding/message-table.ts';
import { tables } from '../decoding/request-tables.ts';
import { decodeRequest } from '../decoding/strict-decoder.ts';

// Parses service map requests. For any input, these throw only INVALID_FIELD or MALFORMED_MESSAGE.

const { stepMs, windowMsMax } = callHistoryLimits;
/** The id of an instance in another cluster begins with the cluster's name and a slash. */
const reportedIdBytesMax = apiLimits.hostLabelBytesMax + 1 + apiLimits.idBytesMax;

export function parseGetMap(bytes: Uint8Array): GetMapRequest {
  return checkedQuery(decodeRequest(tables.GetMapRequest, bytes).values);
}

export function parseGetCallStats(bytes: Uint8Array): GetCallStatsRequest {
  return { windowMs: windowMsMax, ...checkedQuery(decodeRequest(tables.GetCallStatsRequest, bytes).values) };
}

function checkedQuery(values: { namespace: string; service: string; window_ms: number }): GetMapRequest {
  const { namespace, service, window_ms: windowMs } = values;
  if (service !== '') checkService('service', service);
  if (windowMs !== 0) checkRange('window_ms', windowMs, 3 * stepMs, windowMsMax);
  return { namespace: checkedNamespace('namespace', namespace), service, ...(windowMs !== 0 && { windowMs }) };
}

export function parseReportCalls(bytes: Uint8Array): ReportCallsRequest {
  const { values } = decodeRequest(tables.ReportCallsRequest, bytes);
  const nameOf = (path: string, { namespace, service }: GetMapRequest): string => {
    checkService(`${path}service`, service);
    return serviceTarget({ namespace: checkedNamespace(`${path}namespace`, namespace), service });
  };
  checkRange('interval_ms', values.interval_ms, 1, Number.MAX_SAFE_INTEGER);
  const seen = new Set<string>();
  const digests = values.digests.map(({ values: digest }, i) => {
    const { slowest_us: slowestUs, total_us: totalUs, version } = digest;
    const target = nameOf(`digests[${i}].`, digest);
    checkBytesMax(`digests[${i}].version`, version, apiLimits.versionBytesMax);
    const key = `${target} ${version}`;
    if (seen.has(key)) throw invalidField(`digests[${i}].service`, 'appears twice with one version; add up its calls');
    seen.add(key);
    const instances: InstanceTally[] = [];
    const tally = checkedTally(`digests[${i}]`, digest);
    return {
      target,
      version,
      totalUs,
      slowestUs,
      instances,
      ...tally,
      ...(digest.by_key && { byKey: true }),
      ...(digest.pauses && { pauses: checkedLatency(`digests[${i}].pauses`, digest.pauses.values) }),
      ...(digest.open_bodies && { openBodies: checkedLatency(`digests[${i}].open_bodies`, digest.open_bodies.values) }),
    };
  });
  const unassigned = digests.map(({ calls, clientErrors, errors, instances }) => ({
    calls,
    errors,
    client_errors: clientErrors,
    instances,
  }));
  for (const [i, { values: instance }] of values.instances.entries()) {
    const path = `instances[${i}]`;
    const rest = unassigned[instance.digest];
    if (rest === undefined) throw invalidField(`${path}.digest`, `is ${instance.digest}, must be an index of digests`);
    checkPresent(`${path}.id`, instance.id);
    checkBytesMax(`${path}.id`, instance.id, reportedIdBytesMax);
    checkRange(`${path}.calls`, instance.calls, 1, 2 ** 32 - 1);
    for (const name of ['calls', 'errors', 'client_errors'] as const) {
      rest[name] -= instance[name];
      if (rest[name] < 0)
        throw invalidField(`${path}.${name}`, `gives the instances more ${name} than their digest has`);
    }
    rest.instances.push({ id: instance.id, ...checkedTally(path, instance) });
  }
  return { name: values.service === '' ? '' : nameOf('', values), intervalMs: values.interval_ms, digests };
}

function checkedTally(
  path: string,
  sent: Readonly<Record<'calls' | 'client_errors' | 'errors', number>> & {
    readonly latency: { readonly values: Latency } | undefined;
    readonly reasons: Decoded<typeof tables.CallReasons> | undefined;
  },
): Figures {
  const { calls, client_errors: clientErrors, errors } = sent;
  checkRange(`${path}.errors`, errors, 0, calls);
  checkRange(`${path}.client_errors`, clientErrors, 0, calls - errors);
  const latency = checkedLatency(`${path}.latency`, sent.latency?.values ?? noLatency);
  const timed = timedCalls(latency);
  if (timed > calls - errors) {
    throw invalidField(
      `${path}.latency.counts`,
      `add up to ${timed}, but only ${calls - errors} calls were successful`,
    );
  }
  const figures = { calls, errors, clientErrors, latency };
  return sent.reasons === undefined ? figures : { reasons: limitedReasons(sent.reasons.values, figures), ...figures };
}

function checkedLatency(path: string, latency: Latency): Latency {
  checkRange(`${path}.first`, latency.first, 0, latencyBuckets - Math.max(1, latency.counts.length));
  return latency;
}

/** A report may be taken between two steps of one call, so an excess is no reason to lose it. */
function limitedReasons(sent: Decoded<typeof tables.CallReasons>['values'], of: Figures): CallReasons {
  const { no_connection: noConnection, no_instance: noInstance, server_error: serverError } = sent;
  const counts = { noConnection, noInstance, serverError, ...sent };
  const reasons = { ...noReasons };
  const divide = (names: readonly (keyof CallReasons)[], total: number): void => {
    let left = total;
    for (const name of names) left -= reasons[name] = Math.min(counts[name], left);
  };
  divide(errorReasons, of.errors);
  divide(rejectionReasons, of.clientErrors);
  divide(['abandoned'], of.calls - of.errors - of.clientErrors);
  divide(['retried'], of.errors);
  return reasons;
}
