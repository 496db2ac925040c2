import { timerMsMax } from '../base/clock.ts';
import { ClientError } from './client-error.ts';
import type { InstanceFilter, MetadataCondition } from './types.ts';

// Client-side validation. The members validate everything again.

const nameBytesMax = 128;
const idBytesMax = 256;
const tagBytesMax = 128;
const localityBytesMax = 64;
const metadataKeyBytesMax = 128;
const metadataBytesMax = 8 * 1024;
const versionRangeBytesMax = 256;
/** The maximum length of each filter list. The status list may hold every status. */
const filterListMax = 16;
const statusesMax = 4;
const filterIdsMax = 64;
const exceptionsMax = 4;
const hostNameBytesMax = 253;
const protocolBytesMax = 32;

/** Empty means the default. */
export function isNamespace(name: string): boolean {
  return name.length <= nameBytesMax && /^[a-z0-9.-]*$/.test(name);
}

export function isService(name: string): boolean {
  return name.length <= nameBytesMax && /^[a-z0-9._-]*$/.test(name);
}

export function checkNamespace(field: string, name: string): void {
  if (!isNamespace(name)) throw wrongName(field, name, 'a-z, 0-9, "-" and "."');
}

/** May be empty. */
export function checkService(field: string, name: string): void {
  if (!isService(name)) throw wrongName(field, name, 'a-z, 0-9, "-", "." and "_"');
}

export function checkZone(field: string, zone: string): void {
  if (Buffer.byteLength(zone) <= localityBytesMax) return;
  throw ClientError.invalidField(field, `is "${zone}", must have at most ${localityBytesMax} bytes`);
}

// Released names: programs may import them.
export { checkNamespace as checkName, isNamespace as isName };

function wrongName(field: string, name: string, alphabet: string): ClientError {
  return ClientError.invalidField(field, `is "${name}", must have at most ${nameBytesMax} of ${alphabet}`);
}

export function checkInstanceId(field: string, id: string): void {
  if (id === '' || id.length > idBytesMax || !/^[!#-.0-~]*$/.test(id)) {
    const allowed = `1 to ${idBytesMax} printable ASCII characters except space, "/" and '"'`;
    throw ClientError.invalidField(field, `is "${id}", must have ${allowed}`);
  }
}

/** '' if unknown. */
export function checkClusterId(field: string, clusterId: string): void {
  if (/^(?:[0-9a-f]{32})?$/.test(clusterId)) return;
  throw ClientError.invalidField(field, `is "${clusterId}", must be 32 lowercase hexadecimal digits`);
}

export function checkWithin(field: string, value: number, min: number, max: number): void {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return;
  const kind = Number.isInteger(value) ? '' : 'a whole number from ';
  throw ClientError.invalidField(field, `is ${value}, must be ${kind}${min} to ${max}`);
}

/** Checks that a duration is within the range of a timer. */
export function checkTimeout(field: string, ms: number): void {
  if (ms >= 0 && ms <= timerMsMax) return;
  throw ClientError.invalidField(field, `is ${ms}, must be 0 to ${timerMsMax}`);
}

const uint32Max = 2 ** 32 - 1;
const uint32Fields: ReadonlySet<string> = new Set([
  'port',
  'weight',
  'pageSize',
  'limit',
  'intervalMs',
  'timeoutMs',
  'rise',
  'fall',
]);

/**
 * Checks numbers before the encoder, which would coerce them to fit their fields: 925.5 to 925, -1 to 2^64 - 1. Such a
 * request could end a lease of another client.
 */
export function withWholeNumbers<M extends object>(message: M): M {
  checkNumbers(message, '');
  return message;
}

function checkNumbers(message: object, path: string): void {
  for (const [name, value] of Object.entries(message) as [string, unknown][]) {
    const field = Array.isArray(message) ? `${path}[${name}]` : fieldPath(path, name);
    if (typeof value === 'number') {
      // The messages name no maximum, since members accept less than a field can hold.
      if (!Number.isInteger(value) || value < 0) {
        throw ClientError.invalidField(field, `is ${value}, must be a whole number that is not negative`);
      }
      const max = uint32Fields.has(name) ? uint32Max : Number.MAX_SAFE_INTEGER;
      if (value > max) throw ClientError.invalidField(field, `is ${value}, must be smaller`);
    } else if (typeof value === 'object' && value !== null && !(value instanceof Uint8Array)) {
      checkNumbers(value, field);
    }
  }
}

/** Builds a field path in snake case, as in the proto files. */
export function fieldPath(path: string, name: string): string {
  const snake = name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
  return path === '' ? snake : `${path}.${snake}`;
}

/** Checks a filter, except the syntax of version ranges, which the members check. */
export function checkFilter(filter: InstanceFilter): void {
  checkConditions('filter', filter);
  const { except = [] } = filter;
  checkWithin('filter.except.length', except.length, 0, exceptionsMax);
  for (const [i, exception] of except.entries()) {
    const path = `filter.except[${i}]`;
    checkConditions(path, exception);
    const { callable = false, ...texts } = exception;
    const isFiltered = callable || Object.values(texts).some((value) => value !== undefined && value.length > 0);
    if (!isFiltered) throw ClientError.invalidField(path, 'is empty, and would exclude every instance');
  }
}

function checkConditions(path: string, filter: Omit<InstanceFilter, 'except'>): void {
  const { tags = [], metadata = [], versionRange = '', zones = [], regions = [], statuses = [] } = filter;
  const { ids = [], addresses = [], ports = [], protocols = [] } = filter;
  checkTexts(`${path}.tags`, tags, tagBytesMax);
  checkTexts(`${path}.zones`, zones, localityBytesMax);
  checkTexts(`${path}.regions`, regions, localityBytesMax);
  checkBytes(`${path}.versionRange`, versionRange, versionRangeBytesMax);
  checkWithin(`${path}.statuses.length`, statuses.length, 0, statusesMax);
  checkWithin(`${path}.metadata.length`, metadata.length, 0, filterListMax);
  for (const [i, condition] of metadata.entries()) checkCondition(`${path}.metadata[${i}]`, condition);
  checkTexts(`${path}.ids`, ids, idBytesMax, filterIdsMax);
  checkTexts(`${path}.addresses`, addresses, hostNameBytesMax);
  checkTexts(`${path}.protocols`, protocols, protocolBytesMax);
  checkWithin(`${path}.ports.length`, ports.length, 0, filterListMax);
  for (const [i, port] of ports.entries()) checkWithin(`${path}.ports[${i}]`, port, 1, 65_535);
}

function checkCondition(path: string, condition: MetadataCondition): void {
  if (condition.key === '') throw ClientError.invalidField(`${path}.key`, 'is empty');
  checkBytes(`${path}.key`, condition.key, metadataKeyBytesMax);
  if ('equals' in condition) {
    checkBytes(`${path}.equals`, condition.equals, metadataBytesMax);
  } else if ('in' in condition) {
    checkWithin(`${path}.in.length`, condition.in.length, 1, filterListMax);
    for (const value of condition.in) checkBytes(`${path}.in`, value, metadataBytesMax);
  }
}

function checkTexts(field: string, texts: readonly string[], bytesMax: number, countMax = filterListMax): void {
  checkWithin(`${field}.length`, texts.length, 0, countMax);
  for (const text of texts) {
    if (text === '') throw ClientError.invalidField(field, 'contains an empty string');
    checkBytes(field, text, bytesMax);
  }
}

function checkBytes(field: string, text: string, bytesMax: number): void {
  const bytes = Buffer.byteLength(text, 'utf8');
  if (bytes > bytesMax) throw ClientError.invalidField(field, `has ${bytes} bytes, at most ${bytesMax} are allowed`);
}
