/** A decoded message as a plain object of the fields that were sent, for comparisons. */
export function sentFields(message: object): Record<string, unknown> {
  const isList = (value: unknown): value is unknown[] => Array.isArray(value);
  const shown = (value: unknown): unknown => {
    if (isList(value)) return value.map(shown);
    return typeof value === 'object' && value !== null && !(value instanceof Uint8Array) ? sentFields(value) : value;
  };
  // Drop empty lists and maps, but keep empty messages, which are class instances.
  const isEmpty = (value: unknown): boolean =>
    isList(value) || Object.getPrototypeOf(value) === Object.prototype
      ? Object.keys(value as object).length === 0
      : false;
  const fields = Object.entries(message).filter(([, value]) => !isEmpty(value));
  return Object.fromEntries(fields.map(([name, value]) => [name, shown(value)]));
}
