import type { ClientError } from '../client-error.ts';
import type { CallOptions, Header, ReadOptions } from '../types.ts';

/** One version of a key. */
export interface ConfigEntry {
  readonly key: string;
  readonly value: Uint8Array;
  /** The value as text in UTF-8. */
  readonly text: string;
  /** For programs; Rollcall does not use it. Rounded above 2^53 - 1. */
  readonly flags: number;
  /** The exact flags in decimal, if a client of Consul has set them or they exceed 2^53 - 1. */
  readonly consulFlags?: string;
  /** Rises by one with each change. */
  readonly version: number;
  readonly createRevision: number;
  readonly modifyRevision: number;
  /** Hide the value unless the user explicitly requests it. */
  readonly secret: boolean;
  /** Who made the change, from where, when (Unix ms) and why. */
  readonly identity: string;
  readonly origin: string;
  readonly timeMs: number;
  readonly reason: string;
  /** The key was deleted by this version. */
  readonly deleted: boolean;
  /** Consul clients use the key as a lock. It is not a setting and has no history. */
  readonly lock?: boolean;
  /** Only with `lock`: whether a session holds the key. */
  readonly held?: boolean;
  /** The value is left out. Only after `allowWithheld`. @internal */
  readonly withheld?: boolean;
}

export interface ReadConfigOptions extends ReadOptions {
  /** A secret that the caller may not see is `withheld`, and does not fail the call. @internal */
  readonly allowWithheld?: boolean | undefined;
}

export interface ConfigFound {
  readonly header: Header;
  /** Undefined: there is no such key. */
  readonly entry: ConfigEntry | undefined;
}

export interface ListConfigOptions extends ReadConfigOptions {
  /** Only keys that begin with this. */
  readonly prefix?: string | undefined;
  /** Without the values. */
  readonly keysOnly?: boolean | undefined;
}

export interface ConfigListed {
  /** The header of the last page. */
  readonly header: Header;
  readonly entries: readonly ConfigEntry[];
}

/** Options common to all writes. */
export interface ChangeConfigOptions extends CallOptions {
  /** Default: the client's. */
  readonly namespace?: string | undefined;
  /** Shown in the history; at most 256 bytes. */
  readonly reason?: string | undefined;
}

/** How values are checked before they are written. */
export interface CheckConfigOptions extends CallOptions {
  /** Default: the client's. */
  readonly namespace?: string | undefined;
  /**
   * Validate against the `.schema` keys at the same and higher levels. Default true; schemas are cached for up to 10 s.
   * Other writers and rollbacks are not validated.
   */
  readonly checkSchema?: boolean | undefined;
}

export interface PutConfigOptions extends ChangeConfigOptions, CheckConfigOptions {
  readonly flags?: number | undefined;
  /** Programs show the value only on request. Default: a secret key stays secret. */
  readonly secret?: boolean | undefined;
  /** Only if this is the current version; otherwise CHANGED_MEANWHILE. */
  readonly ifVersion?: number | undefined;
  /** Only if there is no such key; otherwise ALREADY_REGISTERED. */
  readonly ifAbsent?: boolean | undefined;
}

export interface ConfigWritten {
  readonly header: Header;
  /** The current version. */
  readonly version: number;
  /** False: the key had this value already. */
  readonly changed: boolean;
}

export interface DeleteConfigOptions extends ChangeConfigOptions {
  readonly ifVersion?: number | undefined;
}

export interface ConfigDeleted {
  readonly header: Header;
  readonly existed: boolean;
}

/** A step of a transaction. */
export type ConfigOperation =
  | {
      readonly put: string;
      readonly value: string | Uint8Array;
      /** The number 0 keeps `consulFlags`. A bigint is stored as it is, up to 2^64 - 1; that needs feature level 9. */
      readonly flags?: number | bigint | undefined;
      readonly secret?: boolean | undefined;
    }
  | { readonly delete: string };

export interface TxnConfigOptions extends ChangeConfigOptions, CheckConfigOptions {
  /** The version that each of these keys must have. 0: there must be no such key. */
  readonly compare?: Readonly<Record<string, number>> | undefined;
  /** Applied if all versions match. Each key may appear once. */
  readonly then?: readonly ConfigOperation[] | undefined;
  /** Applied if any version differs. */
  readonly otherwise?: readonly ConfigOperation[] | undefined;
}

export interface ConfigTxnDone {
  readonly header: Header;
  /** Whether all versions matched. */
  readonly succeeded: boolean;
  /** The versions of the written keys, in operation order. */
  readonly versions: readonly number[];
}

export interface RollbackConfigOptions extends DeleteConfigOptions {
  /** The version to restore. Default: the previous one. */
  readonly toVersion?: number | undefined;
}

export interface WatchConfigOptions extends CallOptions {
  /** Default: the client's. */
  readonly namespace?: string | undefined;
  /** A key or key prefix. Default: all keys. */
  readonly prefix?: string | undefined;
  /** Begin with provisional steps if no leader responds within 2 s, as a view does. Default false. */
  readonly allowStale?: boolean | undefined;
  /** As for a read. Not with `allowStale`. @internal */
  readonly allowWithheld?: boolean | undefined;
  /** Called when the connection breaks. Unless it throws, the watch resumes on another member. */
  readonly onInterrupted?: ((error: ClientError) => void) | undefined;
  /**
   * Called once when the members begin to deny the token or permission. Unless it throws, the watch tries again every
   * 10 s. Default: the watch fails.
   */
  readonly onDenied?: ((error: ClientError) => void) | undefined;
}

export interface ViewConfigOptions<T> extends CallOptions {
  /** Default: the client's. */
  readonly namespace?: string | undefined;
  /** The key prefix. Default: all keys. */
  readonly prefix?: string | undefined;
  /** This instance's id; default: the client's. Without one, the view ignores gradual releases. */
  readonly instance?: string | undefined;
  /** Synchronously converts the values, keyed without the prefix, to settings. Throws if they are invalid. */
  readonly parse: (values: Readonly<Record<string, string>>) => T;
  /** Called if `parse` throws after a change, or the watch fails permanently. The last values stay. Default: a warning. */
  readonly onFailed?: ((error: Error) => void) | undefined;
  /**
   * Called once when the members begin to deny an open view. Unless it throws, the view tries again every 10 s. Default:
   * a warning.
   */
  readonly onDenied?: ((error: ClientError) => void) | undefined;
}

/** One step of a watch: first the initial keys, then each change. */
export interface ConfigChange {
  /** With `allowStale`: the keys are from one member without a leader, or from the cache file, which has no secrets. */
  readonly provisional?: 'cache' | 'stale';
  /** The step is from the cache file, and some keys are absent because they are secret. */
  readonly lacksSecrets?: boolean;
  readonly header: Header;
  readonly revision: number;
  /** All keys as of `revision`, by their names. The watch keeps this map, and changes it before the next change. */
  readonly entries: ReadonlyMap<string, ConfigEntry>;
  /** The member could not replay every change since the last step; each key is in `changed` at most once. */
  readonly isReset: boolean;
  /** The entries that differ from the previous step; deleted ones have `deleted` set. */
  readonly changed: readonly ConfigEntry[];
}
