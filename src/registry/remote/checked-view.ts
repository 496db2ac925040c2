import { checkSpec } from '../api/registry/parse-spec.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';
import { rollcall } from '../../gen/rollcall.js';
import { encodeDrain } from '../../core/state-machine/codecs/condition-codec.ts';
import type { ServiceName } from '../../core/state-machine/interfaces.ts';
import { writeView } from '../../core/state-machine/codecs/view-codec.ts';

const writer = new WireWriter();
/** The author and reason of a drain are not copied from the remote cluster. */
const drained = encodeDrain({
  selector: { kind: 'all', value: '' },
  reason: '',
  identity: '',
  timeMs: 0,
  expiresMs: 0,
});

/**
 * Validates a remote instance and re-encodes it as a local view. Readers trust views, so every field is checked. Throws
 * for an invalid instance.
 */
export function checkedView(
  given: rollcall.v1.InstanceView.$Properties,
  { namespace, service }: ServiceName,
): { readonly id: string; readonly view: Uint8Array } {
  const { condition, meta, route } = given;
  const spec = rollcall.v1.InstanceSpec.encode(given.spec ?? {}).finish();
  const { bytes, name } = checkSpec(spec, 'instance', { isPortless: true, isRegistered: true });
  if (name.namespace !== namespace || name.service !== service) throw new Error('an instance of another service');
  const [incarnation = 0, modifyRevision = 0, failure = 0, percent = 0, createTimeMs = 0, modifyTimeMs = 0] = [
    meta?.incarnation,
    meta?.modifyRevision,
    condition?.failure,
    route?.percent,
    meta?.createTimeMs,
    meta?.modifyTimeMs,
  ].map((number) => checkedUint(number ?? 0));
  if (incarnation > modifyRevision || percent > 100) throw new Error('an instance with impossible numbers');
  writer.reset();
  const mark = route
    ? writer
        .uint(1, percent)
        .bool(2, route.named === true)
        .finish()
    : undefined;
  const revisions = { incarnation, createRevision: incarnation, modifyRevision, specRevision: 0 };
  const stored = { failure, failingSinceMs: 0, drain: condition?.drain ? drained : undefined };
  writeView(writer, bytes, { ...revisions, createTimeMs, modifyTimeMs, leaseId: 0 }, stored, mark);
  return { id: name.id, view: writer.finish() };
}

export function checkedUint(number: number): number {
  if (Number.isSafeInteger(number) && number >= 0) return number;
  throw new Error(`the number ${number}`);
}
