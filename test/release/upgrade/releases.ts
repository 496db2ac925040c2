import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { readText } from '../../kit/project/project.ts';

/** A released commit. */
export interface Release {
  readonly name: string;
  /** Its sources, dependencies and `dist`. */
  readonly folder: string;
}

const cache = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'rollcall/releases');

export const releases: readonly Release[] = readText('test/release/upgrade/releases.txt')
  .trim()
  .split('\n')
  .map((commit) => {
    const folder = join(cache, commit);
    if (!existsSync(join(folder, 'built'))) throw new Error(`${commit} is not built: run .ci/install releases`);
    return { name: commit.slice(0, 7), folder };
  });
