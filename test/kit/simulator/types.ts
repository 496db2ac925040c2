import type { Entry, MemberId, Message, Role } from '../../../src/core/raft/types.ts';
import type { ReplicaEvent } from '../../../src/core/replica/events.ts';
import type { ChangeEvent, CommandResult } from '../../../src/core/state-machine/types.ts';
import type { ConsulCall } from './consul/types.ts';

/** Which instance: namespace, service and id, separated by `/`. */
export type KeyText = string;

/** A client's request. Each spec has a unique `value`, which reveals values that nobody wrote. */
export type Action =
  | {
      readonly kind: 'register';
      readonly key: KeyText;
      readonly value: number;
      /** `new`: a lease of its own. */
      readonly lifetime: 'persistent' | 'new' | 'lease' | 'session';
      /** The lease, for the lifetimes `lease` and `session`. */
      readonly leaseId: number;
      readonly ttlMs: number;
      /** Whether a session restores the instance automatically if it is absent or still its last incarnation. */
      readonly restore: boolean;
      readonly ifAbsent: boolean;
      /** 0: any. */
      readonly ifIncarnation: number;
    }
  | { readonly kind: 'update'; readonly key: KeyText; readonly value: number; readonly incarnation: number }
  /** `incarnation` 0: whichever is there. */
  | { readonly kind: 'deregister'; readonly key: KeyText; readonly incarnation: number }
  | {
      readonly kind: 'batch';
      readonly keys: readonly KeyText[];
      readonly values: readonly number[];
      /** Keys that must not exist yet. */
      readonly absent?: readonly KeyText[];
    }
  | { readonly kind: 'grant'; readonly ttlMs: number }
  | { readonly kind: 'revoke'; readonly leaseId: number }
  /** One renewal, of a lease or of the lease of a session. */
  | { readonly kind: 'renew'; readonly leaseId: number; readonly ttlMs: number }
  | { readonly kind: 'open-session'; readonly ttlMs: number }
  | { readonly kind: 'close-session'; readonly sessionId: number }
  | {
      readonly kind: 'discover';
      readonly service: string;
      readonly consistency: 'linearizable' | 'stale';
      /** 0: none. */
      readonly minRevision: number;
      /** With a filter, the absence of an instance proves nothing. */
      readonly filtered: boolean;
    }
  /** `id` '' : the whole service. `ttlMs` 0: until it is cancelled. */
  | { readonly kind: 'drain'; readonly service: string; readonly id: string; readonly ttlMs: number }
  | { readonly kind: 'undrain'; readonly service: string; readonly id: string }
  | { readonly kind: 'resolve'; readonly service: string; readonly consistency: 'linearizable' | 'stale' }
  | { readonly kind: 'get-setting'; readonly name: string }
  | ({
      readonly kind: 'change-settings';
      /** Sent as the reason, to match a logged command to its call. */
      readonly mark: string;
    } & SettingsChange)
  /** Waits for a lock, holds it for a while and gives it up. `mark` as above. */
  | { readonly kind: 'lock'; readonly mark: string; readonly name: string; readonly waitMs: number };

/** A change of several settings at one revision: `then` if each of these has its version, otherwise `otherwise`. */
export interface SettingsChange {
  /** Version 0: it must not be there. */
  readonly compare: readonly { readonly name: string; readonly version: number }[];
  readonly then: readonly SettingOperation[];
  readonly otherwise: readonly SettingOperation[];
}

export interface SettingOperation {
  readonly kind: 'put' | 'delete' | 'restore';
  readonly name: string;
  /** Put; otherwise 0. */
  readonly value: number;
  /** The version to restore, or 0 for the previous one. 0 for other kinds. */
  readonly version: number;
}

/** An instance as a response or a watch shows it. */
export interface SeenInstance {
  readonly key: KeyText;
  readonly value: number;
  readonly incarnation: number;
  readonly modifyRevision: number;
  readonly leaseId: number;
}

/** How a call ended for its caller. */
export type Outcome =
  | {
      readonly kind: 'ok';
      /** The revision in the response header. */
      readonly revision: number;
      readonly member: MemberId;
      /** Register: the new incarnation. Update: that which it changed. */
      readonly incarnation?: number;
      readonly replaced?: boolean;
      /** Update: false where it was the same already. */
      readonly changed?: boolean;
      /** Deregister, revoke, close: whether it was there. Renew: whether it was renewed. */
      readonly existed?: boolean;
      readonly leaseId?: number;
      /** Discover. */
      readonly instances?: readonly SeenInstance[];
      readonly ageMs?: number;
      /** The pages do not form a consistent snapshot. */
      readonly inexact?: boolean;
      /** Resolve: which instances to call. */
      readonly ids?: readonly string[];
      readonly degraded?: boolean;
      /** The version of the setting that was read. 0: not found. */
      readonly version?: number;
      readonly value?: number;
      /** The versions of the changed settings, if the response has them. */
      readonly versions?: readonly number[];
      /** Whether the comparisons held. */
      readonly succeeded?: boolean;
      /** Lock: the token. */
      readonly fence?: number;
    }
  /** Rejected because of the registry's state (SUPERSEDED, ALREADY_REGISTERED, ...). Counts as a read. */
  | { readonly kind: 'refused'; readonly reason: string }
  /** It certainly had no effect, and has none later. */
  | { readonly kind: 'failed'; readonly reason: string }
  /** It may have taken effect, or may yet. */
  | { readonly kind: 'unknown'; readonly reason: string };

/** One call of a client. Times are of the world's clock, ms. */
export interface Operation {
  readonly number: number;
  /** The client process. Its reads are monotonic. */
  readonly client: string;
  readonly action: Action;
  readonly startMs: number;
  /** Infinity while it is open. */
  endMs: number;
  outcome: Outcome | undefined;
}

/** Which instances: of one service, or of the namespace where their service begins with a prefix; with a tag. */
export interface Scope {
  /** '' : by prefix. */
  readonly service: string;
  readonly prefix: string;
  /** '': no tag filter. */
  readonly tag: string;
}

/** A batch that a client's watch received. */
export interface WatchStep {
  /** Unique over the run. */
  readonly watch: number;
  readonly client: string;
  /** `service` '' : all of the namespace that begin with `prefix`. */
  readonly service: string;
  readonly prefix: string;
  /** '' : no filter; otherwise the tag that is asked for. */
  readonly tag: string;
  readonly kind: 'snapshot' | 'delta' | 'reset' | 'progress';
  readonly coalesced: boolean;
  readonly from: number;
  readonly to: number;
  readonly member: MemberId;
  readonly ageMs: number;
  readonly events: readonly (
    | { readonly kind: 'put'; readonly revision: number; readonly instance: SeenInstance; readonly tagged: boolean }
    | { readonly kind: 'delete' | 'leaves'; readonly revision: number; readonly key: KeyText }
  )[];
}

/** A change of settings that a watch received. */
export interface SettingsStep {
  readonly watch: number;
  readonly client: string;
  readonly member: MemberId;
  readonly revision: number;
  /** Changes before this one may be left out. */
  readonly isReset: boolean;
  /** `value` 0: deleted. */
  readonly changed: readonly { readonly name: string; readonly version: number; readonly value: number }[];
}

/** A session as its own client sees it. */
export interface HeldBySession {
  /** 0: there is none. */
  readonly sessionId: number;
  readonly state: 'connecting' | 'live' | 'uncertain' | 'ended';
  readonly instances: readonly { readonly key: KeyText; readonly incarnation: number }[];
}

/** The events that observers receive, in chronological order. */
export type SimEvent =
  | { readonly kind: 'started'; readonly member: MemberId; readonly life: number }
  | { readonly kind: 'replica'; readonly member: MemberId; readonly life: number; readonly event: ReplicaEvent }
  /** Its hard state and log as found at a start, before anything else. */
  | {
      readonly kind: 'recovered';
      readonly member: MemberId;
      readonly life: number;
      readonly term: number;
      readonly vote: MemberId;
      readonly boot: number;
      readonly baseIndex: number;
      readonly entries: readonly Entry[];
      /** The member reports a corrupt log. */
      readonly isDamaged: boolean;
    }
  /** A process has exited. `crash`: with loss of unsynced data. `ended`: it stopped itself, with a reason. */
  | {
      readonly kind: 'down';
      readonly member: MemberId;
      readonly life: number;
      readonly how: 'crash' | 'kill' | 'stop' | 'ended';
      readonly reason: string;
    }
  /** A message leaves a member. */
  | { readonly kind: 'sent'; readonly from: MemberId; readonly message: Message }
  | {
      readonly kind: 'role';
      readonly member: MemberId;
      readonly life: number;
      readonly term: number;
      readonly role: Role;
      readonly leader: MemberId;
      readonly ownTermCommitted: boolean;
    }
  /** The member learned that this entry is committed. */
  | { readonly kind: 'committed'; readonly member: MemberId; readonly life: number; readonly entry: Entry }
  | {
      readonly kind: 'applied';
      readonly member: MemberId;
      readonly life: number;
      readonly index: number;
      readonly term: number;
      readonly revision: number;
      readonly hash: string;
      readonly data: Uint8Array;
      readonly results: readonly CommandResult[];
      readonly events: readonly ChangeEvent[];
      /** `key incarnation state` of each missing instance. Default: none. */
      readonly missing?: readonly string[];
    }
  /** The state came from disk or from a snapshot, as of this index. */
  | {
      readonly kind: 'loaded';
      readonly member: MemberId;
      readonly life: number;
      readonly index: number;
      readonly revision: number;
      readonly hash: string;
    }
  | { readonly kind: 'read-confirmed'; readonly member: MemberId; readonly requestedMs: number; readonly index: number }
  /** A member has checked an instance. `failure` 0: it works. */
  | { readonly kind: 'probed'; readonly member: MemberId; readonly key: KeyText; readonly failure: number }
  | { readonly kind: 'invoked'; readonly operation: Operation }
  | { readonly kind: 'returned'; readonly operation: Operation }
  | { readonly kind: 'consul-call'; readonly call: ConsulCall }
  | { readonly kind: 'watched'; readonly step: WatchStep }
  | { readonly kind: 'settings-watched'; readonly step: SettingsStep }
  /** A watch is open (again), from this revision; 0: it begins with a snapshot. */
  | {
      readonly kind: 'watch-opened';
      readonly watch: number;
      readonly client: string;
      readonly since: number;
      readonly about: Scope;
    }
  | { readonly kind: 'watch-ended'; readonly watch: number; readonly reason: string }
  /** A lease or session renewal was acknowledged. The TTL counts from when it was sent. */
  | { readonly kind: 'kept'; readonly client: string; readonly leaseId: number; readonly sinceMs: number }
  /** The instances that an open session believes it holds once the cluster has settled. */
  | { readonly kind: 'holds'; readonly client: string; readonly held: HeldBySession }
  /** A client process has crashed. */
  | { readonly kind: 'client-gone'; readonly client: string }
  | { readonly kind: 'fault'; readonly number: number; readonly name: string; readonly text: string }
  | { readonly kind: 'mended'; readonly number: number; readonly name: string; readonly text: string }
  | { readonly kind: 'phase'; readonly phase: 'form' | 'safety' | 'liveness' | 'end' }
  | { readonly kind: 'note'; readonly text: string }
  /** The effect of a fault, once known. Only for the printed story. */
  | { readonly kind: 'detail'; readonly text: string };

/** An observer's interface to the run. */
export interface RunView {
  /** The world's clock: true time. */
  readonly nowMs: number;
  /** The rates of the fastest and the slowest member clock, relative to true time. */
  readonly clockRateMax: number;
  readonly clockRateMin: number;
  /** Reports a violation and ends the run. Only the first one counts. */
  breach(checker: string, text: string): void;
}

/** A checker or the story printer. It must not affect the run. */
export interface Observer {
  readonly name: string;
  /** Why a checker reached no verdict, or ''. */
  readonly undecided?: string;
  see(event: SimEvent): void;
  /** All is healed and settled. */
  atEnd?(): void;
}

/** Records client activity. */
export interface Recorder {
  readonly nowMs: number;
  invoked(client: string, action: Action): Operation;
  returned(operation: Operation, outcome: Outcome): void;
  watched(step: WatchStep): void;
  settingsWatched(step: SettingsStep): void;
  watchOpened(watch: number, client: string, since: number, about: Scope): void;
  watchEnded(watch: number, reason: string): void;
  /** @param sinceMs When the acknowledged renewal was sent. */
  kept(client: string, leaseId: number, sinceMs: number): void;
  holds(client: string, held: HeldBySession): void;
  clientGone(client: string): void;
  /** A new number for a value, a watch. */
  next(what: 'value' | 'watch'): number;
}
