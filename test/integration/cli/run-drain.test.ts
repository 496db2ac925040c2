import { expect, it } from 'vitest';
import type { CliContext } from '../../../src/cli/context.ts';
import { Output } from '../../../src/cli/output/output.ts';
import type { RunPlan } from '../../../src/cli/run/run-plan.ts';
import { Supervisor } from '../../../src/cli/run/run-supervisor.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import { ClientError } from '../../../src/client/client-error.ts';
import type { InstanceInput, WatchersListed } from '../../../src/client/types.ts';
import { until } from '../../kit/doubles/fake-member.ts';
import { Captured, testIo } from '../../kit/support/cli/run-cli.ts';

const header = { revision: 9, member: 'a', clusterId: 'c1', consistency: 'linearizable', ageMs: 0 } as const;

const plan: RunPlan = {
  command: ['sh', '-c', 'trap "exit 5" INT; while :; do sleep 0.05; done'],
  environment: process.env,
  ownEnvironment: {},
  instance: { service: 'web', id: 'web-1', endpoints: [] },
  ttlMs: 10_000,
  readiness: [],
  health: undefined,
  checkIntervalMs: 1_000,
  checkTimeoutMs: 1_000,
  checkFailures: 1,
  startTimeoutMs: undefined,
  drainMs: 60_000,
  graceMs: 10_000,
  exitWhenSuperseded: false,
  quiet: true,
};

/** Runs a command until Ctrl-C, against a registry with this `listWatchers` stub. */
async function stopped(listWatchers: () => Promise<Partial<WatchersListed>>) {
  const steps: string[] = [];
  const session = {
    sessionId: 1,
    remainingMs: 10_000,
    register: async () => ({ header, incarnation: 1, replaced: false }),
    update: async ({ status }: InstanceInput) => {
      steps.push(`status ${status}`);
      return { header, incarnation: 1, changed: true };
    },
    deregister: async () => {
      steps.push('deregistered');
      return { header, existed: true };
    },
    close: async () => undefined,
    abandon: () => undefined,
  };
  const client = {
    openSession: () => session,
    listWatchers: async (service: string, { behindRevision }: { readonly behindRevision: number }) => {
      steps.push(`asked for ${service} at ${behindRevision}`);
      return listWatchers();
    },
  } as unknown as RollcallClient;
  const ctrlC = new AbortController();
  const stderr = new Captured();
  const io = testIo({ signal: ctrlC.signal, stderr });
  const output = new Output({ stdout: io.stdout, stderr, format: 'table', programName: 'rollcall' });
  const context = { io, output, timeoutMs: 10_000, namespace: 'default' } as CliContext;
  const run = new Supervisor({ ...plan, quiet: false }, context, client).run();
  await until(() => stderr.text.includes('registered web/web-1'), 'it is registered');
  ctrlC.abort();
  return { exitCode: await run, steps, told: stderr.text.split('\n').slice(1).join('\n') };
}

const drained = ['status draining', 'asked for web at 9', 'deregistered'];

it.each<readonly [string, () => Promise<Partial<WatchersListed>>]>([
  ['if nobody watches', async () => ({ watchers: [], silentMembers: [] })],
  ['if only a member that does not answer could have watchers', async () => ({ watchers: [], silentMembers: ['c'] })],
  [
    'if it may not ask who watches',
    () => Promise.reject(new ClientError('PERMISSION_DENIED', 'PERMISSION_DENIED', 'no right to read')),
  ],
  [
    'if the members do not know the question',
    () => Promise.reject(new ClientError('UNIMPLEMENTED', 'UNRECOGNISED', '')),
  ],
])('rollcall run stops a command soon %s', async (_, listWatchers) => {
  // The drain timeout is one minute, so waiting for it would fail the test.
  expect(await stopped(listWatchers)).toEqual({
    exitCode: 5,
    steps: drained,
    told: 'rollcall: deregistered web/web-1\n',
  });
});
