import { WireReader } from '../../../base/encoding/wire-reader.ts';

const checkField = 11;
/** `endpoints`, `check`, `more_checks`, and `consul`, which may have the states of separate checks. */
const checkedFields = [4, checkField, 12, 13];

/** Whether two encoded InstanceSpecs have a check, and the same endpoints and checks. */
export function isCheckedAlike(a: Uint8Array, b: Uint8Array): boolean {
  const isSame = (field: number): boolean => {
    const [ofA, ofB] = [valuesOf(a, field), valuesOf(b, field)];
    return ofA.length === ofB.length && ofA.every((value, i) => Buffer.compare(value, ofB[i] as Uint8Array) === 0);
  };
  try {
    return valuesOf(a, checkField).length > 0 && checkedFields.every(isSame);
  } catch {
    // The log treats a spec as opaque bytes, and each entry must apply.
    return false;
  }
}

function valuesOf(spec: Uint8Array, field: number): Uint8Array[] {
  const values: Uint8Array[] = [];
  for (const reader = new WireReader(spec); reader.next();) {
    if (reader.field === field) values.push(reader.bytes());
    else reader.skip();
  }
  return values;
}
