import { isDeepStrictEqual } from 'node:util';
import type { Command } from 'commander';
import { originOf } from '../../domain/instances/copy-marks.ts';
import { downReasonKey } from '../../domain/instances/host.ts';
import { relayHealthPath } from '../../domain/security/relays.ts';
import { statusCause } from '../../domain/instances/registration-source.ts';
import { formatAge } from '../../base/text/duration.ts';
import { printable } from '../../base/text/printable.ts';
import { SystemClock } from '../../base/system-clock.ts';
import type { Explained, InstanceReport, RecentStats } from '../../client/types.ts';
import { failureText } from '../../client/traffic/failure-text.ts';
import {
  coveredText,
  drainText,
  exemptText,
  isPortless,
  placeOf,
  scopeOf,
  selectorOption,
  stateText,
} from '../../format/callable-text.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { type Output, tableLines } from '../output/output.ts';
import { fallbackLines } from '../../format/remote-text.ts';
import { type ConsistencyFlags, readOptions, unknownService, withReadOptions } from '../instances/read-commands.ts';
import { recentCalls, recentCallsLines } from './recent-calls.ts';
import { rejectedCallerLines } from './rejected-caller.ts';
import { counted } from '../../base/text/quantities.ts';

const examples = `
Examples:
  rollcall explain web
  rollcall explain web --id web-1
  rollcall explain web --output json`;

interface ExplainFlags extends ConsistencyFlags {
  readonly id?: string;
}

export function addExplainCommand(program: Command, io: CliIo): void {
  const explain = program
    .command('explain <service>')
    .summary('show which instances can be called, and why')
    .description(
      'Shows for each instance of a service whether it can be called, and why: its own status, drains by operators, ' +
        'its last check, and the age of its lease. Those that cannot be called come first. Then it shows the calls, ' +
        'errors, median and 99th percentile of each version and instance, and why attempts have failed, as callers ' +
        'reported them in the last minute.',
    )
    .option('--id <id>', 'only this instance');
  withReadOptions(explain)
    .addHelpText('after', examples)
    .action(async (service: string, flags: ExplainFlags) => {
      const context = contextOf(explain, io);
      const { id } = flags;
      const request = { ...readOptions(context, flags), id };
      const name = { namespace: context.namespace, service };
      const [explained, recent, rejected] = await withRetryNotices(context, (client) =>
        Promise.all([
          client.explain(service, request),
          recentCalls(client, name, id),
          // That read needs a leader.
          context.output.format === 'json' || flags.stale ? [] : rejectedCallerLines(client, name),
        ]),
      );
      const isUnknown =
        id !== undefined && explained.instances.length + (explained.expiry?.instances.length ?? 0) === 0;
      await show(context, service, explained, recent, id !== undefined && explained.instances.length === 0);
      if (rejected.length > 0) await context.output.lines(rejected);
      if (!explained.known) throw unknownService(context, service);
      if (isUnknown) {
        const hint = `see who removed it: \`rollcall history ${service} --id ${id}\``;
        const facts = { reason: 'UNKNOWN_INSTANCE', field: 'id' } as const;
        throw new CliError(exitCodes.notFound, `${service}/${id} is not registered`, hint, facts);
      }
    });
}

/** @param hidesSummary The requested instance is not registered. */
async function show(
  { namespace, output }: CliContext,
  service: string,
  explained: Explained,
  recent: RecentStats | undefined,
  hidesSummary: boolean,
): Promise<void> {
  const { header, instances, ...facts } = explained;
  if (output.format === 'json') {
    const reports = instances.map(({ lease = null, ...report }) => ({ ...report, lease }));
    await output.json('rollcall.explain.v1', {
      namespace,
      service,
      ...facts,
      instances: reports,
      recent: recent ?? null,
      ...header,
    });
    return;
  }
  if (!facts.known) return;
  const nowMs = new SystemClock().wallMs();
  await output.lines([
    ...(hidesSummary ? [] : [printable(summaryOf(service, explained))]),
    ...(instances.length === 0 ? [] : tableOf(instances, nowMs)),
    ...(facts.expiry === undefined ? [] : expiryLines(facts.expiry, nowMs)),
    ...drainLines(output, service, explained, nowMs).map(printable),
    ...(facts.fallback === undefined ? [] : fallbackLines(facts.fallback).map(printable)),
    ...recentCallsLines(recent),
  ]);
  if (instances.length === 0 && !hidesSummary) output.message(`see why they left: \`rollcall history ${service}\``);
}

function summaryOf(service: string, { degraded, expiry, instances }: Explained): string {
  if (instances.length === 0) return `${service}: no instance is registered`;
  const callable = instances.filter(({ instance }) => instance.callable).length;
  const summary = `${service}: ${callable} of ${instances.length} can be called`;
  if (!degraded) return summary;
  if (expiry?.instances.some(({ called }) => called) === true) return `${summary}; callers get missing instances too`;
  return `${summary}; callers get those excluded only by a failing check`;
}

function expiryLines({ expired, instances, missing }: NonNullable<Explained['expiry']>, nowMs: number): string[] {
  const mass =
    expired === 0 ? [] : [`mass expiry: the leases of ${expired} instances have expired; see docs/guides/outages.md`];
  if (instances.length === 0) return mass;
  const rows = instances.map(({ address, called, expiryTimeMs, id, port, state }) => {
    return [
      id,
      called ? 'yes' : 'no',
      address,
      `${port}`,
      state,
      `${formatAge(Math.max(0, nowMs - expiryTimeMs))} ago`,
    ];
  });
  return [
    ...mass,
    `fail-open keeps ${counted(missing, 'missing instance')}${missing > rows.length ? `; ${rows.length} shown` : ''}:`,
    ...tableLines(['ID', 'CALL', 'ADDRESS', 'PORT', 'CHECK', 'EXPIRED'], rows),
  ];
}

function tableOf(instances: readonly InstanceReport[], nowMs: number): string[] {
  const sorted = [...instances].sort((a, b) => Number(a.instance.callable) - Number(b.instance.callable));
  return tableLines(
    ['ID', 'CALL', 'STATUS', 'CHECKED', 'LEASE', 'WHY'],
    sorted.map((report) => {
      const { callable, id, status } = report.instance;
      const origin = originOf(report.instance.metadata);
      const why = [whyText(report, nowMs), origin && `a copy of ${origin}`].filter(Boolean).join('; ');
      return [id, callable ? 'yes' : 'no', status, checkedText(report), leaseText(report), why];
    }),
  );
}

/** The latest check, and the member that made it. */
function checkedText({ checks, instance }: InstanceReport): string {
  const [latest] = [...checks].sort((a, b) => a.ageMs - b.ageMs);
  if (latest === undefined) return instance.check === undefined ? '' : 'not yet';
  return latest.refused === '' ? `${formatAge(latest.ageMs)} ago by ${latest.member}` : 'refused';
}

/** `3s of 10s`: the time since its last renewal, and its time to live. */
function leaseText({ instance, lease }: InstanceReport): string {
  if (instance.leaseId === 0) return 'persistent';
  return lease === undefined ? '' : `${formatAge(lease.ageMs)} of ${formatAge(lease.ttlMs)}`;
}

export function whyText({ checks, instance }: InstanceReport, nowMs: number): string {
  const { callable, condition, moreChecks, route, status, warmUpPercent } = instance;
  const { drain, failingSinceMs = 0, failure } = condition ?? {};
  const isCopy = originOf(instance.metadata) !== undefined;
  const isRelayed = instance.check?.path === relayHealthPath;
  const what = moreChecks === undefined ? 'check fails' : 'one of its checks fails';
  const said = `${isCopy ? 'its registry' : 'the instance'} says that it is ${status}`;
  const reasons = [
    ...(status === 'up' ? [] : [statusCause(status, instance.consul) ?? said]),
    ...(status === 'down' ? [instance.metadata[downReasonKey] ?? []].flat() : []),
    ...(isPortless(instance) ? ['it has registered no port, so nobody calls it'] : []),
    ...(drain === undefined ? [] : [drainText(drain, nowMs)]),
    ...(failure === undefined
      ? []
      : [
          `${failure === 'pending' ? 'new' : what} for ${formatAge(Math.max(0, nowMs - failingSinceMs))}: ${failureText(failure)}`,
        ]),
    ...(route === undefined
      ? []
      : [`the route gives ${route.named ? 'its version' : 'unnamed versions'} ${route.percent}%`]),
    ...(callable && warmUpPercent !== undefined ? [`it warms up, at ${warmUpPercent}% of its share`] : []),
    ...checks.flatMap(({ failure: last, httpStatus, member, refused }) => {
      if (refused !== '') return [`${member} does not check it: ${refused}`];
      if (httpStatus !== undefined)
        return [`${member} got HTTP status ${httpStatus}${isRelayed ? ' from its relay' : ''}`];
      return last === undefined || last === failure ? [] : [`last check of ${member}: ${failureText(last)}`];
    }),
    ...(isRelayed && failure === 'status' ? ['the log of `rollcall run` says why'] : []),
  ];
  if (reasons.length > Number(route !== undefined) || callable) return reasons.join('; ');
  if (condition === undefined) return 'another instance was registered at its address and port, or since a restore';
  return `for a reason that this version does not know (${stateText(instance)})`;
}

/** Shows how to undo each drain, with details for drains that cover none of the listed instances. */
function drainLines(output: Output, service: string, { drains, instances }: Explained, nowMs: number): string[] {
  return drains.flatMap((drain) => {
    const selector = scopeOf(drain);
    if (selector === undefined) return [];
    const undo = output.advice(
      `\`rollcall drain ${drain.allServices ? '' : `${service} `}${selectorOption(selector)} --undo\``,
    );
    const covers = instances.some(({ instance }) => isDeepStrictEqual(scopeOf(instance.condition?.drain), selector));
    const what = covers ? `drained${exemptText(drain)}` : drainText(drain, nowMs);
    const place = drain.allServices && placeOf(selector);
    const covered = place ? `the whole ${place.kind} ${place.value}` : coveredText(service, selector);
    return [`${covered} is ${what}; to end it: ${undo}`];
  });
}
