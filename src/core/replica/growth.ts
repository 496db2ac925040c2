import { specOf, statusOf, statusUp, weightIn } from '../state-machine/codecs/view-codec.ts';
import type { Registry } from '../state-machine/interfaces.ts';
import { type Command, type InstanceName, mayGrow } from '../state-machine/types.ts';

/** How much a spec may grow, for example by a reason, when its instance goes out of service. */
const statusReportBytesMax = 256;

/**
 * Whether a full cluster must reject the command. Commands that free data, take an instance out of service or hand over
 * a lock are accepted, from any interface.
 */
export function addsData(command: Command, state: Registry): boolean {
  if (!mayGrow(command)) return false;
  const { body } = command;
  if (body.kind === 'change-table') return !state.table(body.table).needsNoSpace(body.command);
  if (body.kind === 'write-session') return body.operations.some((each) => 'spec' in each && enlarges(each, state));
  if (body.kind === 'change-instances') {
    return body.items.some((item) => {
      return 'spec' in item && !(item.kind === 'put-checked' && item.isStatusOnly) && enlarges(item, state);
    });
  }
  // A registration with a time to live adds a lease.
  if ('lifetime' in body && body.lifetime.kind === 'ttl') return true;
  if (body.kind === 'batch-register') return body.items.some((item) => enlarges(item, state));
  return !('spec' in body) || enlarges(body, state);
}

/** Clients report a status by writing the whole spec. If that were rejected, a broken instance would keep its calls. */
function enlarges({ name, spec }: { name: InstanceName; spec: Uint8Array }, state: Registry): boolean {
  const view = state.view(name.namespace, name.service, name.id);
  if (view === undefined) return true;
  const stored = specOf(view);
  const status = statusOf(spec);
  const stopsServing = status !== statusUp && status !== statusOf(stored);
  const losesWeight = weightIn(spec) === 0 && weightIn(stored) !== 0;
  const allowedBytes = stopsServing || losesWeight ? statusReportBytesMax : 0;
  return spec.length - stored.length > allowedBytes;
}
