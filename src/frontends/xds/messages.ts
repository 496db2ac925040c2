import { invalidField, RollcallError } from '../../domain/errors.ts';
import { WireError, WireReader } from '../../base/encoding/wire-reader.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';
import { xdsLimits } from './limits.ts';

// The requests and responses of envoy/service/discovery/v3/discovery.proto, as far as a registry needs their fields.

/** Listed in send order, so that no resource refers to one that the client does not have yet. */
export const resourceTypes = ['cluster', 'endpoint', 'listener', 'route'] as const;
export type ResourceType = (typeof resourceTypes)[number];

export const typePrefix = 'type.googleapis.com/envoy.';
export const typeUrls: Readonly<Record<ResourceType, string>> = {
  cluster: `${typePrefix}config.cluster.v3.Cluster`,
  endpoint: `${typePrefix}config.endpoint.v3.ClusterLoadAssignment`,
  listener: `${typePrefix}config.listener.v3.Listener`,
  route: `${typePrefix}config.route.v3.RouteConfiguration`,
};

/** A request of either kind: complete (state of the world), or incremental (delta). */
export interface XdsRequest {
  /** An encoded envoy.config.core.v3.Node. Only the first request of a stream must have it. */
  node: Uint8Array | undefined;
  typeUrl: string;
  /** State of the world: all names that the client wants. Delta: names to add. */
  readonly names: string[];
  readonly unsubscribed: string[];
  /** Versions that the client already has. */
  readonly versions: string[];
  nonce: string;
  /** Why the client has rejected the response with this nonce. */
  rejection: string | undefined;
}

export interface Resource {
  readonly name: string;
  /** All fields but the first, which is the name in each type. Streams share it. */
  readonly body: Uint8Array;
}

export interface XdsResponse {
  readonly type: ResourceType;
  readonly version: string;
  readonly nonce: string;
  readonly resources: readonly Resource[];
  /** Delta only: names of resources that do not exist. */
  readonly removed: readonly string[];
}

/** Request fields, indexed by field number. */
const completeFields = ['', 'version', 'node', 'name', 'type', 'nonce', 'rejection'] as const;
const deltaFields = ['', 'node', 'type', 'name', 'unsubscribed', 'versions', 'nonce', 'rejection'] as const;
const writer = new WireWriter();

/** Throws RollcallError MALFORMED_MESSAGE or INVALID_FIELD, and nothing else. */
export function parseXdsRequest(bytes: Uint8Array, isDelta: boolean): XdsRequest {
  const lists = { names: [], unsubscribed: [], versions: [] };
  const request: XdsRequest = { node: undefined, typeUrl: '', nonce: '', rejection: undefined, ...lists };
  return readable(() => {
    for (const reader = new WireReader(bytes); reader.next();) {
      const field = (isDelta ? deltaFields : completeFields)[reader.field];
      if (field === 'node') request.node = reader.bytes();
      else if (field === 'type') request.typeUrl = reader.string();
      else if (field === 'nonce') request.nonce = reader.string();
      else if (field === 'name') addName(request.names, reader.string());
      else if (field === 'unsubscribed') addName(request.unsubscribed, reader.string());
      else if (field === 'version') addName(request.versions, reader.string());
      else if (field === 'versions') addName(request.versions, textIn(reader.bytes(), 2));
      else if (field === 'rejection') request.rejection = textIn(reader.bytes(), 2);
      else reader.skip();
    }
    return request;
  });
}

/** Converts a protobuf decoding error to MALFORMED_MESSAGE. */
export function readable<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new RollcallError('MALFORMED_MESSAGE', `the request is not a valid xDS v3 message: ${error.message}`);
  }
}

/** Yields each value of a string or message field. Throws WireError. */
export function* valuesIn(message: Uint8Array | undefined, field: number): Generator<Uint8Array, void, undefined> {
  for (const reader = new WireReader(message ?? new Uint8Array(0)); reader.next();) {
    if (reader.field === field) yield reader.bytes();
    else reader.skip();
  }
}

/** Follows a path of fields. Undefined: one of them is missing. Throws WireError. */
export function valueIn(message: Uint8Array | undefined, ...path: readonly number[]): Uint8Array | undefined {
  return path.reduce((outer, field) => valuesIn(outer, field).next().value ?? undefined, message);
}

export function textIn(message: Uint8Array | undefined, ...path: readonly number[]): string {
  return Buffer.from(valueIn(message, ...path) ?? []).toString();
}

export function renderXdsResponse(
  { nonce, removed, resources, type, version }: XdsResponse,
  isDelta: boolean,
): Uint8Array {
  writer.reset();
  writer.string(1, version);
  for (const { body, name } of resources) {
    if (isDelta) writer.beginMessage(2).string(1, version).string(3, name);
    writer
      .beginMessage(2)
      .string(1, typeUrls[type])
      .beginMessage(2)
      .string(1, name)
      .raw(body)
      .endMessage()
      .endMessage();
    if (isDelta) writer.endMessage();
  }
  writer.string(4, typeUrls[type]).string(5, nonce);
  if (isDelta) for (const name of removed) writer.stringPresent(6, name);
  return writer.finish();
}

function addName(names: string[], name: string): void {
  const { nameBytesMax, namesMax } = xdsLimits;
  if (names.length >= namesMax) throw tooManyNames();
  if (Buffer.byteLength(name) > nameBytesMax) {
    throw invalidField('resource_names', `has a name or version of more than ${nameBytesMax} bytes; shorten it`);
  }
  names.push(name);
}

export function tooManyNames(): RollcallError {
  return invalidField('resource_names', `has more than ${xdsLimits.namesMax} names; request fewer services`);
}
