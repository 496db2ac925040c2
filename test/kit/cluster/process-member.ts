import { spawn } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { commandOf, killOnExit } from '../processes/launcher.ts';
import type { MemberStart, RunningMember } from './cluster.ts';

/** Runs `rollcall serve` as a child process. */
export function runAsProcess(start: MemberStart): RunningMember {
  const { configurationFile, detached, environment: env, flags, launcher, nodeFlags, workingDirectory: cwd } = start;
  const log = openSync(start.logFile, 'a');
  const command = commandOf(launcher, ['serve', '--config', configurationFile, ...flags], nodeFlags);
  const child = spawn(...command, { stdio: ['ignore', log, log], cwd, detached, env });
  closeSync(log);
  killOnExit(child);
  const exited: RunningMember['exited'] = new Promise((resolve) =>
    child.once('exit', (code, signal) => resolve({ code, signal })),
  );
  return {
    pid: child.pid,
    exited,
    signal: (signal) => void child.kill(signal),
    async stop(graceMs) {
      child.kill('SIGCONT');
      child.kill('SIGTERM');
      const timer = setTimeout(() => child.kill('SIGKILL'), graceMs);
      await exited;
      clearTimeout(timer);
    },
  };
}
