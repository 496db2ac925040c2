import type { ServerDuplexStream } from '@grpc/grpc-js';
import {
  parseDiscover,
  parseGetLease,
  parseListChanges,
  parseListNamespaces,
  parseListServices,
} from '../../registry/api/registry/parse-reads.ts';
import {
  parseBatchRegister,
  parseDeregister,
  parseGrantLease,
  parseRegister,
  parseRenewLease,
  parseRevokeLease,
  parseSetStatus,
  parseUpdate,
} from '../../registry/api/registry/parse-writes.ts';
import type { CheckedSpec, RegistryApi } from '../../registry/api/types.ts';
import type { CallContext } from './call-context.ts';
import { openForCaller } from './call-context.ts';
import { type GrpcService, ownService } from './grpc-service.ts';
import { KeepAliveCall } from './keep-alive-call.ts';
import { type EndableStream, OpenStreams } from './open-streams.ts';
import {
  renderBatchRegister,
  renderDeregister,
  renderDiscover,
  renderGetLease,
  renderGrantLease,
  renderListChanges,
  renderListNamespaces,
  renderListServices,
  renderRegister,
  renderRenewLease,
  renderRevokeLease,
  renderUpdate,
} from './render-registry.ts';
import { SessionStreamCall } from './session-call.ts';
import { unaryHandlers } from './unary-call.ts';
import { WatchCall } from './watch-call.ts';

/** The class of a stream. */
type StreamCall<Stream> = new (
  call: ServerDuplexStream<Buffer, Buffer>,
  registry: RegistryApi,
  context: CallContext,
  onClosed: () => void,
) => Stream;

/** rollcall.v1.Registry: parses, calls the use cases, renders. */
export function registryService(registry: RegistryApi, context: CallContext): GrpcService {
  const { observer } = context;
  const keepAlives = new OpenStreams<KeepAliveCall>((open) => observer.streamsChanged('KeepAlive', open));
  const sessions = new OpenStreams<SessionStreamCall>((open) => observer.streamsChanged('Session', open));
  const watches = new OpenStreams<WatchCall>((open) => observer.streamsChanged('Watch', open));
  const handler =
    <Stream extends EndableStream>(Call: StreamCall<Stream>, streams: OpenStreams<Stream>) =>
    (call: ServerDuplexStream<Buffer, Buffer>): void =>
      openForCaller(context, call, () => {
        const stream: Stream = new Call(call, registry, context, () => streams.remove(stream));
        streams.add(stream);
      });
  const methods = {
    ...unaryHandlers(context, registry, {
      register: [(bytes, caller) => counted(context, parseRegister(bytes, caller.address?.())), renderRegister],
      batchRegister: [
        (bytes) => {
          const request = parseBatchRegister(bytes);
          for (const item of request.items) counted(context, item);
          return request;
        },
        renderBatchRegister,
      ],
      update: [(bytes) => counted(context, parseUpdate(bytes)), renderUpdate],
      setStatus: [parseSetStatus, renderUpdate],
      deregister: [parseDeregister, renderDeregister],
      grantLease: [parseGrantLease, renderGrantLease],
      revokeLease: [parseRevokeLease, renderRevokeLease],
      renewLease: [parseRenewLease, renderRenewLease],
      discover: [parseDiscover, renderDiscover],
      listServices: [parseListServices, renderListServices],
      listNamespaces: [parseListNamespaces, renderListNamespaces],
      listChanges: [parseListChanges, renderListChanges],
      getLease: [parseGetLease, renderGetLease],
    }),
    KeepAlive: handler(KeepAliveCall, keepAlives),
    Session: handler(SessionStreamCall, sessions),
    Watch: handler(WatchCall, watches),
  };
  return {
    ...ownService('Registry', methods, { KeepAlive: 'bidi', Session: 'bidi', Watch: 'bidi' }),
    streams: [watches, keepAlives],
    sessions,
  };
}

function counted<Request extends { readonly spec: CheckedSpec }>(context: CallContext, request: Request): Request {
  if (request.spec.unknownFields > 0) context.observer.unknownFields(request.spec.unknownFields);
  return request;
}
