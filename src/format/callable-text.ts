import { formatAge } from '../base/text/duration.ts';
import type { Drain, DrainScope, Instance } from '../client/types.ts';
import type { Place } from '../domain/instances/host.ts';
import { shortName } from '../domain/service-target.ts';
import { quoteIfNeeded } from './shell-quote.ts';

// Describes whether an instance is callable, and why.

/** The conditions that exclude an instance, apart from its own status. */
function hindrances({ condition }: Instance): string[] {
  return [
    ...(condition?.drain === undefined ? [] : ['drained']),
    ...(condition?.failure === undefined ? [] : [condition.failure === 'pending' ? 'unchecked' : 'failing']),
  ];
}

/** `up`, `drained`, `failing`, or a self-reported status such as `down`. Several are joined with commas. */
export function stateText(instance: Instance): string {
  const hindered = hindrances(instance);
  const { status } = instance;
  return status === 'up' && hindered.length > 0 ? hindered.join(',') : [status, ...hindered].join(',');
}

/** `drained by token:ops 5m ago, ends in 25m: new disk`. */
export function drainText(drain: Drain, nowMs: number): string {
  const { expiresMs, identity, reason, timeMs } = drain;
  const ends = expiresMs === 0 ? '' : expiresMs < nowMs ? ', overdue' : `, ends in ${formatAge(expiresMs - nowMs)}`;
  const why = reason === '' ? '' : `: ${reason}`;
  return `drained${exemptText(drain)} by ${identity} ${formatAge(Math.max(0, nowMs - timeMs))} ago${ends}${why}`;
}

/** ` (except web, shop/cart)`, or '' if no service is exempt from the drain. */
export function exemptText({ exemptServices = [] }: Drain): string {
  return exemptServices.length === 0 ? '' : ` (except ${exemptServices.map(shortName).join(', ')})`;
}

/** The scope of a drain: `web/web-1`, `version 1.4.0 of web`. */
export function coveredText(service: string, selector: DrainScope): string {
  if ('id' in selector) return `${service}/${selector.id}`;
  if ('version' in selector) return `version ${selector.version} of ${service}`;
  if ('host' in selector) return `${service} on host ${selector.host}`;
  return 'zone' in selector ? `zone ${selector.zone} of ${service}` : `all of ${service}`;
}

/** `on host node-1`, `in zone eu-b`. */
export function placeText({ kind, value }: Place): string {
  return `${kind === 'host' ? 'on' : 'in'} ${kind} ${value}`;
}

/** The host or zone that a selector names. */
export function placeOf(selector: DrainScope | undefined): Place | undefined {
  if (selector && 'host' in selector) return { kind: 'host', value: selector.host };
  return selector && 'zone' in selector ? { kind: 'zone', value: selector.zone } : undefined;
}

export function placeSelector({ kind, value }: Place): { readonly host: string } | { readonly zone: string } {
  return kind === 'host' ? { host: value } : { zone: value };
}

/** Undefined for a selector from a newer version. */
export function scopeOf(drain: Drain | undefined): DrainScope | undefined {
  return drain?.host === undefined ? drain?.selector : { host: drain.host };
}

/** Formats a selector as a shell-quoted option of `rollcall drain`. */
export function selectorOption(selector: DrainScope): string {
  const [[name, value] = ['', '']] = Object.entries(selector);
  if (value === true) return `--${name}`;
  const text = String(value);
  return `--${name} ${quoteIfNeeded(text)}`;
}

/** Whether its service has registered no port, so that nobody can call it. Only the first endpoint may lack one. */
export function isPortless({ endpoints }: Instance): boolean {
  return endpoints.length === 1 && endpoints[0]?.port === 0;
}
