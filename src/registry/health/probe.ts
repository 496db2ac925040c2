import type { TargetProblem } from '../../daemon/net/targets.ts';

/** What to check of an instance, and how. */
export interface ProbeTarget {
  /** `host`: whether the machine answers, even if it refuses the connection. */
  readonly kind: 'tcp' | 'http' | 'grpc' | 'host';
  /** An IP address or a host name. */
  readonly address: string;
  readonly port: number;
  /** HTTP and gRPC only: what the server is called by. Empty: the address. */
  readonly host: string;
  /** HTTP only. */
  readonly path: string;
  /** gRPC only. Empty: the server as a whole. */
  readonly grpcService: string;
  /** HTTP and gRPC only. */
  readonly tls: boolean;
  /** With TLS only: the name to ask for. Empty: what the server is called by. */
  readonly tlsName: string;
  readonly timeoutMs: number;
  /** HTTP only, and the same for the rest. Nothing in it can end a line. */
  readonly method: string;
  readonly headers: readonly (readonly [name: string, value: string])[];
  /** Empty: none. */
  readonly body: string;
}

export type ProbeResult =
  /** A CheckFailure; 0: it works. */
  | { readonly failure: number }
  /** No address of the target may be checked, so none was. */
  | { readonly refused: TargetProblem }
  /** Says nothing of the target, and why: it was aborted, nobody answers lookups, or this machine is out of sockets. */
  | { readonly unknown: string };

/**
 * Checks a target once. Never rejects, and ends within the time of the target.
 *
 * @param signal Of the probes of one instance: Node warns of a signal on which many wait.
 */
export type Probe = (target: ProbeTarget, signal?: AbortSignal) => Promise<ProbeResult>;
