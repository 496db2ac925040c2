import { rollcall } from '../../gen/rollcall.js';
import { checkArguments } from '../arguments.ts';
import { fieldsOf, type SendOrder } from '../calls/answers.ts';
import { defaultNamespace, fromHeader } from '../convert.ts';
import type { MapOptions, MapRead } from './map-types.ts';

export async function readMap(send: SendOrder, options: MapOptions): Promise<MapRead> {
  checkArguments.map('', options);
  const { namespace = defaultNamespace, service = '', signal } = options;
  const answer = await send('getMap', { namespace, service }, { write: false, signal });
  const arrows = answer.arrows.map((each) => ({
    ...fieldsOf(rollcall.v1.MapArrow, each),
    versions: (each.versions ?? []).map((figures) => fieldsOf(rollcall.v1.VersionFigures, figures)),
  }));
  return {
    header: fromHeader(answer.header),
    arrows,
    truncated: answer.truncated,
    silentMembers: answer.silentMembers,
  };
}
