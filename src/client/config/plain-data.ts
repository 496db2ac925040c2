import { types } from 'node:util';

/** Whether a deep comparison sees all of the value. An instance of a class may have private fields. */
export function isPlainData(value: unknown): boolean {
  const parts = new Set([value]);
  for (const part of parts) {
    if (typeof part !== 'object' || part === null) continue;
    if (types.isDate(part) || types.isRegExp(part) || ArrayBuffer.isView(part)) continue;
    const isCollection = Array.isArray(part) || types.isMap(part) || types.isSet(part);
    // Jest has its own `Object.prototype`, so count the prototypes instead.
    if (!isCollection && Reflect.getPrototypeOf(Reflect.getPrototypeOf(part) ?? part) !== null) return false;
    for (const child of isCollection ? part : Object.values(part)) parts.add(child);
  }
  return true;
}
