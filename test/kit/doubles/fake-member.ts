import type { MethodDefinition, ServerDuplexStream, ServerUnaryCall, sendUnaryData } from '@grpc/grpc-js';
import { Metadata, Server, status } from '@grpc/grpc-js';
import type { Clock } from '../../../src/base/clock.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import type { GrpcService } from '../../../src/frontends/grpc/grpc-service.ts';
import type { Reason } from '../../../src/domain/errors.ts';
import { reasonCodes } from '../../../src/domain/errors.ts';
import type { MethodName } from '../../../src/client/connection/methods.ts';
import { methods } from '../../../src/client/connection/methods.ts';
import { google, rollcall } from '../../../src/gen/rollcall.js';
import { closedPort } from '../fixtures/free-ports.ts';
import { serveGrpc } from '../fixtures/serve-grpc.ts';

export const v1 = rollcall.v1;
export type Stream = ServerDuplexStream<Buffer, Buffer>;

/** An error as a member sends it. */
export interface FakeRejection {
  readonly reason: Reason;
  readonly retryAfterMs?: number;
  readonly field?: string;
  readonly facts?: Readonly<Record<string, string>>;
  /** Delays the error of a unary call. */
  readonly afterMs?: number;
}

/** The response to a unary call. 'hang' never responds. */
export type FakeResponse = { readonly finish: () => Uint8Array } | FakeRejection | 'hang';

/** A status without details, as sent when a member denies admission. */
export interface BareStatus {
  readonly code: number;
  readonly details: string;
}

export interface Behaviour {
  /** Returns the rejection for this `authorization`, or undefined to accept the call or stream. */
  admit?: (authorization: string | undefined) => BareStatus | undefined;
  /** The response to the n-th call, n from 0. */
  unary?: (method: MethodName, request: Buffer, n: number) => FakeResponse;
  watch?: (stream: Stream, member: FakeMember) => void;
  keepAlive?: (stream: Stream, member: FakeMember) => void;
  session?: (stream: Stream, member: FakeMember) => void;
  backup?: (stream: Stream, member: FakeMember) => void;
}

export interface SeenCall {
  readonly method: MethodName;
  readonly request: Buffer;
}

type Service = Pick<GrpcService, 'definition' | 'implementation'>;

interface Listener {
  readonly address: string;
  kill(): void;
}

/** Speaks a member's wire protocol with scripted responses, for client tests. */
export class FakeMember {
  readonly seen: SeenCall[] = [];
  streams = 0;
  readonly #listener: Listener;
  readonly #open = new Set<Stream>();

  /** Listens on a real port until the end of its test or file. For tests of timing, use `VirtualNetwork.member`. */
  static async start(behaviour: Behaviour, port = 0): Promise<FakeMember> {
    // With channelz off, forceShutdown of grpc-js leaves connections open.
    const server = new Server();
    const listener = { address: '', kill: () => server.forceShutdown() };
    const member = new FakeMember(behaviour, new SystemClock(), ({ definition, implementation }) => {
      server.addService(definition, implementation);
      return listener;
    });
    listener.address = `127.0.0.1:${await serveGrpc(server, port)}`;
    return member;
  }

  constructor(behaviour: Behaviour, clock: Clock, listen: (service: Service) => Listener) {
    // Like a member before feature level 9, so that resolvers use the scripted watch.
    const names = (Object.keys(methods) as MethodName[]).filter((name) => name !== 'follow');
    const definition = Object.fromEntries(names.map((name) => [name, methodDefinition(name)]));
    const implementation = Object.fromEntries(
      names.map((name) => {
        if (name === 'watch' || name === 'keepAlive' || name === 'session' || name === 'backup') {
          return [name, (stream: Stream) => this.#stream(stream, behaviour, behaviour[name])];
        }
        return [
          name,
          (call: ServerUnaryCall<Buffer, Buffer>, callback: sendUnaryData<Buffer>) => {
            const rejection = behaviour.admit?.(authorizationOf(call.metadata));
            if (rejection !== undefined) {
              callback(rejection);
              return;
            }
            const n = this.seen.length;
            this.seen.push({ method: name, request: call.request });
            const response = behaviour.unary?.(name, call.request, n) ?? { reason: 'UNKNOWN_METHOD' as const };
            if (response === 'hang') return;
            if ('finish' in response) callback(null, Buffer.from(response.finish()));
            else if (response.afterMs === undefined) callback(statusOf(response));
            else clock.setTimer(response.afterMs, () => callback(statusOf(response)));
          },
        ];
      }),
    );
    this.#listener = listen({ definition, implementation });
  }

  get address(): string {
    return this.#listener.address;
  }

  get port(): number {
    return Number(this.address.split(':')[1]);
  }

  get openStreams(): number {
    return this.#open.size;
  }

  /** Ends at once, as a killed process does: its sockets close. */
  kill(): void {
    this.#listener.kill();
  }

  endStreams(rejection: FakeRejection): void {
    for (const stream of this.#open) stream.emit('error', statusOf(rejection));
  }

  #stream(stream: Stream, { admit }: Behaviour, behave: Behaviour['watch']): void {
    this.streams += 1;
    const rejection = admit?.(authorizationOf(stream.metadata));
    if (rejection !== undefined) {
      stream.emit('error', rejection);
      return;
    }
    this.#open.add(stream);
    stream.on('cancelled', () => this.#open.delete(stream));
    stream.on('error', () => this.#open.delete(stream));
    behave?.(stream, this);
  }
}

function authorizationOf(metadata: Metadata): string | undefined {
  return metadata.get('authorization')[0]?.toString();
}

/** Returns an address with no listener. No other test gets its port. */
export async function deadAddress(): Promise<string> {
  return `127.0.0.1:${await closedPort()}`;
}

export function statusOf({ reason, retryAfterMs, field, facts }: FakeRejection): {
  code: number;
  details: string;
  metadata: Metadata;
} {
  const code = status[reasonCodes[reason]];
  const message = `refused: ${reason}`;
  const detail = (name: string, value: Uint8Array): google.protobuf.Any.$Properties => ({
    type_url: `type.googleapis.com/google.rpc.${name}`,
    value,
  });
  const details = [
    detail('ErrorInfo', google.rpc.ErrorInfo.encode({ reason, domain: 'rollcall', metadata: facts ?? {} }).finish()),
    // Clients must ignore unknown details.
    detail('DebugInfo', Buffer.from('0a00', 'hex')),
  ];
  if (retryAfterMs !== undefined) {
    const retryDelay = { seconds: Math.floor(retryAfterMs / 1_000), nanos: (retryAfterMs % 1_000) * 1_000_000 };
    details.push(detail('RetryInfo', google.rpc.RetryInfo.encode({ retryDelay }).finish()));
  }
  if (field !== undefined) {
    const fieldViolations = [{ field, description: message }];
    details.push(detail('BadRequest', google.rpc.BadRequest.encode({ fieldViolations }).finish()));
  }
  const metadata = new Metadata();
  metadata.set('grpc-status-details-bin', Buffer.from(google.rpc.Status.encode({ code, message, details }).finish()));
  return { code, details: message, metadata };
}

function methodDefinition(name: MethodName): MethodDefinition<Buffer, Buffer> {
  const isStream = ['watch', 'keepAlive', 'session', 'backup'].includes(name);
  const same = (bytes: Buffer): Buffer => bytes;
  return {
    path: methods[name],
    requestStream: isStream,
    responseStream: isStream,
    requestSerialize: same,
    requestDeserialize: same,
    responseSerialize: same,
    responseDeserialize: same,
    originalName: name,
  };
}
