import type { Socket } from 'node:net';
import type { ServiceDefinition, UntypedServiceImplementation } from '@grpc/grpc-js';
import type { Clock } from '../../base/clock.ts';
import type { StreamRejection } from '../../core/transport/stream-guard.ts';
import type { GrpcLimits } from './limits.ts';

/** HTTP/2 implementations for the client port: `src/frontends/grpc/wire`, or the grpc-js server. */
export const wireNames = ['rollcall', 'grpc-js'] as const;
export type WireName = (typeof wireNames)[number];

export interface WireOptions {
  readonly clock: Clock;
  readonly limits: GrpcLimits;
  /** Returns why a call is rejected before its body is read, if it is. */
  readonly rejection: (path: string, connectionId: string, hasToken: boolean) => StreamRejection | undefined;
}

/** Dispatches the calls on connections to handlers. Add all services before the first connection. */
export interface Wire {
  addService(definition: ServiceDefinition, implementation: UntypedServiceImplementation): void;
  /** The first bytes of the socket are the preface of HTTP/2. */
  accept(socket: Socket): void;
  /** Sends GOAWAY. Each connection closes when its calls have ended. */
  drain(graceMs: number): void;
  /** Sends GOAWAY on one connection. @param peer `address:port` of its client, without brackets. */
  drainPeer(peer: string): void;
  close(): void;
}
