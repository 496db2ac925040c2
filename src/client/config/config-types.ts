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
  /** Show the value only if somebody asks for it. */
  readonly secret: boolean;
  /** Who made the change, from where, when (Unix ms) and why. */
  readonly identity: string;
  readonly origin: string;
  readonly timeMs: number;
  readonly reason: string;
  /** The key was deleted by this version. */
  readonly deleted: boolean;
  /** Clients of Consul lock with the key. It is no setting, and keeps no former versions. */
  readonly lock?: boolean;
  /** Only with `lock`: whether a session holds the key. */
  readonly held?: boolean;
}

export interface ConfigFound {
  readonly header: Header;
  /** Undefined: there is no such key. */
  readonly entry: ConfigEntry | undefined;
}

export interface ListConfigOptions extends ReadOptions {
  /** Only keys that begin with this. */
  readonly prefix?: string | undefined;
  /** Without the values. */
  readonly keysOnly?: boolean | undefined;
}

export interface ConfigListed {
  /** Of the last page. */
  readonly header: Header;
  readonly entries: readonly ConfigEntry[];
}

/** What every change can say. */
export interface ChangeConfigOptions extends CallOptions {
  /** Default `default`. */
  readonly namespace?: string | undefined;
  /** Shown in the history; at most 256 bytes. */
  readonly reason?: string | undefined;
}

/** How values are checked before they are written. */
export interface CheckConfigOptions extends CallOptions {
  /** Default `default`. */
  readonly namespace?: string | undefined;
  /**
   * Whether the keys `.schema` beside and above the written ones count. Default true; a client may know them for up to
   * 10 s. Other writers, and a rollback, are not checked.
   */
  readonly checkSchema?: boolean | undefined;
}

export interface PutConfigOptions extends ChangeConfigOptions, CheckConfigOptions {
  readonly flags?: number | undefined;
  /** Programs show the value only if they are asked to. Default false. */
  readonly secret?: boolean | undefined;
  /** Only if this is the present version; otherwise CHANGED_MEANWHILE. */
  readonly ifVersion?: number | undefined;
  /** Only if there is no such key; otherwise ALREADY_REGISTERED. */
  readonly ifAbsent?: boolean | undefined;
}

export interface ConfigWritten {
  readonly header: Header;
  /** The present version. */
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
  /** If the versions are right. Each key at most once. */
  readonly then?: readonly ConfigOperation[] | undefined;
  /** If they are not. */
  readonly otherwise?: readonly ConfigOperation[] | undefined;
}

export interface ConfigTxnDone {
  readonly header: Header;
  /** Whether the versions were right. */
  readonly succeeded: boolean;
  /** Of the written keys, in the order of the operations. */
  readonly versions: readonly number[];
}

export interface RollbackConfigOptions extends DeleteConfigOptions {
  /** The version whose value comes back. Default: the one before the present one. */
  readonly toVersion?: number | undefined;
}

export interface WatchConfigOptions extends CallOptions {
  /** Default `default`. */
  readonly namespace?: string | undefined;
  /** A key, or the beginning of keys. Default: all. */
  readonly prefix?: string | undefined;
  /** Called when the connection breaks; the watch goes on at another member. */
  readonly onInterrupted?: ((error: ClientError) => void) | undefined;
}

export interface ViewConfigOptions<T> extends CallOptions {
  /** Default `default`. */
  readonly namespace?: string | undefined;
  /** The beginning of the keys. Default: all. */
  readonly prefix?: string | undefined;
  /** The id of this instance. Without it, the view leaves out values that only a share of the instances gets. */
  readonly instance?: string | undefined;
  /** Makes what the program needs from the values, by their keys without the prefix. Throws if they are wrong. */
  readonly parse: (values: Readonly<Record<string, string>>) => T;
  /** Called if `parse` throws after a change, or the watch has ended for good: the last values stay. */
  readonly onFailed?: ((error: Error) => void) | undefined;
}

/** Each change of the keys, after all that are there at first. */
export interface ConfigChange {
  readonly header: Header;
  readonly revision: number;
  /** All keys as of `revision`, by their names. The watch keeps this map, and changes it before the next change. */
  readonly entries: ReadonlyMap<string, ConfigEntry>;
  /** The member could not tell every step since the previous change: each key is in `changed` at most once. */
  readonly isReset: boolean;
  /** Those that differ from the previous change; deleted ones have `deleted`. */
  readonly changed: readonly ConfigEntry[];
}
