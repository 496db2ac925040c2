/** Consul's clients have their own namespace, so that the native clients never see their data. */
export const consulNamespace = 'consul';

/** The keys of every folder. */
export const keyNames = ['a', 'b'] as const;

export type KeyName = (typeof keyNames)[number];

/** Every write has a unique value, so the two fields together identify one version of a key. */
export interface KeyContent {
  readonly value: number;
  /** The holder of the lock, or ''. */
  readonly session: string;
}

export interface KeyVersion extends KeyContent {
  /** `ModifyIndex` */
  readonly index: number;
}

/** An operation on one key, named by its verb in a transaction. An undefined `expected` is the index 0. */
export type KeyStep = { readonly key: KeyName } & (
  | { readonly verb: 'get-or-empty' | 'delete' }
  | { readonly verb: 'set'; readonly value: number }
  | { readonly verb: 'cas'; readonly value: number; readonly expected: KeyVersion | undefined }
  | { readonly verb: 'delete-cas' | 'check-index'; readonly expected: KeyVersion }
  | { readonly verb: 'lock' | 'unlock'; readonly value: number; readonly session: string }
);

export interface SessionSettings {
  readonly behavior: 'release' | 'delete';
  /** 0: none. */
  readonly ttlMs: number;
}

export interface ReadOptions {
  readonly mode: 'default' | 'consistent' | 'stale';
  readonly blocking?: { readonly index: number; readonly waitMs: number };
}

/** A request for the keys of one folder, or for a session that locks only those. */
export type FolderRequest =
  | { readonly kind: 'write'; readonly step: KeyStep }
  | { readonly kind: 'txn'; readonly steps: readonly KeyStep[] }
  | ({ readonly kind: 'get'; readonly key: KeyName } & ReadOptions)
  | ({ readonly kind: 'list' } & ReadOptions)
  | { readonly kind: 'delete-tree' }
  | ({ readonly kind: 'create-session' } & SessionSettings)
  | { readonly kind: 'destroy-session' | 'get-session'; readonly session: string };

/** The only instance of a service, with the status of its TTL check. */
export interface Registration {
  readonly port: number;
  readonly status: 'passing' | 'warning' | 'critical';
}

export type ServiceRequest =
  | ({ readonly kind: 'register' } & Registration)
  | { readonly kind: 'deregister' }
  | { readonly kind: 'update-check'; readonly status: Registration['status'] }
  | ({ readonly kind: 'health'; readonly onlyPassing: boolean } & ReadOptions);

export type ConsulRequest = FolderRequest | ServiceRequest;

export interface ConsulResponse {
  /** `rejected`: a condition failed, or the service, check or session was not found. */
  readonly result: 'ok' | 'rejected' | 'invalid-session';
  /** `X-Consul-Index` */
  readonly index?: number;
  /** The keys that were read and exist. */
  readonly keys?: Readonly<Partial<Record<KeyName, KeyVersion>>>;
  readonly registrations?: readonly Registration[];
  /** The id of a new session. */
  readonly session?: string;
}

export interface Interval {
  readonly startMs: number;
  readonly endMs: number;
}

/** A finished request. Times are those of the world's clock. */
export interface ConsulCall extends Interval {
  readonly client: string;
  readonly member: string;
  /** The folder or service. */
  readonly target: string;
  readonly request: ConsulRequest;
  /** Undefined after an error: a write may have taken effect, or may still do so. */
  readonly response: ConsulResponse | undefined;
  /** Why there is no response, or ''. */
  readonly error: string;
  /** When the member worked on the request. Undefined if it had not begun by the end of the call. */
  readonly served: Interval | undefined;
}
