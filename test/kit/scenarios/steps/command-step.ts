import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { z } from 'zod';
import { killOnExit, launcher } from '../../processes/launcher.ts';
import { eventually, waitTimeoutMs } from '../rig/waiting.ts';
import type { World } from '../world.ts';
import { callerNames, scope, step, substitute } from './step.ts';

const schema = z.strictObject({
  args: z.union([z.string().transform((line) => line.split(/\s+/)), z.array(z.string())]),
  exit: z.int().default(0),
  output: z.string().default(''),
  via: z.enum(['callers', 'providers']).optional(),
  await: z.boolean().default(false),
  callers: callerNames.optional(),
  feature: scope.feature,
});

async function run({ members, setup }: World, { args, exit, output, via }: z.infer<typeof schema>): Promise<void> {
  const servers = via === undefined ? members.cluster.clientAddresses : members.addresses(via);
  const child = spawn(process.execPath, [launcher, ...args], {
    cwd: setup.directory,
    env: { ...process.env, ROLLCALL_SERVER: servers.join(), ROLLCALL_TIMEOUT: `${waitTimeoutMs}ms` },
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: 2 * waitTimeoutMs,
  });
  killOnExit(child);
  const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')]);
  const failure = (problem: string): Error =>
    new Error(`rollcall ${args.join(' ')} ${problem}:\n${(stdout + stderr).slice(-1_500)}`);
  if (child.exitCode !== exit) throw failure(`exited with ${child.exitCode ?? child.signalCode}, not ${exit}`);
  if (!new RegExp(output, 'm').test(stdout + stderr)) throw failure(`did not print /${output}/`);
}

export const commandStep = step(
  z.preprocess((value) => (typeof value === 'string' ? { args: value } : value), schema),
  (world, command) => {
    const { callers, feature } = command;
    const timeoutMs = command.await ? waitTimeoutMs : 0;
    const runFor = (caller: string): Promise<void> => run(world, substitute(command, world, caller));
    if (callers === undefined) return eventually(() => runFor('$caller'), timeoutMs);
    return world.judge({ callers, feature, waitTimeoutMs: timeoutMs }, ({ kind }) => runFor(kind.name));
  },
);
