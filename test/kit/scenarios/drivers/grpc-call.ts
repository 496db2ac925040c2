import { type ChannelOptions, Client, credentials, Metadata } from '@grpc/grpc-js';
import type { CallRequest } from '../callers/caller.ts';

const same = (bytes: Buffer): Buffer => bytes;

export function grpcClient(target: string, options: ChannelOptions = {}): Client {
  return new Client(target, credentials.createInsecure(), options);
}

export function grpcCall(client: Client, { headers, timeoutMs }: CallRequest): Promise<void> {
  const metadata = Metadata.fromHttp2Headers(headers);
  const options = { deadline: Date.now() + timeoutMs };
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest('/grpc.health.v1.Health/Check', same, same, Buffer.alloc(0), metadata, options, (error) =>
      error === null ? resolve() : reject(error),
    );
  });
}
