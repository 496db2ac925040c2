import type { MethodDefinition, ServiceDefinition } from '@grpc/grpc-js';

export type MethodShape = 'unary' | 'server-stream' | 'bidi';

/**
 * A service for grpc-js whose messages stay bytes in both directions: requests are decoded by the strict parsers of
 * src/registry/api, responses are written by the render functions of this folder.
 *
 * @param fullName As in the proto files, e.g. `rollcall.v1.Registry`.
 */
export function bytesService(fullName: string, shapes: Readonly<Record<string, MethodShape>>): ServiceDefinition {
  const methods: Record<string, MethodDefinition<Buffer, Buffer>> = {};
  for (const [name, shape] of Object.entries(shapes)) {
    methods[name] = {
      path: `/${fullName}/${name}`,
      requestStream: shape === 'bidi',
      responseStream: shape !== 'unary',
      requestSerialize: same,
      requestDeserialize: same,
      responseSerialize: same,
      responseDeserialize: same,
      originalName: name,
    };
  }
  return methods;
}

function same(bytes: Buffer): Buffer {
  return bytes;
}

/** V8 keeps arrays this small on its heap, and must move them out to share their memory. */
const copiedBytesMax = 64;

/** Returns the bytes as a Buffer, which grpc-js needs. */
export function asBuffer(bytes: Uint8Array): Buffer {
  if (Buffer.isBuffer(bytes)) return bytes;
  if (bytes.length <= copiedBytesMax) return Buffer.from(bytes);
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
