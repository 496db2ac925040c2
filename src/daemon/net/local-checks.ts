// How the checks of the agent, `rollcall run` and `rollcall trace` read a response. Each has its own pass rule.
import { protoMessage, uint } from '../../base/encoding/proto-message.ts';
import { WireError, WireReader } from '../../base/encoding/wire-reader.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';

/**
 * Each check opens a new connection, as a new client does. No response is forwarded, so it is safe to accept what Go
 * accepts, such as a shell script's lines without a carriage return.
 */
export const httpCheckOptions = { agent: false, insecureHTTPParser: true, maxHeaderSize: 1024 * 1024 } as const;

export const grpcHealthPath = '/grpc.health.v1.Health/Check';
export const grpcHeadBytes = 5;
export const grpcResponseBytesMax: number = 64 * 1024;

const healthResponse = protoMessage<{ readonly status: number }>({ status: uint(1) });
const serving = 1;

export function encodeHealthRequest(service: string): Buffer {
  return Buffer.from(new WireWriter().string(1, service).finish());
}

export function isServing(response: Uint8Array): boolean {
  try {
    return healthResponse.read(new WireReader(response)).status === serving;
  } catch (error) {
    if (error instanceof WireError) return false;
    throw error;
  }
}
