import { join } from 'node:path';

/** A path from the root of the package. This file and the bundles in dist/ are both two folders below it. */
export function packagePath(path: string): string {
  return join(import.meta.dirname, '../..', path);
}
