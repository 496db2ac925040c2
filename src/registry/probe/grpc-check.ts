import type { Duplex } from 'node:stream';
import { grpc } from '../../gen/rollcall.js';
import type { ProbeTarget } from '../health/probe.ts';
import { authorityOf } from './authority-header.ts';
import { failures } from './failures.ts';
import {
  decodeFrame,
  encodeFrame,
  encodeHeaders,
  type Frame,
  frameFlags,
  frameTypes,
  isServerPreface,
  preface,
} from './http2-frames.ts';

const { HealthCheckRequest, HealthCheckResponse } = grpc.health.v1;

/** Limit on the total bytes received. */
const bytesMax = 16 * 1024;
/** The gRPC message prefix: a compression flag and four length bytes. */
const messageHeadBytes = 5;
/** The first stream that a client opens. */
const call = 1;
const nothing = Buffer.alloc(0);

/**
 * Calls the standard health service, grpc.health.v1.Health.
 *
 * Node's client takes nearly twice the processor time. It also handles all frames that have arrived before it lets
 * others run, so a server that sends tiny ones without end could stop a member for seconds.
 */
export function checkGrpc(connection: Duplex, target: ProbeTarget, end: (failure: number) => void): void {
  let bytes = 0;
  let unread = Buffer.alloc(0);
  let response = Buffer.alloc(0);
  let replies: Buffer[] = [];
  const take = ({ type, flags, payload }: Frame): number | undefined => {
    const isLast = (flags & frameFlags.endStream) !== 0;
    switch (type) {
      case frameTypes.data:
        response = Buffer.concat([response, payload]);
        return judge(response) ?? (isLast ? failures.protocol : undefined);
      case frameTypes.headers:
        // An error comes without a message.
        return isLast ? failures.status : undefined;
      case frameTypes.reset:
        return failures.protocol;
      case frameTypes.settings:
      case frameTypes.ping:
        if ((flags & frameFlags.ack) === 0) {
          replies.push(encodeFrame(type, frameFlags.ack, 0, type === frameTypes.ping ? payload : nothing));
        }
        return undefined;
      default:
        return undefined;
    }
  };
  connection.on('data', (chunk: Buffer) => {
    const isFirst = unread.length === bytes;
    bytes += chunk.length;
    unread = Buffer.concat([unread, chunk]);
    if (bytes > bytesMax || (isFirst && !isServerPreface(unread))) {
      end(failures.protocol);
      return;
    }
    for (let frame = decodeFrame(unread); frame !== undefined; frame = decodeFrame(unread)) {
      unread = unread.subarray(frame.bytes);
      const failure = take(frame);
      if (failure !== undefined) {
        end(failure);
        return;
      }
    }
    if (replies.length > 0) connection.write(Buffer.concat(replies));
    replies = [];
  });
  connection.write(requestFor(target));
}

function requestFor(target: ProbeTarget): Buffer {
  const headers = encodeHeaders({
    ':method': 'POST',
    ':scheme': target.tls ? 'https' : 'http',
    ':path': '/grpc.health.v1.Health/Check',
    ':authority': authorityOf(target),
    'content-type': 'application/grpc',
    te: 'trailers',
    'user-agent': 'rollcall-check',
  });
  const message = HealthCheckRequest.encode({ service: target.grpcService }).finish();
  const messageHead = Buffer.alloc(messageHeadBytes);
  messageHead.writeUInt32BE(message.length, 1);
  return Buffer.concat([
    preface,
    encodeFrame(frameTypes.headers, frameFlags.endHeaders, call, headers),
    encodeFrame(frameTypes.data, frameFlags.endStream, call, Buffer.concat([messageHead, message])),
  ]);
}

/** Returns undefined while the response is incomplete. */
function judge(response: Buffer): number | undefined {
  if (response.length < messageHeadBytes) return undefined;
  // Compression was not requested.
  if (response[0] !== 0) return failures.protocol;
  const end = messageHeadBytes + response.readUInt32BE(1);
  if (response.length < end) return undefined;
  try {
    const { status } = HealthCheckResponse.decode(response.subarray(messageHeadBytes, end));
    return status === HealthCheckResponse.ServingStatus.SERVING ? failures.none : failures.status;
  } catch {
    return failures.protocol;
  }
}
