import { isIPv6 } from 'node:net';
import { InvalidArgumentError, Option } from 'commander';
import { timerMsMax } from '../base/clock.ts';
import { durationOf } from '../base/text/duration.ts';
import { checkedAddresses, splitAddresses } from '../client/connection/addresses.ts';
import { withoutCredentials } from '../base/text/secret-text.ts';
import { ClientError } from '../client/client-error.ts';
import type { Endpoint } from '../client/types.ts';
import { endpointProblem } from './endpoint-problem.ts';

// Option parsers. Each function throws commander's InvalidArgumentError, which names the option.

/** `500ms`, `10s`, `1.5m`, `1h30m`, `7d`: milliseconds. */
export function parseDuration(text: string): number {
  return durationWithin(timerMsMax, text);
}

/** Like `parseDuration`, but not limited to the maximum timer delay. */
export function parseLongDuration(text: string): number {
  return durationWithin(Number.MAX_SAFE_INTEGER, text);
}

function durationWithin(msMax: number, text: string): number {
  const ms = durationOf(text);
  if (ms === undefined || ms < 1 || ms > msMax) {
    throw new InvalidArgumentError(`"${text}" is not a valid duration; write e.g. 500ms, 10s, 5m or 1h30m.`);
  }
  return Math.round(ms);
}

/** An option that takes a duration. The help shows its default as people write it. */
export function durationOption(flags: string, description: string, defaultMs?: number): Option {
  const option = new Option(flags, description).argParser(parseDuration);
  return defaultMs === undefined ? option : option.default(defaultMs, formatDuration(defaultMs));
}

/** Formats milliseconds as `500ms` or `1h30m`. */
export function formatDuration(ms: number): string {
  if (ms < 1_000) return `${Math.round(ms)}ms`;
  const units: readonly (readonly [string, number])[] = [
    ['h', 3_600_000],
    ['m', 60_000],
  ];
  let rest = Math.round(ms / 100) * 100;
  let text = '';
  for (const [unit, size] of units) {
    const count = Math.floor(rest / size);
    if (count > 0) text += `${count}${unit}`;
    rest -= count * size;
  }
  return rest > 0 || text === '' ? `${text}${rest / 1_000}s` : text;
}

/** @throws ClientError if --ttl is outside these limits. */
export function checkTtl(ttlMs: number, msMin: number, msMax: number): void {
  if (ttlMs >= msMin && ttlMs <= msMax) return;
  const [given, min, max] = [ttlMs, msMin, msMax].map(formatDuration);
  throw ClientError.invalidField('ttl', `is ${given}, must be ${min} to ${max}`);
}

/** Parses an integer in [min, 2^53). */
export function parseInteger(text: string, min = 0): number {
  const value = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
  if (Number.isSafeInteger(value) && value >= min) return value;
  throw new InvalidArgumentError(`"${text}" is not a whole number of at least ${min}.`);
}

/** `a:1,b:2` */
export function parseServers(text: string): readonly string[] {
  try {
    return checkedAddresses(splitAddresses(text));
  } catch (error) {
    throw error instanceof ClientError ? new InvalidArgumentError(`${error.message}.`) : error;
  }
}

/** `name=protocol://host:port`, with an IPv6 host in brackets. */
export function parseEndpoint(text: string): Endpoint {
  const match = /^([a-z0-9.-]+)=([a-z0-9+.-]+):\/\/(?:\[([^\]]+)\]|([^:[\]/\s@?#]+)):(\d{1,5})$/.exec(text);
  const [, name = '', protocol = '', bracketed, plain = '', portText = ''] = match ?? [];
  const port = Number(portText);
  const isHost = bracketed === undefined ? plain !== '' : isIPv6(bracketed);
  // Members reject a wildcard too, but `run` has started its command by then.
  const isWildcard = plain === '0.0.0.0' || bracketed === '::';
  if (match === null || !isHost || isWildcard || port < 1 || port > 65_535) {
    throw new InvalidArgumentError(`"${text}" is not a valid endpoint: ${endpointProblem(withoutCredentials(text))}.`);
  }
  return { name, protocol, address: bracketed ?? plain, port };
}

/** Omits the port if the service registered none. */
export function formatEndpoint({ name, protocol, address, port }: Endpoint): string {
  return `${name}=${protocol}://${isIPv6(address) ? `[${address}]` : address}${port === 0 ? '' : `:${port}`}`;
}

/** `key=value`; the value may hold further equal signs, or nothing. */
export function parsePair(text: string): readonly [string, string] {
  const at = text.indexOf('=');
  if (at < 1) throw new InvalidArgumentError(`"${text}" is not a pair; write key=value.`);
  return [text.slice(0, at), text.slice(at + 1)];
}

/** Wraps the parser of a repeatable option. */
export function collecting<T>(parse: (text: string) => T): (text: string, before: readonly T[] | undefined) => T[] {
  return (text, before) => [...(before ?? []), parse(text)];
}

/** Rejects a second value for an option that selects what to change. Otherwise the last would silently win. */
export function single(text: string, before: string | undefined): string {
  if (before === undefined || before === text) return text;
  throw new InvalidArgumentError(`"${before}" is given as well; run the command once for each.`);
}
