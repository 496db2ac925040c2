import { WireReader } from '../../../base/encoding/wire-reader.ts';

const [endpointsField, checkField, moreChecksField, consulField] = [4, 11, 12, 13];
/** The values of rollcall.v1.CheckKind that members probe. Part of the format. */
const probedKinds = [1, 2, 3, 5];
/** `endpoints`, `check`, `more_checks`, and `consul`, which may have the states of separate checks. */
const checkedFields = [endpointsField, checkField, moreChecksField, consulField];

/** Whether two encoded InstanceSpecs have a check, and the same endpoints and checks. */
export function isCheckedAlike(a: Uint8Array, b: Uint8Array): boolean {
  return areSame(a, b, checkedFields) && valuesOf(a, checkField).length > 0;
}

export function hasSameEndpoints(a: Uint8Array, b: Uint8Array): boolean {
  return areSame(a, b, [endpointsField]);
}

function areSame(a: Uint8Array, b: Uint8Array, fields: readonly number[]): boolean {
  const isSame = (field: number): boolean => {
    const [ofA, ofB] = [valuesOf(a, field), valuesOf(b, field)];
    return ofA.length === ofB.length && ofA.every((value, i) => Buffer.compare(value, ofB[i] as Uint8Array) === 0);
  };
  try {
    return fields.every(isSame);
  } catch {
    // The log treats a spec as opaque bytes, and each entry must apply.
    return false;
  }
}

/** Whether members probe an encoded InstanceSpec. Consul's registrations state the first status of each check. */
export function isProbed(spec: Uint8Array): boolean {
  // Hot path: runs for every registration, and most lack the tag of a check.
  if (!spec.includes(checkField * 8 + 2)) return false;
  try {
    const checks = valuesOf(spec, checkField);
    if (checks.length === 0 || valuesOf(spec, consulField).length > 0) return false;
    return [...checks, ...valuesOf(spec, moreChecksField)].some((check) => probedKinds.includes(kindOf(check)));
  } catch {
    return false;
  }
}

function kindOf(check: Uint8Array): number {
  for (const reader = new WireReader(check); reader.next(); reader.skip()) if (reader.field === 1) return reader.uint();
  return 0;
}

function valuesOf(spec: Uint8Array, field: number): Uint8Array[] {
  const values: Uint8Array[] = [];
  for (const reader = new WireReader(spec); reader.next();) {
    if (reader.field === field) values.push(reader.bytes());
    else reader.skip();
  }
  return values;
}
