import { WireWriter } from '../../base/encoding/wire-writer.ts';
import { typePrefix } from './messages.ts';

// Resources are written as nested calls of these functions, with the field numbers of Envoy's proto files.

/** One or more encoded fields; undefined and false: none. */
export type Fields = Uint8Array | readonly Uint8Array[] | undefined | false;

const writer = new WireWriter();

function pooled(fields: readonly Fields[]): Uint8Array {
  return Buffer.concat(fields.flatMap((each) => each || []));
}

/** A copy: streams keep their resources, and a slice of Node's pool would keep its whole block. */
export function joined(...fields: readonly Fields[]): Uint8Array {
  return new Uint8Array(pooled(fields));
}

export function message(field: number, ...fields: readonly Fields[]): Uint8Array {
  return writer.reset().bytesPresent(field, pooled(fields)).finish();
}

/** Writes the string even if it is empty, as a oneof requires. */
export function text(field: number, value: string): Uint8Array {
  return writer.reset().stringPresent(field, value).finish();
}

export function number(field: number, value: number): Uint8Array {
  return writer.reset().uint(field, value).finish();
}

/** A google.protobuf.UInt32Value, or a Duration of whole seconds. */
export function wrapped(field: number, value: number): Uint8Array {
  return message(field, number(1, value));
}

/** A google.protobuf.Any. @param type What follows `envoy.` in its name. */
export function any(field: number, type: string, ...fields: readonly Fields[]): Uint8Array {
  return message(field, text(1, `${typePrefix}${type}`), message(2, ...fields));
}

/** Where a client gets further resources. */
export interface Source {
  /** A cluster of Envoy's bootstrap; '': the same stream. */
  readonly cluster: string;
  readonly isDelta: boolean;
}

const apiV3 = 2;

/** A ConfigSource. */
export function configSource(field: number, { cluster, isDelta }: Source): Uint8Array {
  const [grpc, deltaGrpc] = [2, 3];
  const service = message(4, message(1, text(1, cluster)));
  const where =
    cluster === '' ? message(3) : message(2, number(1, isDelta ? deltaGrpc : grpc), service, number(8, apiV3));
  return message(field, where, number(6, apiV3));
}

/** A ConfigSource that Envoy reads again whenever the file is replaced. */
export function fileSource(field: number, path: string): Uint8Array {
  return message(field, message(8, text(1, path)), number(6, apiV3));
}

/** @param field At most 15. */
export function double(field: number, value: number): Uint8Array {
  const fixed64 = 1;
  const bytes = Buffer.alloc(9, field * 8 + fixed64);
  bytes.writeDoubleLE(value, 1);
  return bytes;
}
