import { must } from '../../../base/assert.ts';
import { invalidField } from '../../../domain/errors.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import {
  checkAddress,
  checkBytesMax,
  checkNotEmpty,
  checkEndpointName,
  checkInstanceId,
  checkProtocol,
  checkRange,
  checkService,
  checkedNamespace,
  quoted,
} from '../../../domain/limits/field-checks.ts';
import type { Decoded } from '../decoding/message-table.ts';
import { checkHealthChecks } from './parse-check.ts';
import { tables } from '../decoding/request-tables.ts';
import { decodeByTable, joinPath } from '../decoding/strict-decoder.ts';
import type { CheckedSpec } from '../types.ts';
import { fieldsOf, messageOf, type WireField } from '../decoding/wire-fields.ts';

type SpecMessage = Decoded<typeof tables.InstanceSpec>;

export interface SpecRules {
  /**
   * The first endpoint may have the port 0: the service has registered none. Default: only if the spec has the field
   * `consul`, since otherwise a missing port is nearly always a mistake.
   */
  readonly isPortless?: boolean;
  /** The size of the definition is already checked. Check results and maintenance may double the limit. */
  readonly hasState?: boolean;
  /** The result may share the memory of the request, since it is kept no longer than the request. */
  readonly mayShare?: boolean;
}

/**
 * Decodes an InstanceSpec strictly and checks the limits of every field. The result has a copy of the bytes as the
 * client sent them, except for the order of the metadata.
 *
 * @param path Where the spec is in its request; the first part of the field names in errors.
 * @throws RollcallError INVALID_FIELD or MALFORMED_MESSAGE
 */
export function checkSpec(bytes: Uint8Array, path = 'instance', rules: SpecRules = {}): CheckedSpec {
  return checkedSpec(decodeByTable(tables.InstanceSpec, bytes, path), path, rules);
}

/** Like `checkSpec`, for a spec that is already decoded. A missing spec is reported at `path`. */
export function checkedSpec(spec: SpecMessage | undefined, path: string, rules: SpecRules = {}): CheckedSpec {
  if (spec === undefined) throw invalidField(path, 'is required');
  const { values, bytes, unknownFields } = spec;
  const bytesMax = (rules.hasState ? 2 : 1) * apiLimits.specBytesMax;
  if (bytes.length > bytesMax) {
    throw invalidField(path, `has ${bytes.length} bytes, at most ${bytesMax} are allowed`);
  }
  const name = checkedName(values, path);
  checkEndpoints(spec, joinPath(path, 'endpoints'), rules);
  checkBytesMax(joinPath(path, 'version'), values.version, apiLimits.versionBytesMax);
  checkRange(joinPath(path, 'weight'), values.weight ?? 0, 0, apiLimits.weightMax);
  checkTags(values.tags, joinPath(path, 'tags'));
  checkMetadata(values.metadata, joinPath(path, 'metadata'));
  if (values.locality !== undefined) {
    const { region, zone } = values.locality.values;
    checkBytesMax(joinPath(path, 'locality.region'), region, apiLimits.localityBytesMax);
    checkBytesMax(joinPath(path, 'locality.zone'), zone, apiLimits.localityBytesMax);
  }
  checkHealthChecks(values, path);
  if (!rules.hasState) checkBytesMax(joinPath(path, 'consul'), values.consul, apiLimits.consulBytesMax);
  const isShared = rules.mayShare === true && isSorted(values.metadata);
  return { name, bytes: isShared ? bytes : withSortedMetadata(bytes, values.metadata), unknownFields };
}

/**
 * A copy of the spec with the entries of its metadata in order of their keys; every other field stays at its place.
 * Protobuf gives a map no order, and some clients write another one each time: equal specs must have equal bytes.
 *
 * @param metadata In the order of the bytes.
 */
export function withSortedMetadata(bytes: Uint8Array, metadata: ReadonlyMap<string, string>): Uint8Array {
  // A new array: a small Buffer is a part of a shared pool, and the request's would be kept alive as a whole.
  if (isSorted(metadata)) return new Uint8Array(bytes);
  const keys = [...metadata.keys()];
  const sorted = keys.toSorted();
  const fields = fieldsOf(bytes);
  const isEntry = (field: WireField): boolean => field.number === tables.InstanceSpec.fields.metadata.number;
  const entries = new Map(fields.filter(isEntry).map((entry, i) => [keys[i], entry]));
  const inOrder = sorted.values();
  return messageOf(fields.map((field) => (isEntry(field) ? must(entries.get(inOrder.next().value), 'entry') : field)));
}

function isSorted(metadata: ReadonlyMap<string, string>): boolean {
  let last = '';
  for (const key of metadata.keys()) {
    if (key < last) return false;
    last = key;
  }
  return true;
}

/** Namespace, service and id, of a spec or of a key. */
export function checkedName(
  values: { readonly namespace: string; readonly service: string; readonly id: string },
  path: string,
): InstanceName {
  const namespace = checkedNamespace(joinPath(path, 'namespace'), values.namespace);
  checkService(joinPath(path, 'service'), values.service);
  checkInstanceId(joinPath(path, 'id'), values.id);
  return { namespace, service: values.service, id: values.id };
}

function checkEndpoints(spec: SpecMessage, path: string, rules: SpecRules): void {
  const { consul, endpoints } = spec.values;
  const { isPortless = consul !== '' } = rules;
  checkNotEmpty(path, endpoints.length, apiLimits.endpointsMax);
  for (const [i, { values }] of endpoints.entries()) {
    const at = `${path}[${i}]`;
    checkEndpointName(joinPath(at, 'name'), values.name);
    checkProtocol(joinPath(at, 'protocol'), values.protocol);
    checkAddress(joinPath(at, 'address'), values.address);
    checkRange(joinPath(at, 'port'), values.port, isPortless && i === 0 ? 0 : 1, apiLimits.portMax);
  }
  const repeated = repeatedAt(endpoints.map(({ values }) => values.name));
  if (repeated === -1) return;
  const name = quoted(endpoints[repeated]?.values.name ?? '');
  throw invalidField(`${path}[${repeated}].name`, `is ${name} again, names must be unique`);
}

function checkTags(tags: readonly string[], path: string): void {
  if (tags.length === 0) return;
  // Builds no path for a valid tag: that would take most of the time of a large batch.
  for (let i = 0; i < tags.length; i++) {
    const tag = tags[i] as string;
    if (tag === '') throw invalidField(`${path}[${i}]`, `is empty, must have 1 to ${apiLimits.tagBytesMax} bytes`);
    if (tag.length * 3 > apiLimits.tagBytesMax) checkBytesMax(`${path}[${i}]`, tag, apiLimits.tagBytesMax);
  }
  const repeated = repeatedAt(tags);
  if (repeated !== -1) {
    throw invalidField(`${path}[${repeated}]`, `is ${quoted(tags[repeated] ?? '')} again, tags must be unique`);
  }
}

/** The index of the first text that repeats an earlier one, or -1. */
function repeatedAt(texts: readonly string[]): number {
  if (texts.length < 2 || new Set(texts).size === texts.length) return -1;
  return texts.findIndex((text, i) => texts.indexOf(text) < i);
}

function checkMetadata(metadata: ReadonlyMap<string, string>, path: string): void {
  if (metadata.size === 0) return;
  let units = 0;
  let i = 0;
  for (const [key, value] of metadata) {
    if (key === '') {
      throw invalidField(`${path}[${i}].key`, `is empty, must have 1 to ${apiLimits.metadataKeyBytesMax} bytes`);
    }
    if (key.length * 3 > apiLimits.metadataKeyBytesMax) {
      checkBytesMax(`${path}[${i}].key`, key, apiLimits.metadataKeyBytesMax);
    }
    units += key.length + value.length;
    i++;
  }
  if (units * 3 <= apiLimits.metadataBytesMax) return;
  const bytes = [...metadata].flat().reduce((sum, text) => sum + Buffer.byteLength(text, 'utf8'), 0);
  if (bytes > apiLimits.metadataBytesMax) {
    throw invalidField(path, `keys and values have ${bytes} bytes, at most ${apiLimits.metadataBytesMax} are allowed`);
  }
}
