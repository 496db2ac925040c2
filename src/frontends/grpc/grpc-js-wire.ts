import { Server, ServerCredentials, type ServerOptions } from '@grpc/grpc-js';
import type { Http2Session, ServerOptions as Http2ServerOptions } from 'node:http2';
import { connectionIdOf } from '../../registry/auth/connections.ts';
import { assert } from '../../base/assert.ts';
import { guardSessions, guardStreams } from '../../core/transport/stream-guard.ts';
import { connectionHeader } from './callers.ts';
import type { Wire, WireOptions } from './client-wire.ts';
import type { GrpcLimits } from './limits.ts';

/** The server of grpc-js, which `listen.wire: grpc-js` chooses. */
export function grpcJsWire({ limits, rejection }: WireOptions): Wire {
  const server = new Server(serverOptions(limits));
  boundHeaderList(server, limits);
  guardStreams(server, (path, stream, headers) => {
    const connectionId = connectionIdOf(stream.session?.socket);
    headers[connectionHeader] = connectionId;
    return rejection(path, connectionId, headers.authorization !== undefined);
  });
  const sessions = new Map<string, Http2Session>();
  guardSessions(server, (session) => {
    const peer = `${session.socket.remoteAddress}:${session.socket.remotePort}`;
    sessions.set(peer, session);
    session.once('close', () => sessions.get(peer) === session && sessions.delete(peer));
  });
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  return {
    addService: (definition, implementation) => server.addService(definition, implementation),
    accept: (socket) => injector.injectConnection(socket),
    drain: (graceMs) => injector.drain(graceMs),
    drainPeer: (peer) => sessions.get(peer)?.close(),
    close: () => server.forceShutdown(),
  };
}

/** The limits as options of grpc-js. */
export function serverOptions(limits: GrpcLimits): ServerOptions {
  return {
    'grpc.max_receive_message_length': limits.receiveBytesMax,
    'grpc.max_send_message_length': limits.sendBytesMax,
    'grpc.max_concurrent_streams': limits.streamsPerConnectionMax,
    'grpc.keepalive_time_ms': limits.keepaliveTimeMs,
    'grpc.keepalive_timeout_ms': limits.keepaliveTimeoutMs,
    // Clients may ping at any time, even without calls, to check their connections.
    'grpc.keepalive_permit_without_calls': 1,
    'grpc.max_connection_idle_ms': limits.connectionIdleMs,
    'grpc-node.max_session_memory': limits.sessionMemoryMb,
    'grpc.enable_channelz': 0,
  };
}

/**
 * Limits the header list of requests, for which grpc-js has no option. This changes a private field with the options of
 * its HTTP/2 servers, and fails if a new version has renamed that field.
 */
function boundHeaderList(server: Server, limits: GrpcLimits): void {
  const { commonServerOptions } = server as unknown as { readonly commonServerOptions?: Http2ServerOptions };
  assert(
    commonServerOptions?.settings?.maxConcurrentStreams === limits.streamsPerConnectionMax,
    'this version of grpc-js keeps its HTTP/2 options elsewhere',
  );
  commonServerOptions.settings.maxHeaderListSize = limits.headerListBytesMax;
}
