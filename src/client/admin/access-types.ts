import type { CallOptions, Header, Instance, WholeKey, ReadOptions, RemovalCause } from '../registry-types.ts';

/** The permission that a rule grants; `admin` includes the others. */
export type Verb = 'read' | 'register' | 'configure' | 'operate' | 'admin' | 'identify';

/** `trial` is like `off`, but members log the requests that they would deny. */
export type Enforcement = 'off' | 'trial' | 'on' | 'unrecognised';

/** Grants verbs on one kind of resource: `service`, `key` or `lock`. */
export interface Rule {
  readonly verbs: readonly Verb[];
  /** `namespace/service`, or a prefix followed by `*`. Without `/`, the namespace is `default`. */
  readonly service?: string;
  /** `namespace/key`, or a prefix followed by `*`. `*` alone matches all keys. */
  readonly key?: string;
  /** A lock name pattern, with the same syntax as `key`. */
  readonly lock?: string;
}

export interface Role {
  readonly name: string;
  readonly rules: readonly Rule[];
  /** Who has the role: `cert:NAME`, `token:NAME`, `user:NAME`, `group:NAME`, `jwt:ISSUER:SUBJECT` or `anonymous`. */
  readonly identities: readonly string[];
}

export interface Roles {
  readonly roles: readonly Role[];
  readonly enforcement: Enforcement;
}

export interface Token {
  readonly name: string;
  /** Distinguishes tokens with the same name. Empty if the member is too old to report it. */
  readonly id: string;
  /** Unix ms; 0: never. */
  readonly expiresMs: number;
  readonly createdMs: number;
  readonly createdBy: string;
  /** Unix ms; 0: no member remembers a use. */
  readonly lastUsedMs?: number;
}

export interface CreateTokenOptions extends CallOptions {
  /** Its identity becomes `token:NAME`. */
  readonly name: string;
  /** Default 0: valid until it is revoked. */
  readonly ttlMs?: number | undefined;
  /** Adds another token to an existing name; both have the same identity. Default false. */
  readonly renew?: boolean | undefined;
  /** An existing token to import: 32 to 1,024 visible ASCII characters. Default: a new random one. */
  readonly token?: string | undefined;
}

export interface CreatedToken {
  /** Save it now: the cluster does not store it. */
  readonly token: string;
  /** Unix ms; 0: never. */
  readonly expiresMs: number;
}

export interface WhoAmIOptions extends CallOptions {
  /** The permission to check. */
  readonly can?: ({ readonly verb: Verb } & Omit<Rule, 'verbs'>) | undefined;
}

export interface WhoAmI {
  readonly identity: string;
  /** The groups of a person, each as `group:NAME`. Absent: none. */
  readonly groups?: readonly string[];
  /** Unix ms; 0: never, or there is no credential. */
  readonly expiresMs: number;
  readonly enforcement: Enforcement;
  /** Whether the rules allow `can`, enforced or not. */
  readonly allowed: boolean;
  /** Why the credential was rejected; '' if it was not. */
  readonly problem: string;
}

export interface HistoryOptions extends ReadOptions {
  /** Default: all services of the namespace that you may read. */
  readonly service?: string | undefined;
  /** Only changes to this instance. */
  readonly id?: string | undefined;
  /** The number of most recent changes to return. Default and maximum 1,000. */
  readonly limit?: number | undefined;
  /** Only changes before this revision, or `nextBeforeRevision` of the last response. */
  readonly beforeRevision?: number | undefined;
  /** Without `id`: adds `serviceChanges`, and leaves out the updates that only follow from a new route. */
  readonly timeline?: boolean | undefined;
}

/** One change of an instance, with who made it, from where and why. */
export interface Change {
  readonly revision: number;
  readonly kind: 'registered' | 'updated' | 'removed' | 'unrecognised';
  readonly key: WholeKey;
  readonly incarnation: number;
  /** The instance after the change; undefined if it was removed. */
  readonly instance: Instance | undefined;
  /** The instance before its removal. Older members do not report it. */
  readonly removedInstance?: Instance | undefined;
  /** `unspecified`, unless it was removed. */
  readonly cause: RemovalCause;
  readonly reason: string;
  /** Unix ms; 0: the cluster did not record it yet. */
  readonly timeMs: number;
  readonly identity: string;
  readonly origin: string;
  /** `route` or `drain`, if the members have updated the instance for that. */
  readonly aspect?: string;
}

/** A change of a service's policy, or of a setting. It never has the value of a setting. */
export interface ServiceChange extends Pick<Change, 'identity' | 'origin' | 'reason' | 'revision' | 'timeMs'> {
  readonly namespace: string;
  /** `*`: the default of the namespace. Of a setting: the first part of its key, if it has several. */
  readonly service: string;
  /** `setting`, `route`, `fallback`, `fail-open`, `warm-up`, `zones`, `tls` or `callers`. */
  readonly kind: string;
  /** Of a setting. */
  readonly key: string;
  readonly removed: boolean;
  /** The new policy, for people. */
  readonly detail: string;
}

export interface History {
  readonly header: Header;
  /** The latest first. */
  readonly changes: readonly Change[];
  /** With `timeline`, the latest first. Members before 0.3.0 send none. */
  readonly serviceChanges?: readonly ServiceChange[];
  /** The cursor for older changes. Exceeds all revisions if the page ends inside a revision; 0: none are retained. */
  readonly nextBeforeRevision: number;
  /** Changes up to this revision are not retained; 0: the history is complete, or the member is too old to say. */
  readonly compactedRevision: number;
  /** Unix ms of the oldest retained change of any service; 0: not known. */
  readonly oldestTimeMs: number;
}

export interface RestoreOptions extends CallOptions {
  /** Removals from `history`, the latest first, at most one for each instance. */
  readonly removals: readonly Pick<Change, 'key' | 'revision'>[];
  /** Return the results, but change nothing. */
  readonly dryRun?: boolean | undefined;
  readonly reason?: string | undefined;
}

export interface RestoreResult {
  /** See `RestoreOutcome` in the API reference. */
  readonly outcome:
    | 'restored'
    | 'registered'
    | 'occupied'
    | 'leased'
    | 'managed'
    | 'denied'
    | 'unknown'
    | 'unrecognised';
  /** `occupied`: the instance at the address, if you may read its service. */
  readonly holder: WholeKey | undefined;
}
