import { isDeepStrictEqual, types } from 'node:util';

/** Only the source text shows private fields. For old targets, compilers replace them with calls. */
const privateField = /\.#|__private[A-Z]|classPrivateField|class_private_field/;

/** Whether a part of the value may hold state that `isDeepStrictEqual` does not compare. */
export function mayHideState(value: unknown): boolean {
  const parts = new Set([value]);
  for (const part of parts) {
    if (!hasParts(part)) continue;
    const classes = classesOf(part);
    if (classes.some((source) => privateField.test(source))) return true;
    if (Array.isArray(part) || types.isMap(part) || types.isSet(part)) {
      for (const child of part) parts.add(child);
      continue;
    }
    const visible = Object.values(part);
    if (visible.length < Object.getOwnPropertyNames(part).length) return true;
    if (visible.length === 0 && (classes.length > 1 || types.isProxy(part))) return true;
    for (const child of visible) parts.add(child);
  }
  return false;
}

/** Whether two deeply equal values also have their keys and set members in the same order, as a route table needs. */
export function hasSameOrder(first: unknown, second: unknown): boolean {
  const pairs: (readonly [unknown, unknown])[] = [[first, second]];
  const compared = new Map<object, Set<object>>();
  for (const [left, right] of pairs) {
    if (left === right) continue;
    if (!hasParts(left) || !hasParts(right)) {
      if (!isDeepStrictEqual(left, right)) return false;
    } else if (!compared.get(left)?.has(right)) {
      compared.set(left, (compared.get(left) ?? new Set<object>()).add(right));
      const [lefts, rights] = [partsOf(left), partsOf(right)];
      if (lefts.length !== rights.length) return false;
      for (const [i, part] of lefts.entries()) pairs.push([part, rights[i]]);
    }
  }
  return true;
}

function hasParts(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !isComparedWhole(value);
}

function partsOf(value: object): readonly unknown[] {
  if (types.isMap(value) || types.isSet(value)) return [...value];
  const values: readonly unknown[] = Object.values(value);
  return [...Object.keys(value), ...values];
}

function isComparedWhole(part: object): boolean {
  return (
    Reflect.getPrototypeOf(part) === URL.prototype ||
    types.isDate(part) ||
    types.isRegExp(part) ||
    ArrayBuffer.isView(part)
  );
}

/** The source text of each class of the object, including `Object`. */
function classesOf(part: object): readonly string[] {
  const prototype = Reflect.getPrototypeOf(part);
  return prototype === null ? [] : [String(prototype.constructor), ...classesOf(prototype)];
}
