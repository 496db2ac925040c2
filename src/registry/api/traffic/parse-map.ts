import { invalidField } from '../../../base/errors.ts';
import { serviceTarget } from '../allowed-commands.ts';
import { apiLimits } from '../../../base/limits/api-limits.ts';
import { checkBytesMax, checkedNamespace, checkRange, checkService } from '../../../base/limits/field-checks.ts';
import type { GetMapRequest, ReportCallsRequest } from './map-types.ts';
import { tables } from '../decoding/request-tables.ts';
import { decodeRequest } from '../decoding/strict-decoder.ts';

// Parses service map requests. For any input, these throw only INVALID_FIELD or MALFORMED_MESSAGE.

export function parseGetMap(bytes: Uint8Array): GetMapRequest {
  const { namespace, service } = decodeRequest(tables.GetMapRequest, bytes).values;
  if (service !== '') checkService('service', service);
  return { namespace: checkedNamespace('namespace', namespace), service };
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
