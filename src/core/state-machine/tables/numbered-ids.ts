/*
 * Ids made of a name, `~` and 16 digits, such as the versions of a key. In byte order, the ids of `app~1` would
 * interleave with those of `app`. In memory the `~` is replaced by NUL, which sorts before every character of a
 * name, so the ids of one name are adjacent.
 */
const separator = '~';
const sortSeparator = '\0';
const digits = 16;

export function numberedId(name: string, number: number): string {
  return `${name}${separator}${`${number}`.padStart(digits, '0')}`;
}

export function numberIn(id: string): number {
  return Number(id.slice(-digits));
}

/** Returns the id's in-memory sort key. */
export function sortKeyOf(id: string): string {
  return id === '' ? '' : `${id.slice(0, -digits - 1)}${sortSeparator}${id.slice(-digits)}`;
}

export function idOfSortKey(key: string): string {
  return `${key.slice(0, -digits - 1)}${separator}${key.slice(-digits)}`;
}

/** The sort key prefix shared by exactly the ids of this name. */
export function sortKeysOf(name: string): string {
  return `${name}${sortSeparator}`;
}
