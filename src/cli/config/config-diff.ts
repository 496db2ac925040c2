import { createTwoFilesPatch, FILE_HEADERS_ONLY } from 'diff';
import type { ConfigEntry } from '../../client/config/config-types.ts';

type Version = Pick<ConfigEntry, 'deleted' | 'key' | 'text' | 'version'>;

/** Long values with nothing in common would take minutes. */
const searchMsMax = 5_000;

/** A unified diff of two versions of a key. Empty if the values are equal; undefined if diffing times out. */
export function changedLines(before: Version, after: Version): string[] | undefined {
  if (before.text === after.text) return [];
  const titleOf = ({ deleted, key, version }: Version): string =>
    `${key} version ${version}${deleted ? ' (deleted)' : ''}`;
  const options = { context: 3, headerOptions: FILE_HEADERS_ONLY, timeout: searchMsMax };
  const patch = createTwoFilesPatch(titleOf(before), titleOf(after), before.text, after.text, '', '', options);
  return patch?.trimEnd().split('\n');
}
