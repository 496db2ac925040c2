// Requests that are wrong in one field, made from the tables of all fields, so that no field is forgotten.
import { WireWriter } from '../../../src/base/encoding/wire-writer.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import type { FieldShape, MessageTable } from '../../../src/registry/api/decoding/message-table.ts';
import { tables } from '../../../src/registry/api/decoding/request-tables.ts';

const { v1 } = rollcall;

export interface Method {
  readonly name: string;
  readonly path: string;
  readonly streams: boolean;
  readonly table: MessageTable;
  /** A well-formed request, which may still fail for other reasons. */
  readonly valid: Uint8Array;
}

const key = { service: 'cart', id: 'cart-1' };
const instance = { ...key, endpoints: [{ name: 'main', protocol: 'grpc', address: '127.0.0.1', port: 7_400 }] };

function method(name: string, table: MessageTable, valid: Uint8Array): Method {
  const service = name === 'Status' ? 'Cluster' : 'Registry';
  const streams = name === 'KeepAlive' || name === 'Watch';
  return { name, path: `/rollcall.v1.${service}/${name}`, streams, table, valid };
}

export const methods: readonly Method[] = [
  method('Register', tables.RegisterRequest, v1.RegisterRequest.encode({ instance, persistent: true }).finish()),
  method('Update', tables.UpdateRequest, v1.UpdateRequest.encode({ instance, incarnation: 1 }).finish()),
  method('SetStatus', tables.SetStatusRequest, v1.SetStatusRequest.encode({ key, status: 3 }).finish()),
  method('Deregister', tables.DeregisterRequest, v1.DeregisterRequest.encode({ key }).finish()),
  method('GrantLease', tables.GrantLeaseRequest, v1.GrantLeaseRequest.encode({ ttlMs: 1_000 }).finish()),
  method('RevokeLease', tables.RevokeLeaseRequest, v1.RevokeLeaseRequest.encode({ leaseId: 1 }).finish()),
  method('KeepAlive', tables.KeepAliveRequest, v1.KeepAliveRequest.encode({ leaseIds: [1] }).finish()),
  method('RenewLease', tables.RenewLeaseRequest, v1.RenewLeaseRequest.encode({ leaseId: 1 }).finish()),
  method('GetLease', tables.GetLeaseRequest, v1.GetLeaseRequest.encode({ leaseId: 1 }).finish()),
  method('Discover', tables.DiscoverRequest, v1.DiscoverRequest.encode({ service: 'cart' }).finish()),
  method('ListServices', tables.ListServicesRequest, v1.ListServicesRequest.encode({}).finish()),
  method('ListNamespaces', tables.ListNamespacesRequest, v1.ListNamespacesRequest.encode({}).finish()),
  method('Watch', tables.WatchRequest, v1.WatchRequest.encode({ create: { watchId: 1, service: 'cart' } }).finish()),
  method('Status', tables.StatusRequest, v1.StatusRequest.encode({}).finish()),
];

export interface Malformed {
  readonly method: Method;
  /** Describes the defect, for failure messages. */
  readonly what: string;
  readonly bytes: Uint8Array;
  /** The field that the rejection must name. */
  readonly field: string;
}

/** Every way to malform each field of each request. */
export function malformedRequests(): Malformed[] {
  return methods.flatMap((one) =>
    faultsOf(one.table, '', (bytes) => bytes).map((fault) => ({ method: one, ...fault })),
  );
}

type Fault = Omit<Malformed, 'method'>;
/** Puts the bytes of a message where it stands in its request. */
type Wrap = (bytes: Uint8Array) => Uint8Array;

function faultsOf(table: MessageTable, path: string, wrap: Wrap): Fault[] {
  return Object.entries(table.fields).flatMap(([name, shape]) => {
    const field = path === '' ? name : `${path}.${name}`;
    const own = fieldFaults(shape, field).map((fault) => ({ ...fault, bytes: wrap(fault.bytes) }));
    return [...own, ...innerFaults(shape, field, wrap)];
  });
}

function innerFaults(shape: FieldShape, field: string, wrap: Wrap): Fault[] {
  const inside: Wrap = (bytes) => wrap(new WireWriter().bytesPresent(shape.number, bytes).finish());
  if (shape.type === 'message') return faultsOf(shape.table, field, inside);
  if (shape.type === 'messages') return faultsOf(shape.table, `${field}[0]`, inside);
  return shape.type === 'string-map' ? faultsOf(pairTable, `${field}[0]`, inside) : [];
}

const pairTable = {
  name: 'pair',
  blank: () => ({}),
  fields: { key: { number: 1, type: 'string' }, value: { number: 2, type: 'string' } },
} as const satisfies MessageTable;

function fieldFaults(shape: FieldShape, field: string): Fault[] {
  const { number } = shape;
  const at = isList(shape) ? `${field}[0]` : field;
  const make = (write: (writer: WireWriter) => void): Uint8Array => {
    const writer = new WireWriter();
    write(writer);
    return writer.finish();
  };
  const fixed32 = make((writer) => writer.tag(number, 5).raw(new Uint8Array(4)));
  const faults: Fault[] = [{ what: 'as 4 bytes', bytes: fixed32, field: at }];
  const varint = (what: string, bytes: readonly number[]): void => {
    faults.push({ what, bytes: make((writer) => writer.tag(number, 0).raw(Uint8Array.from(bytes))), field: at });
  };
  switch (shape.type) {
    case 'string':
    case 'strings':
      for (const bytes of [[0xff], [0xc0, 0x80], [0xed, 0xa0, 0x80], [0xf4, 0x90, 0x80, 0x80], [0xe2, 0x82]]) {
        const text = make((writer) => writer.bytesPresent(number, Uint8Array.from(bytes)));
        faults.push({ what: `not UTF-8: ${bytes.join(' ')}`, bytes: text, field: at });
      }
      break;
    case 'bytes':
      break;
    case 'bool':
      varint('2', [2]);
      varint('a varint too long', [0x80, 0]);
      break;
    case 'uint32':
    case 'uint32s':
      varint('2^32', [0x80, 0x80, 0x80, 0x80, 0x10]);
      varint('a varint too long', [0x81, 0]);
      break;
    case 'uint64':
    case 'uint64s':
      varint('2^64', [0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 2]);
      if (!('isOpaque' in shape)) {
        varint('2^53', [0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x10]);
        varint('2^64 - 1', [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1]);
      }
      varint('a varint too long', [0x81, 0x80, 0]);
      varint('a varint without end', [0x80]);
      break;
    case 'enum':
    case 'enums':
      varint('a value without a name', [shape.names.length]);
      varint('-1', [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1]);
      break;
    case 'message':
    case 'messages':
    case 'string-map':
      faults.push({ what: 'cut off', bytes: make((writer) => writer.tag(number, 2).byte(5)), field: at });
      break;
  }
  const once = onceOf(shape);
  if (once !== undefined) faults.push({ what: 'twice', bytes: Buffer.concat([once, once]), field });
  return faults;
}

function isList(shape: FieldShape): boolean {
  return ['strings', 'uint32s', 'uint64s', 'enums', 'string-map', 'messages'].includes(shape.type);
}

/** A singular field with nothing wrong in it. */
function onceOf(shape: FieldShape): Uint8Array | undefined {
  if (isList(shape)) return undefined;
  if (shape.type === 'string' || shape.type === 'message') {
    return new WireWriter().bytesPresent(shape.number, new Uint8Array(0)).finish();
  }
  return new WireWriter().uintPresent(shape.number, 1).finish();
}
