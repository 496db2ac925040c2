import { Client, credentials } from '@grpc/grpc-js';
import { grpc } from '../../src/gen/rollcall.js';

const { HealthCheckRequest, HealthCheckResponse } = grpc.health.v1;

/** The result of `grpc.health.v1.Health/Check`, and its latency including connection setup. */
export interface HealthCallResult {
  readonly status: string;
  readonly durationMs: number;
}

/** Calls a server over a new connection. Rejects with the gRPC error on timeout. */
export async function checkHealth(address: string, name: string, timeoutMs: number): Promise<HealthCallResult> {
  const client = new Client(address, credentials.createInsecure());
  const startMs = performance.now();
  try {
    const status = await new Promise<number>((resolve, reject) => {
      client.makeUnaryRequest(
        '/grpc.health.v1.Health/Check',
        (service: string) => Buffer.from(HealthCheckRequest.encode({ service }).finish()),
        (bytes: Buffer) => HealthCheckResponse.decode(bytes).status,
        name,
        { deadline: Date.now() + timeoutMs },
        (error, value) => {
          if (error !== null) reject(error);
          else resolve(value ?? 0);
        },
      );
    });
    return { status: HealthCheckResponse.ServingStatus[status] ?? 'UNKNOWN', durationMs: performance.now() - startMs };
  } finally {
    client.close();
  }
}
