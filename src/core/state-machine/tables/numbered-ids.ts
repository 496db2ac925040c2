/*
 * Ids that are a name, `~` and 16 digits, such as the versions of a key. In their byte order, those of `app~1` would
 * stand between those of `app`. In memory a space takes the place of the `~`, which sorts before every character of a
 * name: so the numbers of one name are next to each other.
 */
const separator = '~';
const sortSeparator = ' ';
const digits = 16;

export function numberedId(name: string, number: number): string {
  return `${name}${separator}${`${number}`.padStart(digits, '0')}`;
}

export function numberIn(id: string): number {
  return Number(id.slice(-digits));
}

/** By which an id is sorted in memory. */
export function sortKeyOf(id: string): string {
  return id === '' ? '' : `${id.slice(0, -digits - 1)}${sortSeparator}${id.slice(-digits)}`;
}

export function idOfSortKey(key: string): string {
  return `${key.slice(0, -digits - 1)}${separator}${key.slice(-digits)}`;
}

/** What the sort keys of all numbers of a name begin with, and no others do. */
export function sortKeysOf(name: string): string {
  return `${name}${sortSeparator}`;
}
