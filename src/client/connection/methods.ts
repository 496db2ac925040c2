export { type MethodName, methods } from '../../gen/method-paths.ts';

/** Wraps the bytes in a Buffer, which grpc-js requires, without copying them. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
