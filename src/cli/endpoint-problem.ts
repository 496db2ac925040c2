import { isIPv6 } from 'node:net';

/** The parts of an endpoint as it was written. */
interface Parts {
  readonly name: string;
  readonly protocol: string;
  readonly host: string;
  readonly port: string;
}

const usualPorts: Readonly<Record<string, number>> = { http: 80, https: 443, postgres: 5_432, redis: 6_379 };

/** Explains why an endpoint is invalid, and suggests a correction. */
export function endpointProblem(text: string): string {
  const trimmed = text.replace(/\s+/g, '');
  if (trimmed === '') return 'it is empty; write name=protocol://host:port, e.g. main=grpc://10.0.0.7:80';
  const mistakes = trimmed === text ? [] : ['it has spaces'];
  const unquoted = trimmed.replace(/["']/g, '');
  if (unquoted !== trimmed) mistakes.push('it has quotes');
  const present = (part: 'name' | 'protocol' | 'host', instead: string): string => {
    if (given[part] !== '') return given[part];
    mistakes.push(`it has no ${part}`);
    return instead;
  };
  const given = partsOf(unquoted, mistakes);
  const name = inAlphabet('name', present('name', 'main'), /[^a-z0-9.-]+/g, mistakes);
  const protocol = inAlphabet('protocol', present('protocol', 'http'), /[^a-z0-9+.-]+/g, mistakes);
  const host = reachable(present('host', '127.0.0.1'), mistakes);
  const port = portOf(given.port, protocol, mistakes);
  const written = `${name}=${protocol}://${host}:${port}`;
  return mistakes.length === 0 ? `${host} is not a valid host` : `${mistakes.join(', and ')}; write ${written}`;
}

/** Servers listen on wildcard addresses, but callers need a concrete one. */
function reachable(host: string, mistakes: string[]): string {
  if (host !== '0.0.0.0' && host !== '[::]') return host;
  mistakes.push(`nobody can connect to ${host}`);
  return host === '[::]' ? '[::1]' : '127.0.0.1';
}

function partsOf(text: string, mistakes: string[]): Parts {
  const equal = text.replace(/^([\w.-]+):(?=[\w+.-]+:\/\/)/, '$1=');
  if (equal !== text) mistakes.push('its name is followed by ":" instead of "="');
  const [, name = '', protocol = '', divider, rest = ''] =
    /^(?:([^=/]*)=)?(?:([^:/]*)(:\/\/?|\/\/))?(.*)$/s.exec(equal) ?? [];
  if (protocol !== '' && divider !== '://') mistakes.push('its protocol is not followed by "://"');
  const [, user, place = '', path] = /^(?:([^/]*)@)?([^/?#]*)([/?#].*)?$/s.exec(rest) ?? [];
  if (user !== undefined) mistakes.push('it has a user');
  if (path !== undefined) mistakes.push('it has a path');
  if (/^\d+$/.test(place)) return { name, protocol, host: '', port: place };
  const bare = place.replace(/^\[/, '');
  if (isIPv6(bare)) {
    mistakes.push('an IPv6 address needs brackets, and a port after them');
    // `::1:7400` is a valid IPv6 address, but was probably meant as host and port.
    const [, host = '', port = ''] = /^(.+):(\d{1,5})$/.exec(bare) ?? [];
    return isIPv6(host) ? { name, protocol, host: `[${host}]`, port } : { name, protocol, host: `[${bare}]`, port: '' };
  }
  const [, host = '', port = ''] = /^(\[[^\]]*\]|[^:]*):?(.*)$/s.exec(place) ?? [];
  return { name, protocol, host, port };
}

function inAlphabet(part: string, text: string, others: RegExp, mistakes: string[]): string {
  const lower = text.toLowerCase();
  if (lower !== text) mistakes.push(`its ${part} has capital letters`);
  const allowed = lower.replace(others, '-');
  if (allowed !== lower) mistakes.push(`its ${part} has characters other than a-z, 0-9, "-" and "."`);
  return allowed;
}

function portOf(text: string, protocol: string, mistakes: string[]): string {
  const port = Number(text);
  if (/^\d{1,5}$/.test(text) && port >= 1 && port <= 65_535) return text;
  mistakes.push(text === '' ? 'it has no port' : `its port is ${text}, not 1 to 65535`);
  return String(usualPorts[protocol] ?? 8_080);
}
