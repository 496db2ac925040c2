import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';

export type Environment = Readonly<Record<string, string | undefined>>;

export interface DataDirectory {
  /** Absolute. */
  readonly path: string;
  readonly warning?: string;
  readonly problem?: string;
}

/** Expands `~`, `$NAME` and `${NAME}` like a shell. A variable that is not set stays as written, and is reported. */
export function expandPath(
  written: string,
  environment: Environment,
  onMissing: (name: string) => void = () => undefined,
): string {
  return written
    .replace(/^~(?=\/|$)/, () => environment['HOME'] ?? systemHome() ?? '${HOME}')
    .replace(/\$(?:\{(\w+)\}|([A-Za-z_]\w*))/g, (as, braced: string | undefined, plain: string | undefined) => {
      const name = braced ?? plain ?? '';
      const value = environment[name] ?? '';
      if (value === '') onMissing(name);
      return value === '' ? as : value;
    });
}

/** In a container, the system may not know the user. */
function systemHome(): string | undefined {
  try {
    return homedir();
  } catch {
    return undefined;
  }
}

/**
 * The directory that `dataDirectory` names. Expands `~`, `$NAME` and `${NAME}` like a shell, unless a member already
 * has its data under the path as it is written.
 */
export function dataDirectoryOf(written: string, workingDirectory: string, environment: Environment): DataDirectory {
  const literal = resolve(workingDirectory, written);
  const hasData = existsSync(join(literal, 'identity.json'));
  if (/^~[^/]/.test(written) && !hasData) {
    return { path: literal, problem: 'begins with the home directory of another user; write its whole path' };
  }
  const missing: string[] = [];
  const expanded = expandPath(written, environment, (name) => missing.push(name));
  if (expanded === written && missing.length === 0) return { path: literal };
  const path = resolve(workingDirectory, expanded);
  if (hasData) {
    const moved = missing.length === 0 ? ` to ${path}` : '';
    const warning = `is read as ${literal}, because this member has its data there; stop it and move the data${moved}`;
    return { path: literal, warning };
  }
  if (missing.length === 0) return { path };
  return { path: literal, problem: `names the variable ${missing[0]}, which is not set; set it, or write the path` };
}
