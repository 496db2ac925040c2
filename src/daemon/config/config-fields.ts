import { isIPv4, isIPv6 } from 'node:net';
import * as z from 'zod';
import { durationOf } from '../../base/text/duration.ts';
import { withoutCredentials } from '../../base/text/secret-text.ts';
import { type Network, parseNetwork } from '../net/targets.ts';

/** A host and a port, in the file as `host:port`, with an IPv6 host in brackets. */
export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** Validates a value from the file. Returns the parsed value or a human-readable problem. */
type Check<T> = (value: unknown) => T | WrongValue;

/** Why a value is rejected, and what to write instead. */
class WrongValue {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

const portMax = 65_535;
const textUnitsMax = 1_024;

/**
 * A leaf of the schema. It is required, so that `check` reports every problem, even a missing value.
 *
 * @param values Its type and range, for the configuration reference.
 */
function leaf<T>(values: string, check: Check<T>) {
  const field = z.unknown().transform((value, context): T => {
    const checked = check(value);
    if (!(checked instanceof WrongValue)) return checked;
    context.issues.push({ code: 'custom', message: checked.text, input: value });
    return z.NEVER;
  });
  return field.describe(values);
}

/** A whole number of [min, max]; `unit` is for the message, e.g. `ms`. */
export function wholeNumber(min: number, max: number, unit: string) {
  return leaf(`integer, ${min} to ${max} ${unit}`, (value): number | WrongValue => {
    if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return value;
    return rejected(value, `write a whole number from ${min} to ${max} (${unit})`);
  });
}

const byteUnits: Readonly<Record<string, number>> = { B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30 };

/** Bytes: a whole number, or one with a unit such as `64 MiB`; a multiple of `step`. */
export function byteCount(min: number, max: number, step = 1) {
  const multiple = step === 1 ? '' : `, a multiple of ${step}`;
  const range = `${shownBytes(min)} to ${shownBytes(max)}${multiple}`;
  const allowed = `write ${range}, as a number of bytes or as "64 MiB"`;
  return leaf(`size, ${range}`, (value): number | WrongValue => {
    const bytes = typeof value === 'string' ? parseBytes(value) : value;
    const fits = typeof bytes === 'number' && Number.isInteger(bytes) && bytes >= min && bytes <= max;
    return fits && bytes % step === 0 ? bytes : rejected(value, allowed);
  });
}

/** A number of bytes, `auto` or `off`. */
export function optionalByteCount(min: number) {
  const values = `size of at least ${shownBytes(min)}, \`auto\` or \`off\``;
  return leaf(values, (value): number | 'auto' | 'off' | WrongValue => {
    if (value === 'auto' || value === 'off') return value;
    const bytes = typeof value === 'string' ? parseBytes(value) : value;
    const fits = typeof bytes === 'number' && Number.isSafeInteger(bytes) && bytes >= min;
    return fits ? bytes : rejected(value, `write auto, off, or at least ${shownBytes(min)}, such as "1 GiB"`);
  });
}

function parseBytes(text: string): number | undefined {
  const match = /^(\d{1,15})\s?(B|KiB|MiB|GiB)$/.exec(text);
  return match === null ? undefined : Number(match[1]) * (byteUnits[match[2] ?? ''] ?? Number.NaN);
}

function shownBytes(bytes: number): string {
  const unit = ['GiB', 'MiB', 'KiB'].find((name) => bytes % (byteUnits[name] ?? 1) === 0);
  return unit === undefined ? `${bytes}` : `${bytes / (byteUnits[unit] ?? 1)} ${unit}`;
}

export function flag() {
  return leaf('`true` or `false`', (value): boolean | WrongValue =>
    typeof value === 'boolean' ? value : rejected(value, 'write true or false'),
  );
}

/** A number from 0 to 100, which may be fractional. */
export function percentage() {
  return leaf('number, 0 to 100', (value): number | WrongValue =>
    typeof value === 'number' && value >= 0 && value <= 100 ? value : rejected(value, 'write 0 to 100, such as 0.5'),
  );
}

/** The OTLP/HTTP URL of a collector, or '' for none. Adds the standard path if the URL has none. */
export function collectorUrl() {
  return leaf('URL', (value): string | WrongValue => {
    if (value === '') return value;
    const url = typeof value === 'string' && URL.canParse(value) ? new URL(value) : undefined;
    // The value is not shown: it may hold a password.
    if (url === undefined || !/^https?:$/.test(url.protocol)) {
      return new WrongValue('is not a collector URL; write it as "http://127.0.0.1:4318"');
    }
    if (url.pathname === '/') url.pathname = '/v1/traces';
    return url.href;
  });
}

/** One of a few words. */
export function choice<const Word extends string>(words: readonly Word[]) {
  return leaf(words.map((word) => `\`${word}\``).join(', '), (value): Word | WrongValue => {
    const word = words.find((one) => one === value);
    return word ?? rejected(value, `write one of ${words.join(', ')}`);
  });
}

/** Index and hash of a Raft log entry, in the format used in log messages. */
export function entryName() {
  return leaf('INDEX:HASH', (value): { readonly index: number; readonly hash: string } | WrongValue => {
    const [, index = '', hash = ''] =
      (typeof value === 'string' && /^([1-9]\d{0,14}):([0-9a-f]{16})$/.exec(value)) || [];
    if (hash !== '') return { index: Number(index), hash };
    return rejected(value, 'write the index and hash from the log message, such as 1234:0123456789abcdef');
  });
}

/** Marks a number or boolean where a string was expected. The message needs the literal text from the file. */
export const needsQuotes = 'needs quotes';

function isUnquoted(value: unknown): boolean {
  return typeof value === 'number' || typeof value === 'boolean';
}

const idPattern = /^[a-z0-9](?:[a-z0-9-]{0,62}[a-z0-9])?$/;

/** A string that matches the pattern. */
export function matching(pattern: RegExp, instead: string) {
  return leaf('text', (value): string | WrongValue => {
    if (typeof value === 'string' && pattern.test(value)) return value;
    return isUnquoted(value) ? new WrongValue(needsQuotes) : rejected(value, instead);
  });
}

export function memberId() {
  return matching(idPattern, 'write 1 to 64 of a-z, 0-9 and "-", without "-" at either end, such as "a"');
}

/** Follows Consul's rules for datacenter names. */
export function clusterName() {
  return matching(/^[a-z0-9_-]{1,64}$/, 'write 1 to 64 of a-z, 0-9, "_" and "-", such as "eu-west"');
}

export function directory() {
  return path(1, 'write the path of a directory, such as ".rollcall/a"');
}

/** A directory path, or '' for none. */
export function optionalDirectory() {
  return path(0, 'write the path of a directory, such as "backups"');
}

/** A file path, or '' for none. */
export function file() {
  return path(0, 'write the path of a file, such as "a.crt"');
}

function path(unitsMin: number, instead: string) {
  return leaf('path', (value): string | WrongValue => {
    const isText = typeof value === 'string' && !value.includes('\0');
    if (isUnquoted(value)) return new WrongValue(needsQuotes);
    // It may be the content of the file, such as a key.
    if (isText && value.length > textUnitsMax) return new WrongValue(`is too long; ${instead}`);
    return isText && value.length >= unitsMin ? value : rejected(value, instead);
  });
}

/** A duration such as `6h`, parsed to milliseconds. `min` and `max` use the same notation. */
export function duration(min: string, max: string) {
  const [msMin = 0, msMax = 0] = [min, max].map(durationOf);
  return leaf(`duration, ${min} to ${max}`, (value): number | WrongValue => {
    const ms = typeof value === 'string' ? durationOf(value) : undefined;
    if (ms !== undefined && ms >= msMin && ms <= msMax) return Math.round(ms);
    return rejected(value, `write ${min} to ${max}, such as 6h`);
  });
}

/** A network in CIDR notation. */
export function network() {
  return leaf('network', (value): Network | WrongValue => {
    const parsed = typeof value === 'string' ? parseNetwork(value) : undefined;
    return parsed ?? rejected(value, 'write the first address of a network and its length, such as "10.0.0.0/8"');
  });
}

/** An address to listen on; port 0 takes any free one. */
export function listenAddress() {
  return leaf('host:port', (value) => parsedAddress(value, 0));
}

/** An address to listen on, or '' for none. */
export function optionalListenAddress() {
  return leaf('host:port', (value): HostPort | '' | WrongValue => (value === '' ? value : parsedAddress(value, 0)));
}

/** An address at which others reach a member: with a fixed port, and no wildcard. */
export function reachableAddress() {
  return address(1, ({ host }) =>
    host === '0.0.0.0' || host === '::' ? 'others cannot connect to it; write the address of the machine' : undefined,
  );
}

export function nameServer() {
  return address(1, ({ host }) =>
    !isIPv4(host) && !isIPv6(host) ? 'write an IP address and a port, such as 10.0.0.2:53' : undefined,
  );
}

function address(portMin: number, reject: (parsed: HostPort) => string | undefined) {
  return leaf('host:port', (value): HostPort | WrongValue => {
    const parsed = parsedAddress(value, portMin);
    const reason = parsed instanceof WrongValue ? undefined : reject(parsed);
    return reason === undefined ? parsed : new WrongValue(`is ${shown(value)}; ${reason}`);
  });
}

function parsedAddress(value: unknown, portMin: number): HostPort | WrongValue {
  // Without quotes, YAML reads the brackets of an IPv6 address as a list.
  if (Array.isArray(value)) return new WrongValue('is a list; write an IPv6 address in quotes, such as "[::1]:7400"');
  const parsed = typeof value === 'string' ? parseHostPort(value) : undefined;
  if (parsed !== undefined && parsed.port >= portMin) return parsed;
  return rejected(value, `write host:port with a port of ${portMin} to ${portMax}, such as 127.0.0.1:7400`);
}

/** An RFC 1123 label, plus "_", which Compose and other tools use in container names. */
const hostLabel = /^[a-zA-Z0-9_](?:[a-zA-Z0-9_-]{0,61}[a-zA-Z0-9_])?$/;
const hostUnitsMax = 253;

/** Undefined if the text is not an address. */
export function parseHostPort(text: string): HostPort | undefined {
  const match = /^(?:\[([^\]]+)\]|([^:[\]]+)):(\d{1,5})$/.exec(text);
  if (match === null) return undefined;
  const port = Number(match[3]);
  if (port > portMax) return undefined;
  const [, inBrackets, plain] = match;
  if (inBrackets !== undefined) return isIPv6(inBrackets) ? { host: inBrackets, port } : undefined;
  return plain !== undefined && isHost(plain) ? { host: plain, port } : undefined;
}

/** An IPv4 address, or a host name, perhaps with its final dot. Digits and dots must be a valid address. */
function isHost(text: string): boolean {
  if (/^[\d.]+$/.test(text)) return isIPv4(text);
  const name = text.replace(/\.$/, '');
  return name.length <= hostUnitsMax && name.split('.').every((label) => hostLabel.test(label));
}

export function hostName() {
  const instead = 'write a host name without a port, such as "registry.example.com"';
  return leaf('host name', (value): string | WrongValue =>
    typeof value === 'string' && isHost(value) ? value : rejected(value, instead),
  );
}

export function formatHostPort({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

function rejected(value: unknown, instead: string): WrongValue {
  if (value === undefined) return new WrongValue(`is missing; ${instead}`);
  if (value === null) return new WrongValue(`is empty; ${instead}`);
  return new WrongValue(`is ${shown(value)}; ${instead}`);
}

function shown(value: unknown): string {
  if (Array.isArray(value)) return 'a list';
  if (typeof value === 'object' && value !== null) return 'a group of keys';
  const text = withoutCredentials(JSON.stringify(value) ?? String(value));
  return text.length <= 80 ? text : `${text.slice(0, 77)}...`;
}
