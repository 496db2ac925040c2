import type { Output } from '../output/output.ts';

/** Versions with one, two, or more than three numbers, such as `1.1` and `v2`: `--version-range` finds none of them. */
export function isOutOfRanges(version: string): boolean {
  const [, numbers] = /^v?(\d+(?:\.\d+)*)(?:[-+].*)?$/.exec(version.trim()) ?? [];
  return numbers !== undefined && numbers.split('.').length !== 3;
}

/** Warns at registration if no range can match the version. */
export function noteVersion(output: Pick<Output, 'message'>, version: string | undefined): void {
  if (version === undefined || !isOutOfRanges(version)) return;
  output.message(`note: --version-range never finds version ${version}; write three numbers, such as 1.1.0`);
}
