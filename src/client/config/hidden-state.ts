import { isDeepStrictEqual, types } from 'node:util';

/** Only the source text shows private fields. For old targets, compilers replace them with calls. */
const privateField = /\.#|__private[A-Z]|classPrivateField|class_private_field/;

/** Whether a part of the value may hold state that `isDeepStrictEqual` does not compare. */
export function mayHideState(value: unknown): boolean {
  const parts = new Set([value]);
  for (const part of parts) {
    if (typeof part !== 'object' || part === null || isComparedWhole(part)) continue;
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
  return isDeepStrictEqual(leavesOf(first), leavesOf(second));
}

/** The keys and simple values in order of iteration. A part that is used twice is listed once. */
function leavesOf(value: unknown): readonly unknown[] {
  const leaves: unknown[] = [];
  const parts = new Set<object>([[value]]);
  for (const part of parts) {
    const isCollection = Array.isArray(part) || types.isMap(part) || types.isSet(part);
    const children: Iterable<unknown> = isCollection ? part : Object.entries(part).flat();
    for (const child of children) {
      if (typeof child !== 'object' || child === null || isComparedWhole(child)) leaves.push(child);
      else parts.add(child);
    }
  }
  return leaves;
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
