import { BlockList, isIPv4, isIPv6 } from 'node:net';
import { withoutCredentials } from '../../base/text/secret-text.ts';
import { invalidField } from '../errors.ts';
import { apiLimits } from './api-limits.ts';

// Checks of single fields. Each throws INVALID_FIELD with the path, the value and the rule.

const nameAlphabet = /^[a-z0-9.-]*$/;
const serviceAlphabet = /^[a-z0-9._-]*$/;
const protocolAlphabet = /^[a-z0-9+.-]*$/;
/** Printable ASCII without space, '/' and '"'. */
const idAlphabet = /^[!#-.0-~]*$/;
/** An RFC 1123 label, plus "_", which Compose and others use in container names. */
const hostLabel = /^[A-Za-z0-9_](?:[A-Za-z0-9_-]*[A-Za-z0-9_])?$/;
/** Addresses to listen on or send to, but not to connect to; also written as IPv6 (::ffff:0.0.0.0). */
const notCallable = new BlockList();
notCallable.addSubnet('0.0.0.0', 8, 'ipv4');
notCallable.addSubnet('224.0.0.0', 4, 'ipv4');
notCallable.addAddress('255.255.255.255', 'ipv4');
notCallable.addAddress('::', 'ipv6');
notCallable.addSubnet('ff00::', 8, 'ipv6');

/** Rejects more than `bytesMax` bytes of UTF-8. */
export function checkBytesMax(field: string, text: string, bytesMax: number): void {
  // A UTF-16 unit takes at most 3 bytes in UTF-8, so most texts need no counting.
  if (text.length * 3 <= bytesMax) return;
  const bytes = Buffer.byteLength(text, 'utf8');
  if (bytes > bytesMax) throw invalidField(field, `has ${bytes} bytes, at most ${bytesMax} are allowed`);
}

function checkPattern(field: string, text: string, pattern: RegExp, allowed: string): void {
  if (!pattern.test(text)) throw invalidField(field, `is ${quoted(text)}, must consist of ${allowed}`);
}

export function checkPresent(field: string, text: string): void {
  if (text === '') throw invalidField(field, 'is required');
}

/** The maximum is checked while decoding. */
export function checkNotEmpty(field: string, count: number, countMax: number): void {
  if (count === 0) throw invalidField(field, `is empty, must have 1 to ${countMax} elements`);
}

export function checkRange(field: string, value: number, min: number, max: number): void {
  if (value < min || value > max) throw invalidField(field, `is ${value}, must be ${min} to ${max}`);
}

/** Requires exactly one of the members of a oneof; `field` is its name. */
export function checkOneOf(field: string, members: Readonly<Record<string, unknown>>): void {
  const names = Object.keys(members);
  const given = names.filter((name) => members[name] !== undefined);
  if (given.length === 1) return;
  const choices = `${names.slice(0, -1).join(', ')} or ${names.at(-1)}`;
  if (given.length === 0) throw invalidField(field, `is missing, set one of ${choices}`);
  throw invalidField(field, `has ${given.join(' and ')}, set only one of ${choices}`);
}

/** Validates a server-assigned id: lease, incarnation, watch. */
export function checkNotZero(field: string, value: number | bigint): void {
  if (value === 0) throw invalidField(field, 'is required and must not be 0');
}

function checkName(field: string, name: string, bytesMax: number): void {
  checkBytesMax(field, name, bytesMax);
  checkPattern(field, name, nameAlphabet, 'a-z, 0-9, "-" and "."');
}

/** Empty means `default`. */
export function checkedNamespace(field: string, namespace: string): string {
  checkName(field, namespace, apiLimits.namespaceBytesMax);
  return namespace === '' ? 'default' : namespace;
}

export function checkService(field: string, service: string): void {
  checkPresent(field, service);
  checkServicePrefix(field, service);
}

/** A service's name or a prefix of it; may be empty. */
export function checkServicePrefix(field: string, prefix: string): void {
  checkBytesMax(field, prefix, apiLimits.serviceBytesMax);
  checkPattern(field, prefix, serviceAlphabet, 'a-z, 0-9, "-", "." and "_"');
}

/** A remote cluster's name must be a single DNS label. */
export function checkClusterName(field: string, name: string): void {
  checkPresent(field, name);
  checkBytesMax(field, name, apiLimits.hostLabelBytesMax);
  checkPattern(field, name, /^[a-z0-9_-]*$/, 'a-z, 0-9, "_" and "-"');
}

export function checkInstanceId(field: string, id: string): void {
  checkPresent(field, id);
  checkBytesMax(field, id, apiLimits.idBytesMax);
  checkPattern(field, id, idAlphabet, 'printable ASCII characters except space, "/" and \'"\'');
}

export function checkEndpointName(field: string, name: string): void {
  checkPresent(field, name);
  checkName(field, name, apiLimits.endpointNameBytesMax);
}

export function checkProtocol(field: string, protocol: string): void {
  checkPresent(field, protocol);
  checkBytesMax(field, protocol, apiLimits.protocolBytesMax);
  checkPattern(field, protocol, protocolAlphabet, 'a-z, 0-9, "+", "-" and "."');
}

/**
 * An IPv4 address as four decimal numbers without leading zeros, an IPv6 address in a text form of RFC 4291 section 2.2
 * (no brackets, no zone), or a host name of RFC 1123 section 2.1, which may have "_" and a final dot.
 */
export function checkAddress(field: string, address: string): void {
  checkPresent(field, address);
  if (isIPv4(address) || isPlainIPv6(address)) {
    checkCallable(field, address);
    return;
  }
  if (isHostName(address)) return;
  const allowed = 'an IPv4 address, an IPv6 address without brackets and zone, or an RFC 1123 host name';
  throw invalidField(field, `is ${quoted(address)}, must be ${allowed}`);
}

/** May be empty if `required` is false. */
export function checkMemberId(field: string, id: string, required = true): void {
  if (required) checkPresent(field, id);
  checkVisible(field, id, apiLimits.memberIdBytesMax);
}

/** May be empty. */
export function checkVisible(field: string, text: string, bytesMax: number): void {
  checkBytesMax(field, text, bytesMax);
  checkPattern(field, text, /^[!-~]*$/, 'printable ASCII characters except space');
}

/** `host:port` at which a member is reached: a host as above, an IPv6 address in brackets, and a port of 1 to 65535. */
export function checkHostPort(field: string, address: string): void {
  checkPresent(field, address);
  checkBytesMax(field, address, apiLimits.memberAddressBytesMax);
  const [, inBrackets, plain = '', portText = ''] = /^(?:\[([^\]]*)\]|([^:[\]]*)):(\d{1,5})$/.exec(address) ?? [];
  const port = Number(portText);
  const isHost = inBrackets === undefined ? isIPv4(plain) || isHostName(plain) : isPlainIPv6(inBrackets);
  if (isHost && port >= 1 && port <= apiLimits.portMax) {
    const host = inBrackets ?? plain;
    if (!isHostName(host)) checkCallable(field, host);
    return;
  }
  const allowed = `host:port with a port of 1 to ${apiLimits.portMax}, such as 10.0.0.7:7401 or [::1]:7401`;
  throw invalidField(field, `is ${quoted(address)}, must be ${allowed}`);
}

/** Rejects a wildcard, multicast or broadcast address. */
function checkCallable(field: string, address: string): void {
  // The list is slow, and most addresses differ from all its entries in their first character.
  if (!/^[02:f]/i.test(address) || !notCallable.check(address, isIPv4(address) ? 'ipv4' : 'ipv6')) return;
  throw invalidField(field, `is ${quoted(address)}, which nobody can connect to, must be the address of one machine`);
}

/** Accepts the same host names as `checkAddress`, but no IP addresses. */
export function checkHostName(field: string, name: string): void {
  if (isHostName(name)) return;
  throw invalidField(field, `is ${quoted(name)}, must be an RFC 1123 host name`);
}

function isPlainIPv6(text: string): boolean {
  return isIPv6(text) && !text.includes('%');
}

function isHostName(text: string): boolean {
  const name = text.replace(/\.$/, '');
  if (name.length > apiLimits.hostNameBytesMax) return false;
  const labels = name.split('.');
  // A name that ends in a number is a mistyped IPv4 address: by RFC 1123 section 2.1 no domain ends in one.
  if (/^[0-9]+$/.test(labels.at(-1) ?? '')) return false;
  return labels.every((label) => label.length <= apiLimits.hostLabelBytesMax && hostLabel.test(label));
}

export function checkRequestId(field: string, requestId: string): void {
  checkVisible(field, requestId, apiLimits.requestIdBytesMax);
}

export function checkClusterId(field: string, clusterId: string): void {
  checkPattern(field, clusterId, /^(?:[0-9a-f]{32})?$/, '32 characters of 0-9 and a-f, or be empty');
}

export function checkReason(field: string, reason: string): void {
  checkBytesMax(field, reason, apiLimits.reasonBytesMax);
}

export function checkTtl(field: string, ttlMs: number): void {
  checkRange(field, ttlMs, apiLimits.ttlMsMin, apiLimits.ttlMsMax);
}

/** Quotes client input for a message: truncated, and without credentials and control characters. */
export function quoted(input: string): string {
  const text = withoutCredentials(input.slice(0, 2_048));
  const shown = text.length <= 64 ? text : `${text.slice(0, 64)}...`;
  return JSON.stringify(shown).replace(/[\u007f-\u009f\u2028\u2029]/g, '?');
}
