import { join } from 'node:path';
import { readPackageFile } from '../base/system-files.ts';

/** The version of this package. `src/cli` and `dist/cli` have the same depth, so the path works for both. */
export function packageVersion(): string {
  const manifest: unknown = JSON.parse(String(readPackageFile(join(import.meta.dirname, '../../package.json'))));
  const version = typeof manifest === 'object' && manifest !== null && 'version' in manifest ? manifest.version : '';
  return typeof version === 'string' ? version : '';
}
