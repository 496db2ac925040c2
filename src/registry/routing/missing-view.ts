import { WireWriter } from '../../base/encoding/wire-writer.ts';
import { working } from '../../core/state-machine/codecs/condition-codec.ts';
import { metaOf, specOf, writeView } from '../../core/state-machine/codecs/view-codec.ts';
import type { Registry } from '../../core/state-machine/interfaces.ts';
import { drainFor, drainTableName } from '../../core/state-machine/tables/drain-table.ts';
import { findMissing, lastViewOf, missingTableName } from '../../core/state-machine/tables/missing-table.ts';
import { policyTableName, routeMarkFor } from '../../core/state-machine/tables/policy-table.ts';
import type { InstanceName } from '../../core/state-machine/types.ts';

const writer = new WireWriter();

/** The view of a missing instance, with the drain and route that cover it now. Undefined if it is not missing. */
export function missingViewOf(state: Registry, name: InstanceName): Uint8Array | undefined {
  const table = state.table(missingTableName);
  if (findMissing(table, name) === undefined) return undefined;
  const view = lastViewOf(table, name);
  const spec = specOf(view);
  const condition = { drain: drainFor(state.table(drainTableName), name, spec), ...working };
  writeView(writer.reset(), spec, metaOf(view), condition, routeMarkFor(state.table(policyTableName), name, spec));
  return writer.finish();
}
