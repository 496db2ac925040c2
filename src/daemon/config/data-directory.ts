import { homedir } from 'node:os';

export type Environment = Readonly<Record<string, string | undefined>>;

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
