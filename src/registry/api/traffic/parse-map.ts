import { invalidField } from '../../../domain/errors.ts';
import { serviceTarget } from '../allowed-commands.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { checkBytesMax, checkedNamespace, checkRange, checkService } from '../../../domain/limits/field-checks.ts';
import { callHistoryLimits } from './call-history.ts';
import type { GetCallStatsRequest, GetMapRequest, ReportCallsRequest } from './map-types.ts';
import { tables } from '../decoding/request-tables.ts';
import { decodeRequest } from '../decoding/strict-decoder.ts';

// Parses service map requests. For any input, these throw only INVALID_FIELD or MALFORMED_MESSAGE.

const { stepMs, windowMsMax } = callHistoryLimits;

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
    const { calls, errors, slowest_us: slowestUs, total_us: totalUs, version } = digest;
    const target = nameOf(`digests[${i}].`, digest);
    checkBytesMax(`digests[${i}].version`, version, apiLimits.versionBytesMax);
    const key = `${target} ${version}`;
    if (seen.has(key)) throw invalidField(`digests[${i}].service`, 'appears twice with one version; add up its calls');
    seen.add(key);
    checkRange(`digests[${i}].errors`, errors, 0, calls);
    return { target, version, calls, errors, totalUs, slowestUs };
  });
  return { name: values.service === '' ? '' : nameOf('', values), intervalMs: values.interval_ms, digests };
}
