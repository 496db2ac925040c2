import type { LostInstance } from '../session/session-types.ts';
import type { InstanceInput } from '../types.ts';

/** A server of `node:http`, `node:https`, `node:http2` or `node:net`. */
export interface ListeningServer {
  readonly listening: boolean;
  address(): { readonly address: string; readonly port: number } | string | null;
}

/** The instance that a server is registered as. */
export interface ServerOptions extends Omit<InstanceInput, 'id' | 'endpoints' | 'consul'> {
  /** Default: the client's id, or else address:port. Workers on one port need the same id. */
  readonly id?: string | undefined;
  /** Default: the server's. If it listens on all addresses, the one from which this machine reaches the members. */
  readonly address?: string | undefined;
  /** Default: the server's. */
  readonly port?: number | undefined;
  /** Default: `https` for a server with TLS, otherwise `http`. */
  readonly protocol?: string | undefined;
  /** How long the instance stays after the process dies, ms; default 10,000. */
  readonly ttlMs?: number | undefined;
  /** The longest wait for callers in `retire`, ms; 1 to 590,000, default 5,000. */
  readonly drainTimeoutMs?: number | undefined;
  /** Another program has taken the id, or somebody has deregistered it. Default: a warning. */
  readonly onLost?: ((lost: LostInstance) => void) | undefined;
}

/** Keeps a server registered, together with the other workers on its port. */
export interface ServerRegistration {
  readonly id: string;
  /**
   * Leaves the instance to another worker. The last worker waits until the callers know, and deregisters it. Close the
   * server afterwards. This takes at most a second longer than `drainTimeoutMs`, and never rejects.
   */
  retire(): Promise<void>;
}
