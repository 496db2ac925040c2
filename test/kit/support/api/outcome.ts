import { type Client, Metadata, type ServiceError, status } from '@grpc/grpc-js';
import { rollcall } from '../../../../src/gen/rollcall.js';
import type { Method } from '../../../../src/registry/api/methods/all.ts';
import { requests } from './methods.ts';

const { v1 } = rollcall;

/** How a call ends: a status, or the error within the response of a watch. */
export async function outcome(
  grpc: Client,
  { name: method, path, shape }: Method,
  token: string | undefined,
): Promise<string> {
  const metadata = new Metadata();
  if (token !== undefined) metadata.set('authorization', `Bearer ${token}`);
  const same = (bytes: Buffer): Buffer => bytes;
  const request = Buffer.from(requests[method]);
  const nameOf = (code: number): string => status[code] ?? String(code);
  if (shape === 'unary') {
    return new Promise((resolve) => {
      grpc.makeUnaryRequest(path, same, same, request, metadata, (error) => {
        resolve(error === null ? 'OK' : nameOf(error.code));
      });
    });
  }
  if (shape === 'server-stream') {
    return new Promise((resolve) => {
      const stream = grpc.makeServerStreamRequest(path, same, same, request, metadata);
      stream.on('data', () => {
        resolve('OK');
        stream.cancel();
      });
      stream.on('error', (error: ServiceError) => resolve(nameOf(error.code)));
    });
  }
  return new Promise((resolve) => {
    const stream = grpc.makeBidiStreamRequest(path, same, same, metadata);
    stream.on('data', (bytes: Buffer) => {
      if (method === 'Follow') {
        const { errorStatus, followId } = v1.FollowResponse.decode(bytes);
        if (followId === 0) return;
        // The second byte of a google.rpc.Status is its code.
        resolve(nameOf(errorStatus[1] ?? 0));
      }
      resolve(method === 'Watch' ? v1.WatchResponse.decode(bytes).errorReason || 'OK' : 'OK');
      stream.cancel();
    });
    stream.on('error', (error: ServiceError) => resolve(nameOf(error.code)));
    stream.write(request);
  });
}
