import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { appendFileSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const running = new Set<Workspace>();
process.on('exit', () => {
  for (const workspace of running) workspace.signal('SIGKILL');
});

/** The files and processes of one caller. The files survive its restart. */
export class Workspace {
  readonly directory: string;
  readonly #groups = new Map<number, Promise<unknown>>();
  readonly #cleanups: (() => void)[] = [];

  constructor(directory: string) {
    this.directory = directory;
    mkdirSync(directory, { recursive: true });
  }

  /** Returns the file's path. A file with a shebang becomes executable. */
  write(name: string, text: string): string {
    const path = join(this.directory, name);
    writeFileSync(path, text, { mode: text.startsWith('#!') ? 0o755 : 0o644 });
    return path;
  }

  /** Starts a process group, and appends its standard error to `stderr.log`. */
  spawn(
    [file = '', ...args]: readonly string[],
    variables: NodeJS.ProcessEnv = {},
    cwd: string = this.directory,
  ): ChildProcessWithoutNullStreams {
    const child = spawn(file, args, { cwd, env: { ...process.env, ...variables }, detached: true });
    const log = (text: Buffer | Error): void => appendFileSync(join(this.directory, 'stderr.log'), String(text));
    child.on('error', log).stderr.on('data', log);
    child.stdin.on('error', log);
    child.stdout.resume();
    const { pid } = child;
    if (pid === undefined) throw new Error(`cannot start ${file}`);
    this.#groups.set(pid, new Promise((resolve) => child.once('close', () => resolve(this.#groups.delete(pid)))));
    // A descendant in another process group could keep the pipes open.
    this.onClose(() => [child.stdout, child.stderr].forEach((pipe) => pipe.destroy()));
    running.add(this);
    return child;
  }

  deleteCache(): void {
    rmSync(join(this.directory, 'cache'), { recursive: true, force: true });
  }

  onClose(cleanup: () => void): void {
    this.#cleanups.push(cleanup);
  }

  signal(signal: NodeJS.Signals): void {
    for (const pid of this.#groups.keys()) {
      try {
        process.kill(-pid, signal);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
      }
    }
  }

  async close(): Promise<void> {
    this.signal('SIGKILL');
    for (const cleanup of this.#cleanups.splice(0)) cleanup();
    await Promise.all(this.#groups.values());
    running.delete(this);
  }
}
