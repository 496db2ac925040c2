import type { Uint64 } from '../../../base/encoding/wire-writer.ts';

/** The author of a version, with origin and reason. */
interface ConfigAuthor {
  readonly identity: string;
  readonly origin: string;
  readonly reason: string;
}

/** A key's session lock state. */
export interface KeyHold {
  /** The lease of the session that holds it; 0: none does. */
  readonly leaseId: number;
  /** How many times the key has been acquired. */
  readonly lockIndex: number;
}

/** One version of a key. */
export interface ConfigVersion extends ConfigAuthor {
  readonly version: number;
  readonly value: Uint8Array;
  readonly flags: Uint64;
  /** Undefined if the key was never locked and no Consul client has set flags on it. */
  readonly hold: KeyHold | undefined;
  readonly isSecret: boolean;
  readonly isDeleted: boolean;
  /** Unix ms, for display only. */
  readonly timeMs: number;
}

export interface ConfigKey extends ConfigVersion {
  readonly key: string;
  readonly createRevision: number;
  readonly modifyRevision: number;
}

/** 'keep': as the key is now. Needs 'kept-secrets'. */
export type Secrecy = boolean | 'keep';

export type ConfigOperation =
  | {
      readonly kind: 'put';
      readonly key: string;
      readonly value: Uint8Array;
      readonly flags: number;
      readonly isSecret: Secrecy;
    }
  /** As `put`, but the flags may have 64 bits, and 0 clears those of Consul's clients. Needs 'exact-flags'. */
  | {
      readonly kind: 'put-exact';
      readonly key: string;
      readonly value: Uint8Array;
      readonly flags: Uint64;
      readonly isSecret: Secrecy;
    }
  | { readonly kind: 'delete'; readonly key: string }
  /** Restores the value of this version. 0 means the previous version. */
  | { readonly kind: 'restore'; readonly key: string; readonly version: number };

export interface ConfigComparison {
  readonly key: string;
  /** The expected version. 0 means that the key must not exist. */
  readonly version: number;
}

export interface ConfigCommand {
  readonly namespace: string;
  readonly compare: readonly ConfigComparison[];
  readonly then: readonly ConfigOperation[];
  readonly otherwise: readonly ConfigOperation[];
}

export interface ConfigResult {
  /** Whether all comparisons held. */
  readonly succeeded: boolean;
  /** One per executed operation. */
  readonly outcomes: readonly {
    /** The key's resulting version, or 0 if there was nothing to delete or restore. */
    readonly version: number;
    readonly isChanged: boolean;
  }[];
}
