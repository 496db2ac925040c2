import { rollcall } from '../../gen/rollcall.js';
import { checkArguments } from '../arguments.ts';
import { fieldsOf, type SendOrder } from '../calls/answers.ts';
import { defaultNamespace, fromHeader } from '../convert.ts';
import { withWholeNumbers } from '../input-checks.ts';
import type { CallStatsRead, MapOptions, MapRead } from './map-types.ts';

export async function readMap(send: SendOrder, options: MapOptions): Promise<MapRead> {
  checkArguments.map('', options);
  const { namespace = defaultNamespace, service = '', signal, windowMs = 0 } = options;
  const response = await send('getMap', withWholeNumbers({ namespace, service, windowMs }), { write: false, signal });
  const edges = response.arrows.map((each) => ({
    ...fieldsOf(rollcall.v1.MapArrow, each),
    versions: (each.versions ?? []).map((figures) => fieldsOf(rollcall.v1.VersionFigures, figures)),
  }));
  return {
    header: fromHeader(response.header),
    arrows: edges,
    truncated: response.truncated,
    silentMembers: response.silentMembers,
  };
}

export async function readCallStats(send: SendOrder, options: MapOptions): Promise<CallStatsRead> {
  checkArguments.map('', options);
  const { namespace = defaultNamespace, service = '', signal, windowMs = 0 } = options;
  const request = withWholeNumbers({ namespace, service, windowMs });
  const response = await send('getCallStats', request, { write: false, signal });
  const { CallCounts, VersionStats } = rollcall.v1;
  const versions = response.versions.map((each) => {
    const { steps, total, ...rest } = fieldsOf(VersionStats, each);
    return { ...rest, ...fieldsOf(CallCounts, total ?? {}), steps: steps.map((step) => fieldsOf(CallCounts, step)) };
  });
  const { header, silentMembers, stepMs, truncated } = response;
  return { header: fromHeader(header), versions, stepMs, truncated, silentMembers };
}
