import { InvalidArgumentError, Option } from 'commander';
import { durationOf } from '../../base/text/duration.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { CallCounts, MapOptions } from '../../client/types.ts';
import { lateStarter, lateStartText } from '../../format/late-start.ts';
import { formatCallCounts } from '../../format/map-text.ts';
import { shareText } from '../../format/route-text.ts';
import { tryProblems } from '../cluster/problem-list.ts';
import type { CliContext } from '../context.ts';
import { tableLines } from '../output/output.ts';
import { formatDuration } from '../values.ts';

interface MeasuredCalls {
  readonly measured: readonly (CallCounts & { readonly version: string })[];
  readonly measuredComplete: boolean;
}

const windowMsMin = 30_000;
const windowMsMax = 900_000;

export function windowOption(byDefault: string): Option {
  const help = `the time that the figures cover, 30s to 15m; default: ${byDefault}`;
  return new Option('--window <duration>', help).argParser((text) => {
    const ms = durationOf(text) ?? 0;
    if (ms >= windowMsMin && ms <= windowMsMax) return Math.round(ms);
    throw new InvalidArgumentError('Write a duration from 30s to 15m.');
  });
}

/** Older members have no figures, which is an error only if the user has named a window. */
export async function measuredCalls(client: RollcallClient, options: MapOptions): Promise<MeasuredCalls> {
  try {
    const { silentMembers, truncated, versions } = await client.callStats(options);
    const measured = versions
      .map(({ calls, errors, slowestUs, totalUs, version }) => ({ version, calls, errors, totalUs, slowestUs }))
      .sort((a, b) => a.version.localeCompare(b.version, 'en', { numeric: true }));
    return { measured, measuredComplete: !truncated && silentMembers.length === 0 };
  } catch (error) {
    if (!(error instanceof ClientError) || options.windowMs !== undefined) throw error;
    return { measured: [], measuredComplete: false };
  }
}

/** Says so if a member's restart has cost calls of this window. */
export async function noteLateStart(
  client: RollcallClient,
  { output, timeoutMs }: CliContext,
  windowMs: number = windowMsMax,
): Promise<void> {
  if (output.format !== 'table') return;
  const member = lateStarter((await tryProblems(client, timeoutMs))?.members ?? [], windowMs);
  if (member !== undefined) output.message(lateStartText(member));
}

export async function printMeasured(
  output: CliContext['output'],
  { measured, measuredComplete }: MeasuredCalls,
  windowMs: number = windowMsMax,
): Promise<void> {
  if (measured.length === 0) return;
  const total = measured.reduce((sum, { calls }) => sum + calls, 0);
  const rows = measured.map((each) => {
    const { errors, mean } = formatCallCounts(each);
    return [each.version || '(none)', `${each.calls}`, shareText(each.calls / total), errors, mean];
  });
  await output.lines([
    '',
    `reported by callers in the last ${formatDuration(windowMs)}:`,
    ...tableLines(['VERSION', 'CALLS', 'SHARE', 'ERRORS', 'MEAN'], rows),
  ]);
  if (!measuredComplete) output.message('calls may be missing: a member does not respond, or has reached a limit');
}
