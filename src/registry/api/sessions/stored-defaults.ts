import type { Registry } from '../../../core/state-machine/interfaces.ts';
import { metaOf, specOf } from '../../../core/state-machine/codecs/view-codec.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import type { CheckedOperation, SessionResult } from '../types.ts';

/** Limits the search for instances whose default id has another address. */
const searchedMax = 10_000;

/**
 * Corrects the results of a write that an earlier stream has applied. Its member may have seen the caller at another
 * address, and so have chosen other defaults.
 */
export function withStoredDefaults(
  state: Registry,
  sessionId: number,
  operations: readonly CheckedOperation[],
  results: readonly SessionResult[],
): readonly SessionResult[] {
  let byPort: ReadonlyMap<string, Uint8Array> | undefined;
  return results.map((result, i) => {
    const operation = operations[i];
    if (result.instance === undefined || operation?.kind !== 'register') return result;
    const { name } = operation.spec;
    let view = state.view(name.namespace, name.service, name.id);
    if (view === undefined || metaOf(view).incarnation !== result.incarnation) {
      byPort ??= viewsByPort(state, sessionId);
      view = byPort.get(portKey(name, result.incarnation));
    }
    return { ...result, instance: view && specOf(view) };
  });
}

function viewsByPort(state: Registry, sessionId: number): ReadonlyMap<string, Uint8Array> {
  const views = new Map<string, Uint8Array>();
  if (state.session(sessionId) === undefined) return views;
  for (const name of state.leaseInstances(sessionId, searchedMax)) {
    const view = state.view(name.namespace, name.service, name.id);
    if (view !== undefined) views.set(portKey(name, metaOf(view).incarnation), view);
  }
  return views;
}

/** Leaves out the address of a default id, which is ADDRESS:PORT. */
function portKey({ namespace, service, id }: InstanceName, incarnation: number): string {
  return `${incarnation}/${namespace}/${service}/${id.slice(id.lastIndexOf(':') + 1)}`;
}
