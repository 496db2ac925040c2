// Members reject changes of roots and rules that would make calls fail.
import { type Command, Option } from 'commander';
import { counted } from '../../base/text/quantities.ts';
import type { CallersRead } from '../../client/admin/identity-orders.ts';
import { ClientError } from '../../client/client-error.ts';
import type { RollcallClient } from '../../client/client.ts';
import { pause } from '../../client/connection/backoff.ts';
import { levelAllows } from '../../domain/feature-levels.ts';
import { staleProgramsHint } from '../../domain/security/relays.ts';
import { type CliContext, clockOf } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { unlessRejected } from '../unless-rejected.ts';
import { durationOption } from '../values.ts';

export interface ChangeFlags {
  readonly force?: true;
  readonly wait?: number;
  readonly reason?: string;
}

type Gaps = Pick<CallersRead, 'behind' | 'stalePrograms'>;

const pollMs = 500;
/** Of a change that somebody else has overtaken. */
const attemptsMax = 5;

export function withChangeOptions(command: Command): Command {
  return command
    .addOption(durationOption('--wait <duration>', 'if calls would fail, wait this long for that to pass'))
    .addOption(new Option('--force', 'make the change even if calls will fail').conflicts('wait'))
    .option('--reason <text>', 'reason for the change, visible to all readers');
}

export function changeOf(
  { force, reason = '' }: ChangeFlags,
  ifRevision: number,
): { ifRevision: number; reason: string; force: boolean } {
  return { ifRevision, reason, force: force === true };
}

/**
 * Reads until all programs have confirmed a change, or the timeout has passed.
 *
 * @param isWithdrawal Whether the change takes access away, so that it also waits for relays that are cut off.
 * @returns The last reading, and the error to throw after showing it.
 */
export async function untilConfirmed<Read extends Gaps>(
  context: CliContext,
  { wait = 0 }: ChangeFlags,
  isWithdrawal: boolean,
  reading: () => Promise<Read>,
): Promise<{ readonly read: Read; readonly error: CliError | undefined }> {
  const clock = clockOf(context);
  const endMs = clock.monotonicMs() + Math.max(context.timeoutMs, wait);
  for (;;) {
    const read = await reading();
    const error = unconfirmed(read.behind, isWithdrawal ? read.stalePrograms : []);
    if (error === undefined || clock.monotonicMs() >= endMs) return { read, error };
    await pause(clock, pollMs, new AbortController().signal);
  }
}

/** Call it after a withdrawal. Resolves with whether it has warned. */
export async function warnOfOlderMembers(client: RollcallClient, { output }: CliContext): Promise<boolean> {
  const status = await unlessRejected(client.status());
  if (status === undefined || levelAllows(status.featureLevel, 'run-records')) return false;
  output.message(
    'warning: until all members are upgraded, a relay that is cut off may go unnoticed, and keep its rule',
  );
  return true;
}

function unconfirmed(behind: number, stale: readonly string[]): CliError | undefined {
  if (behind + stale.length === 0) return undefined;
  const [why, hint] =
    stale.length > 0
      ? [
          `these programs have not confirmed it, and may still admit the former callers: ${stale.join('; ')}`,
          staleProgramsHint,
        ]
      : [
          `${counted(behind, 'program')} did not confirm it`,
          'see `rollcall problems`; programs get the change with their next report',
        ];
  return new CliError(exitCodes.timeout, `the change is stored, but ${why}`, hint, {
    reason: 'NOT_ACKNOWLEDGED',
    mayHaveApplied: true,
  });
}

/** @param change Reads the present state, and changes it on that condition. */
export async function untilSafe(
  context: CliContext,
  { wait = 0 }: ChangeFlags,
  change: () => Promise<void>,
): Promise<void> {
  const clock = clockOf(context);
  const endMs = clock.monotonicMs() + wait;
  let [overtaken, isReported] = [0, false];
  for (;;) {
    try {
      return await change();
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (error.reason === 'CHANGED_MEANWHILE' && ++overtaken < attemptsMax) continue;
      if (error.reason !== 'CALLS_AT_RISK' || clock.monotonicMs() >= endMs) throw error;
      if (!isReported && context.output.format !== 'json') context.output.message(`waiting: ${error.message}`);
      isReported = true;
      await pause(clock, pollMs, new AbortController().signal);
    }
  }
}
