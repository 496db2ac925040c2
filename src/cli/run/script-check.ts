import { spawn } from 'node:child_process';

/** Characters of the output that are kept as the reason of a failure. */
const outputCharsMax = 200;
/** How long to wait for output after exit, since a leftover child process may keep the pipes open. */
const restMs = 100;

export interface Script {
  /** A shell command line. */
  readonly text: string;
  readonly environment: NodeJS.ProcessEnv;
}

/**
 * Runs a script once. Resolves with undefined if it exits with 0, otherwise with the reason; never rejects. Kills the
 * script's process group on timeout or abort.
 */
export function runScript({ environment, text }: Script, timeoutMs: number, signal?: AbortSignal) {
  return new Promise<string | undefined>((resolve) => {
    const child = spawn('/bin/sh', ['-c', text], {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: environment,
      // A process group of its own, which can be killed as a whole.
      detached: true,
    });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (part: string) => {
        output = `${output}${part}`.slice(0, outputCharsMax);
      });
    }
    const end = (why: string | undefined): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', cancel);
      child.stdout.destroy();
      child.stderr.destroy();
      resolve(why);
    };
    const kill = (why: string): void => {
      const isRunning = child.exitCode === null && child.signalCode === null;
      if (isRunning && child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
      end(why);
    };
    const cancel = (): void => kill(`${text} was stopped`);
    const timer = setTimeout(() => kill(`${text} does not end within ${timeoutMs} ms`), timeoutMs);
    signal?.addEventListener('abort', cancel);
    if (signal?.aborted === true) cancel();
    child.once('error', (error) => end(`${text}: ${error.message}`));
    child.once('exit', (code, killedBy) => {
      if (code === 0) {
        end(undefined);
        return;
      }
      clearTimeout(timer);
      const report = (): void => {
        const [said = ''] = output.trim().split('\n');
        end(`${text} ended with ${code ?? killedBy}${said === '' ? '' : `: ${said}`}`);
      };
      child.once('close', report);
      // After a stall, timers run before the pipes are read.
      setTimeout(() => setImmediate(report), restMs);
    });
  });
}
