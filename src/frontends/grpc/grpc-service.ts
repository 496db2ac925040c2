import type { ServiceDefinition, UntypedServiceImplementation } from '@grpc/grpc-js';
import type { Permissions } from '../../registry/auth/permissions.ts';
import type { EndableStream, MovableStream, OpenStreams } from './open-streams.ts';

/** One or more methods of a service, as `GrpcServer` serves them. */
export interface GrpcService {
  readonly definition: ServiceDefinition;
  readonly implementation: UntypedServiceImplementation;
  /**
   * The permission that each method requires, by its `guardedName`. The method calls `Access.check` itself, since only
   * it knows which records a call affects. 'anybody': every caller may call all methods.
   */
  readonly permissions: Permissions | 'anybody';
  /** Ended in this order when the member stops. A stream also ends when its caller loses the permission for it. */
  readonly streams?: readonly OpenStreams<EndableStream>[];
  /** Like `streams`, but a stopping member first gives them time to move to another member. */
  readonly sessions?: OpenStreams<MovableStream>;
}
