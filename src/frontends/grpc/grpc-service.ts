import type { ServiceDefinition, UntypedServiceImplementation } from '@grpc/grpc-js';
import { type Permissions, permissions } from '../../registry/auth/permissions.ts';
import { bytesService, type MethodShape } from './method-table.ts';
import type { EndableStream, MovableStream, OpenStreams } from './open-streams.ts';

/** A service, and what `GrpcServer` has to know to serve it. */
export interface GrpcService {
  readonly definition: ServiceDefinition;
  readonly implementation: UntypedServiceImplementation;
  /**
   * The right that each method needs, by its `guardedName`. The method itself asks `Access.check`, since it alone knows
   * which records a call is about. 'anybody': every caller may call all methods.
   */
  readonly permissions: Permissions | 'anybody';
  /** They end when the member stops, in this order. Each one also ends when its caller loses the right to it. */
  readonly streams?: readonly OpenStreams<EndableStream>[];
  /** The same, but when the member stops, they first get time to move to another one. */
  readonly sessions?: OpenStreams<MovableStream>;
}

/**
 * A service of rollcall.v1, with the rights of `src/registry/auth/permissions.ts`.
 *
 * @param streams The methods that are not unary.
 */
export function ownService(
  name: string,
  implementation: UntypedServiceImplementation,
  streams: Readonly<Record<string, MethodShape>> = {},
): GrpcService {
  const unary = Object.keys(implementation).map((method) => [method, 'unary'] as const);
  const definition = bytesService(`rollcall.v1.${name}`, { ...Object.fromEntries(unary), ...streams });
  return { definition, implementation, permissions };
}
