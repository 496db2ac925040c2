// A relative `dataDirectory` starts at the configuration file. Releases up to 0.3.0 started it at the working directory.
import { existsSync, mkdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { type Environment, expandPath } from '../../daemon/config/data-directory.ts';

interface DataLocation {
  /** Absolute. */
  readonly path: string;
  /** Where the configuration puts the data, if it was found somewhere else. */
  readonly expected?: string;
  readonly warning?: string;
  readonly problem?: string;
}

/** The systemd unit and the image read their configuration from the first, and may write only to the second. */
const packaged = { configuration: '/etc/rollcall', state: '/var/lib/rollcall' } as const;

/**
 * The directory that `dataDirectory` names. Expands `~`, `$NAME` and `${NAME}` like a shell, unless a member already
 * has its data under the path as it is written.
 *
 * @param folder That of the configuration file.
 */
export function dataLocationOf(
  written: string,
  folder: string,
  workingDirectory: string,
  environment: Environment,
): DataLocation {
  const base = isPackaged(folder) ? packaged.state : folder;
  const literal = locate(written, base, workingDirectory);
  const isInUse = hasData(literal.path);
  if (/^~[^/]/.test(written) && !isInUse) {
    return { ...literal, problem: 'begins with the home directory of another user; write its whole path' };
  }
  const missing: string[] = [];
  const expanded = expandPath(written, environment, (name) => missing.push(name));
  if (expanded === written && missing.length === 0) return literal;
  if (isInUse) {
    const moved = missing.length === 0 ? ` to ${resolve(base, expanded)}` : '';
    const warning = `is read as ${literal.path}, because this member has its data there; stop it and move the data${moved}`;
    return { ...literal, warning };
  }
  if (missing.length === 0) return locate(expanded, base, workingDirectory);
  return { ...literal, problem: `names the variable ${missing[0]}, which is not set; set it, or write the path` };
}

function locate(written: string, base: string, workingDirectory: string): DataLocation {
  const expected = resolve(base, written);
  if (isAbsolute(written)) return { path: expected };
  const noted = existsSync(noteOf(expected)) ? readFileSync(noteOf(expected), 'utf8').trim() : '';
  const former = noted || resolve(workingDirectory, written);
  if (!hasData(expected)) {
    return former !== expected && (noted !== '' || hasData(former)) ? { path: former, expected } : { path: expected };
  }
  if (!hasData(former) || realpathSync(former) === realpathSync(expected)) return { path: expected };
  const problem = `has data both in ${expected} and in ${former}; write the absolute path of the right one`;
  return { path: expected, problem };
}

/** Leaves a note where the configuration expects the data, so that a start from any directory finds it. */
export function noteDataLocation(expected: string, path: string): void {
  if (existsSync(noteOf(expected))) return;
  try {
    mkdirSync(dirname(expected), { recursive: true });
    writeFileSync(noteOf(expected), `${path}\n`, { flush: true });
  } catch {
    // The member cannot create an empty data directory there either.
  }
}

/** Whether `rollcall init` of 0.3.0 or earlier may have written this path, whose data could then be anywhere. */
export function isOfFormerInit(written: string, memberId: string, folder: string): boolean {
  return written === `.rollcall/${memberId}` && !isPackaged(folder);
}

function isPackaged(folder: string): boolean {
  return `${folder}/`.startsWith(`${packaged.configuration}/`);
}

function noteOf(expected: string): string {
  return `${expected}.location`;
}

function hasData(directory: string): boolean {
  return existsSync(join(directory, 'identity.json'));
}
