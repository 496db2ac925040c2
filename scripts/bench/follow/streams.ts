import { once } from 'node:events';
import { type ClientHttp2Session, connect } from 'node:http2';
import { methods } from '../../../src/gen/method-paths.ts';
import { rollcall } from '../../../src/gen/rollcall.js';

export type Method = 'Follow' | 'Watch';

export interface Streams {
  /** The revision of the slowest stream. */
  oldestRevision(): number;
  close(): void;
}

interface Protocol {
  readonly path: string;
  readonly open: Uint8Array;
  /** Undefined for a heartbeat. */
  readonly read: (response: Uint8Array) => { readonly revision: number; readonly ack: Uint8Array } | undefined;
}

const { v1 } = rollcall;
const protocols: Readonly<Record<Method, Protocol>> = {
  Follow: {
    path: methods.follow,
    open: v1.FollowRequest.encode({ followId: 1, open: { query: { service: 'web' } } }).finish(),
    read: (response) => {
      const { followId, header, sequence } = v1.FollowResponse.decode(response);
      if (followId === 0) return undefined;
      return { revision: header?.revision ?? 0, ack: v1.FollowRequest.encode({ followId, ack: sequence }).finish() };
    },
  },
  Watch: {
    path: methods.watch,
    open: v1.WatchRequest.encode({ create: { watchId: 1, service: 'web' } }).finish(),
    read: (response) => {
      const revision = v1.WatchResponse.decode(response).header?.revision ?? 0;
      return { revision, ack: v1.WatchRequest.encode({ ack: { watchId: 1, revision } }).finish() };
    },
  },
};

/** Opens streams for the service `web`, which acknowledge each change. */
export async function openStreams(address: string, method: Method, count: number): Promise<Streams> {
  const { open, path, read } = protocols[method];
  const sessions: ClientHttp2Session[] = [];
  const revisions = Array.from({ length: count }, () => 0);
  for (let i = 0; i < count; i++) {
    const session = connect(`http://${address}`);
    sessions.push(session);
    const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' });
    const send = (message: Uint8Array): boolean =>
      stream.write(Buffer.concat([Buffer.of(0, 0, 0, 0, message.length), message]));
    let unread = Buffer.alloc(0);
    stream.on('data', (bytes: Buffer) => {
      unread = Buffer.concat([unread, bytes]);
      while (unread.length >= 5 && unread.length >= 5 + unread.readUInt32BE(1)) {
        const end = 5 + unread.readUInt32BE(1);
        const response = read(unread.subarray(5, end));
        unread = unread.subarray(end);
        if (response === undefined) continue;
        revisions[i] = response.revision;
        send(response.ack);
      }
    });
    send(open);
    await once(stream, 'data');
  }
  return {
    oldestRevision: () => Math.min(...revisions),
    close: () => sessions.forEach((session) => session.destroy()),
  };
}
