import type { Permission } from '../../auth/permissions.ts';
import type { Reason } from '../../../domain/errors.ts';
import type { rollcall } from '../../../gen/rollcall.js';
import type { services } from '../../../gen/services.ts';
import type { Caller, ClusterApi, RegistryApi } from '../types.ts';
import type { Write } from './encode.ts';
import type { Activity } from '../cluster/activity.ts';
import type { ProblemsApi } from '../cluster/problems-api.ts';
import type { Restorer } from '../restore/restorer.ts';
import type { AccessApi } from '../access/access-api.ts';
import type { ConfigApi } from '../config/config-api.ts';
import type { IdentityApi } from '../issuer/identity-api.ts';
import type { LocksApi } from '../locks/locks-api.ts';
import type { TrafficApi } from '../traffic/traffic-api.ts';

/** The use cases of a member, by service. */
export interface Apis {
  readonly registry: RegistryApi;
  readonly traffic: TrafficApi;
  readonly config: ConfigApi;
  readonly locks: LocksApi;
  readonly cluster: ClusterApi;
  readonly access: AccessApi;
  readonly identity: IdentityApi;
  readonly restorer: Restorer;
  readonly problems: ProblemsApi;
  /** Default: Status reports none. */
  readonly activity?: Activity;
}

export interface HandlerContext extends Apis {
  /** Records in the metrics that an instance spec has fields that this version does not know. */
  readonly countUnknownFields: (count: number) => void;
}

export interface MethodInfo<Example = object> {
  /** Enforced when the use case calls `Access.check`: only the use case knows which records a request affects. */
  readonly permission: Permission;
  /** For the API reference, in addition to `commonErrors`. */
  readonly errors: readonly Reason[];
  readonly errorNote?: string;
  /** A valid request about the service, key or lock `web`. The access and fuzz tests send it. */
  readonly example: Example;
}

/** The signal is aborted when the call ends early. */
type Handler<Result> = (context: HandlerContext, request: Uint8Array, caller: Caller, signal: AbortSignal) => Result;

export interface UnaryHandling<Response> {
  /** Validates the request and runs the use case. May throw or reject with a RollcallError. */
  readonly handle: (context: HandlerContext, request: Uint8Array, caller: Caller) => Promise<Response>;
}

export interface BlockingHandling<Response> {
  /** Replaces `handle` if the call may wait indefinitely. Like a stream, it ends on shutdown or loss of permission. */
  readonly wait: Handler<Promise<Response>>;
}

export interface StreamHandling<Response> {
  readonly stream: Handler<AsyncIterable<Response>>;
  /** Ends the stream if the client reads nothing for this long. Default: no timeout. */
  readonly stallMsMax?: number;
}

export type Services = typeof services;
export type Messages = typeof rollcall.v1;

type ExampleOf<Rpc> = Rpc extends { request: infer Name extends keyof Messages }
  ? Messages[Name] extends { encode(message: infer Request): unknown }
    ? Request
    : never
  : never;

/** A bidirectional stream has no handler here: it needs flow control, so the gRPC router has a class for it. */
type HandlingOf<Rpc> = Rpc extends { shape: infer Shape; write: Write<infer Response> }
  ? Shape extends 'unary'
    ? UnaryHandling<Response> | BlockingHandling<Response>
    : StreamHandling<Response>
  : unknown;

/** One entry for each method that proto/ declares in the service. */
export type Methods<Service extends keyof Services> = {
  readonly [Rpc in keyof Services[Service]]: MethodInfo<ExampleOf<Services[Service][Rpc]>> &
    HandlingOf<Services[Service][Rpc]>;
};
