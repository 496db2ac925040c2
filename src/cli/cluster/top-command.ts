import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import { printable } from '../../base/text/printable.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { MemberReport, ProblemsListed } from '../../client/types.ts';
import type { JsonFields } from '../output/json-documents.ts';
import { kindOf, lagOf, mostUpToDate, reportsOf, surveyCluster } from './cluster-status.ts';
import type { CliContext, CliIo, Screen } from '../context.ts';
import { contextOf, withClient } from '../context.ts';
import { tableLines } from '../output/output.ts';
import { openProblems, tryProblems } from './problem-list.ts';
import { requireLeader, surveyTimeoutMs } from './status-command.ts';
import { rateText, topHeader, topLines, topRow, type TopSample, topStats, type TopStats } from './top-stats.ts';
import { unlessAborted } from '../unless-aborted.ts';
import { durationOption } from '../values.ts';

const examples = `
Examples:
  rollcall top
  rollcall top --once --interval 5s
  rollcall top --output json`;

const intervalMsDefault = 1_000;

interface TopFlags {
  readonly once?: true;
  readonly interval: number;
}

type TopActivity = Pick<JsonFields<'rollcall.top.v1'>, 'callers' | 'flapping'>;

/** With three members, two full tables fit a terminal of 24 lines. */
const activityRowsMax = 5;

export function addTopCommand(program: Command, io: CliIo): void {
  const top = program
    .command('top')
    .summary('show live member activity')
    .description(
      'Shows member activity, problems, the busiest callers and flapping services, updated every interval, until q or ' +
        'Ctrl-C. With --once, with --output json, or if ' +
        'standard output is not a terminal, prints one measurement and exits, with 5 if no leader with a majority ' +
        'answers.',
    )
    .addOption(
      durationOption(
        '--interval <duration>',
        'time between updates, and length of each measurement',
        intervalMsDefault,
      ),
    )
    .option('--once', 'print one measurement and exit')
    .addHelpText('after', examples)
    .action(async ({ once, interval }: TopFlags) => {
      const context = contextOf(top, io);
      const { screen } = io;
      const live = once === true || context.output.format === 'json' ? undefined : screen;
      await withClient(context, async (client) => {
        const run = new TopRun(context, client, interval);
        if (live === undefined) await run.once();
        else await run.live(live);
      });
    });
}

class TopRun {
  readonly #context: CliContext;
  readonly #client: RollcallClient;
  readonly #intervalMs: number;
  #listed: ProblemsListed | undefined;

  constructor(context: CliContext, client: RollcallClient, intervalMs: number) {
    this.#context = context;
    this.#client = client;
    this.#intervalMs = intervalMs;
  }

  /** @throws CliError 5 if no leader with a majority responds. */
  async once(): Promise<void> {
    const { output, io } = this.#context;
    const signal = io.interrupted();
    const before = await this.#sampleUnless(signal);
    await this.#pause(signal);
    const now = await this.#sampleUnless(signal);
    if (before === undefined || now === undefined) return;
    const figures = topStats(before, now);
    if (output.format === 'json') await this.#printJson(figures);
    else await output.lines(linesOf(figures, this.#listed));
    requireLeader(this.#context, figures.view);
  }

  /** Draws until the user quits. */
  async live(screen: Screen): Promise<void> {
    const { stdout } = this.#context.io;
    const quit = new AbortController();
    const signal = AbortSignal.any([quit.signal, this.#context.io.interrupted()]);
    const release = screen.onKey((key) => {
      if (key === 'q' || key === 'Q' || key === ctrlC) quit.abort();
    });
    stdout.write(enterScreen);
    try {
      let before = await this.#sampleUnless(signal);
      // The first frame has no rates yet.
      let now = before;
      while (before !== undefined && now !== undefined) {
        stdout.write(frame(linesOf(topStats(before, now), this.#listed), screen));
        before = now;
        await this.#pause(signal);
        now = await this.#sampleUnless(signal);
      }
    } finally {
      release();
      if (!stdout.destroyed) stdout.write(leaveScreen);
    }
  }

  /** Undefined as soon as the user quits, even while a member hangs. */
  #sampleUnless(signal: AbortSignal): Promise<TopSample | undefined> {
    return unlessAborted(signal, () => this.#sample());
  }

  async #sample(): Promise<TopSample> {
    const { servers, serversGiven } = this.#context;
    const view = await surveyCluster(this.#client, servers, serversGiven, surveyTimeoutMs(this.#context), true);
    const atMs = performance.now();
    const responds = reportsOf(view.surveyed).length > 0;
    this.#listed = responds ? await tryProblems(this.#client, surveyTimeoutMs(this.#context)) : undefined;
    return { atMs, view };
  }

  async #pause(signal: AbortSignal): Promise<void> {
    await sleep(this.#intervalMs, undefined, { signal }).catch(() => undefined);
  }

  async #printJson(figures: TopStats): Promise<void> {
    const { view, best, intervalMs, writesPerSecond, watches, sessionStreams, members } = figures;
    await this.#context.output.json('rollcall.top.v1', {
      leader: view.leader?.memberId ?? null,
      term: view.leader?.term ?? null,
      intervalMs: Math.round(intervalMs),
      writesPerSecond: writesPerSecond ?? null,
      revision: best?.revision ?? null,
      instances: best?.instances ?? null,
      services: best?.services ?? null,
      leases: best?.leases ?? null,
      sessions: best?.sessions ?? null,
      watches,
      sessionStreams,
      ...topActivity(reportsOf(view.surveyed)),
      problems: openProblems(this.#listed),
      gaps: this.#listed?.gaps ?? ['no member that responds has a list of problems'],
      members: members.map(({ surveyed, appliedPerSecond }) => {
        const { address, memberId, report } = surveyed;
        return {
          address,
          memberId: memberId ?? null,
          role: report?.role ?? null,
          kind: kindOf(surveyed),
          appliedIndex: report?.appliedIndex ?? null,
          appliedPerSecond: appliedPerSecond ?? null,
          lag: lagOf(surveyed) ?? null,
          watches: report?.watches ?? null,
          sessionStreams: report?.sessionStreams ?? null,
          diskFreeBytes: report?.diskFreeBytes ?? null,
          uptimeMs: report?.uptimeMs ?? null,
        };
      }),
    });
  }
}

function linesOf(figures: TopStats, listed: ProblemsListed | undefined): string[] {
  const table = tableLines(
    topHeader,
    figures.members.map((member) => topRow(member)),
  );
  return [
    ...topLines(figures).map(printable),
    '',
    ...table,
    ...problemLines(listed),
    ...activityLines(topActivity(reportsOf(figures.view.surveyed))),
  ];
}

const ctrlC = '\u0003';
// ECMA-48 and xterm: the alternate screen without a cursor, so that the old content comes back at the end.
const enterScreen = '\u001b[?1049h\u001b[?25l\u001b[H\u001b[2J';
const leaveScreen = '\u001b[?25h\u001b[?1049l';
const home = '\u001b[H';
const clearToLineEnd = '\u001b[K';
const clearToScreenEnd = '\u001b[J';

/** Draws as many lines as fit over the previous frame. */
function frame(lines: readonly string[], screen: Screen): string {
  const { columns, rows } = screen.size();
  const shown = [...lines, '', 'press q to quit'].slice(0, Math.max(1, rows - 1));
  return `${home}${shown.map((line) => `${line.slice(0, columns)}${clearToLineEnd}\r\n`).join('')}${clearToScreenEnd}`;
}

/** Sums the callers of all members. Each member sees every change, so one report names the flapping services. */
function topActivity(reports: readonly MemberReport[]): TopActivity {
  const callers = new Map<string, TopActivity['callers'][number]>();
  for (const activity of reports.flatMap((report) => report.activity ?? [])) {
    for (const { address, identity, requests, via } of activity.callers) {
      const key = `${via} ${address} ${identity}`;
      const requestsPerSecond =
        (callers.get(key)?.requestsPerSecond ?? 0) + rate(requests, activity.callersPeriodMs, 1_000);
      callers.set(key, { identity, address, via, requestsPerSecond });
    }
  }
  const { flapping = [], flappingPeriodMs = 0 } =
    mostUpToDate(reports.filter(({ activity }) => activity))?.activity ?? {};
  return {
    callers: [...callers.values()].sort((a, b) => b.requestsPerSecond - a.requestsPerSecond),
    flapping: flapping.map(({ changes, ...service }) => ({
      ...service,
      changesPerMinute: rate(changes, flappingPeriodMs, 60_000),
    })),
  };
}

/** Does not extrapolate from the short period of a member that has just started. */
function rate(count: number, periodMs: number, unitMs: number): number {
  return (count * unitMs) / Math.max(periodMs, unitMs);
}

function problemLines(listed: ProblemsListed | undefined): string[] {
  const gaps = listed?.gaps.map((gap) => ['unknown', gap]) ?? [];
  const rows = [...openProblems(listed).map(({ severity, title }) => [severity, title]), ...gaps];
  const more = rows.length > activityRowsMax ? ` (${activityRowsMax} of ${rows.length}; see rollcall problems)` : '';
  return section(['SEVERITY', `PROBLEM${more}`], rows);
}

function activityLines({ callers, flapping }: TopActivity): string[] {
  return [
    ...section(
      ['REQUESTS/S', 'VIA', 'FROM', 'CALLER'],
      callers.map((each) => [rateText(each.requestsPerSecond), each.via, each.address, each.identity]),
    ),
    ...section(
      ['CHANGES/MIN', 'FLAPPING SERVICE', 'INSTANCES', 'WORST'],
      flapping.map((each) => [
        rateText(each.changesPerMinute),
        `${each.namespace}/${each.service}`,
        String(each.instances),
        each.id,
      ]),
    ),
  ];
}

function section(header: readonly string[], rows: readonly (readonly string[])[]): string[] {
  return rows.length === 0 ? [] : ['', ...tableLines(header, rows.slice(0, activityRowsMax))];
}
