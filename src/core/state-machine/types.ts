/**
 * What goes into the state machine (commands in batches, one batch an entry) and what comes out of it (results for the
 * callers, changes for the watchers).
 */

export interface InstanceName {
  readonly namespace: string;
  readonly service: string;
  readonly id: string;
}

/** How an instance's life is bounded, as asked for at registration. */
export type Lifetime =
  | { readonly kind: 'ttl'; readonly ttlMs: number }
  | { readonly kind: 'lease'; readonly leaseId: number }
  | { readonly kind: 'persistent' };

export type CommandBody =
  | {
      readonly kind: 'register';
      readonly name: InstanceName;
      /** The client's bytes, checked at the API; but for the status nothing of them is looked at here. */
      readonly spec: Uint8Array;
      readonly lifetime: Lifetime;
      readonly ifAbsent: boolean;
      /** 0: no condition. */
      readonly ifIncarnation: number;
    }
  | { readonly kind: 'update'; readonly name: InstanceName; readonly spec: Uint8Array; readonly incarnation: number }
  /** The same, and only where nothing has changed the instance since `modifyRevision`. */
  | {
      readonly kind: 'update-at';
      readonly name: InstanceName;
      readonly spec: Uint8Array;
      readonly incarnation: number;
      readonly modifyRevision: number;
    }
  /** Changes the status in the spec alone. */
  | {
      readonly kind: 'set-status';
      readonly name: InstanceName;
      /** 0: whichever is there. */
      readonly incarnation: number;
      /** As rollcall.v1.InstanceStatus numbers it; not 0. */
      readonly status: number;
    }
  | { readonly kind: 'deregister'; readonly name: InstanceName; readonly incarnation: number }
  | { readonly kind: 'grant-lease'; readonly ttlMs: number }
  | { readonly kind: 'revoke-lease'; readonly leaseId: number }
  /** Void where the lease's epoch or the entry's term is another. */
  | { readonly kind: 'expire-lease'; readonly leaseId: number; readonly epoch: number; readonly term: number }
  /** Removes further instances of a lease that ended with more than one revision may remove. */
  | { readonly kind: 'reap-lease'; readonly leaseId: number }
  /** All or nothing, one revision; no two items with one name. */
  | { readonly kind: 'batch-register'; readonly lifetime: Lifetime; readonly items: readonly BatchItem[] }
  /** A session is a lease with a record of its writes: its id is the lease's. */
  | { readonly kind: 'open-session'; readonly ttlMs: number }
  /**
   * A new stream goes on with the session; what earlier streams of it still bring is refused from now on.
   * `attachment` counts the streams of the session, as its client does; open-session is 1. One higher than the present
   * takes the session over (and raises the lease's epoch), the present one is a repeat and answered again without a
   * change, a lower one came late and is refused with SESSION_TAKEN.
   */
  | { readonly kind: 'attach-session'; readonly sessionId: number; readonly attachment: number }
  | {
      readonly kind: 'write-session';
      readonly sessionId: number;
      readonly attachment: number;
      /** The last one's plus 1; the last one itself is answered from its stored result; lower ones are refused. */
      readonly sequence: number;
      /** 1 to `operationsPerWriteMax`, no two of one name. */
      readonly operations: readonly SessionOperation[];
    }
  /** Ends the session and removes what it holds; void for any attachment but the present one. */
  | { readonly kind: 'close-session'; readonly sessionId: number; readonly attachment: number }
  /** Of one of the further tables, which alone can read it: see table.ts. */
  | { readonly kind: 'change-table'; readonly table: string; readonly command: Uint8Array }
  /** Leases that are granted from now on have at least this id. */
  | { readonly kind: 'raise-lease-ids'; readonly leaseId: number }
  /**
   * As register, where the member that was called has chosen a part of the spec. A repeat has in common with the first
   * what was asked: another member may see the same caller at another address, and choose otherwise.
   */
  | {
      readonly kind: 'register-chosen';
      readonly name: InstanceName;
      readonly spec: Uint8Array;
      /** The spec as the client sent it. */
      readonly asked: Uint8Array;
      readonly lifetime: Lifetime;
      readonly ifAbsent: boolean;
      readonly ifIncarnation: number;
    }
  /** What the members found when they checked instances. Without effect in another term. */
  | { readonly kind: 'judge-instances'; readonly term: number; readonly verdicts: readonly Verdict[] }
  /** Brings the marks of the instances behind `afterId` in line with the drains and the route of their service. */
  | { readonly kind: 'mark-drained'; readonly namespace: string; readonly service: string; readonly afterId: string }
  /** All or nothing, in one revision. No two items have the same name. */
  | { readonly kind: 'change-instances'; readonly items: readonly InstanceChange[] };

export interface ExpectedInstance {
  readonly name: InstanceName;
  /** The modify revision that the proposer read; the spec must be unchanged since. 0: the instance must not exist. */
  readonly ifRevision: number;
}

export type InstanceChange =
  /** The instance becomes persistent. */
  | ({ readonly kind: 'put'; readonly spec: Uint8Array } & ExpectedInstance)
  | ({ readonly kind: 'remove' } & ExpectedInstance)
  /** Only the condition: another item was derived from this instance. */
  | ({ readonly kind: 'verify' } & ExpectedInstance);

/** Void if the instance was registered or changed since it was checked. */
export interface Verdict {
  readonly name: InstanceName;
  readonly incarnation: number;
  /** See specRevisionOf. */
  readonly specRevision: number;
  /** As rollcall.v1.CheckFailure numbers it; 0: it works. */
  readonly failure: number;
}

export interface BatchItem {
  readonly name: InstanceName;
  readonly spec: Uint8Array;
  readonly ifAbsent: boolean;
  /** 0: no condition. */
  readonly ifIncarnation: number;
  /** Only with a persistent lifetime: a persistent instance with this very spec stays as it is. */
  readonly keepEqual: boolean;
}

export type SessionOperation =
  | {
      readonly kind: 'register';
      readonly name: InstanceName;
      readonly spec: Uint8Array;
      /**
       * False: an explicit start, over whatever is there. True: only over nothing that this session has not lost, or
       * over `ownIncarnation`.
       */
      readonly restore: boolean;
      /** 0: none. */
      readonly ownIncarnation: number;
    }
  /** `incarnation` 0: the one that this session holds. */
  | { readonly kind: 'update'; readonly name: InstanceName; readonly spec: Uint8Array; readonly incarnation: number }
  | { readonly kind: 'deregister'; readonly name: InstanceName; readonly incarnation: number; readonly reason: string };

export type CommandKind = CommandBody['kind'];

/** One change with who, from where and why. */
export interface Command {
  /** Who: identity of the caller; 'anonymous' until there is authentication, 'system' for the member itself. */
  readonly actor: string;
  /** From where: the caller's address as the member saw it, or the member id. */
  readonly origin: string;
  /** Why: free text of the caller, at most 256 bytes. */
  readonly reason: string;
  /** '' where none. Remembered for `requestIdTtlMs` of replicated time. */
  readonly requestId: string;
  /** The revision of the rules that allowed it. Where a right was withdrawn since, it has no effect. */
  readonly allowedAt?: number;
  readonly body: CommandBody;
}

/** Applied twice it takes effect once, and is answered alike: by its request id, or by the numbers of its session. */
export function isRepeatable({ body, requestId }: Command): boolean {
  const isOfSession = body.kind === 'attach-session' || body.kind === 'write-session' || body.kind === 'close-session';
  return requestId !== '' || isOfSession;
}

const growing: ReadonlySet<CommandBody['kind']> = new Set([
  'register',
  'register-chosen',
  'batch-register',
  'update',
  'update-at',
  'grant-lease',
  'open-session',
  'change-table',
]);

/** May add records, or bytes to one. */
export function mayGrow({ body }: Command): boolean {
  if (body.kind === 'write-session') return body.operations.some(({ kind }) => kind !== 'deregister');
  if (body.kind === 'change-instances') {
    // A deregistration must stay possible, although it updates the alias checks of other instances.
    const removes = body.items.some(({ kind }) => kind === 'remove');
    return body.items.some(({ ifRevision, kind }) => kind === 'put' && (ifRevision === 0 || !removes));
  }
  // Locks are few, and must pass on while there is no room for anything else.
  if (body.kind === 'change-table' && body.table === 'locks') return false;
  return growing.has(body.kind);
}

/** May add a lease. */
export function mayGrantLease({ body }: Command): boolean {
  if ('lifetime' in body) return body.lifetime.kind === 'ttl';
  return body.kind === 'grant-lease' || body.kind === 'open-session';
}

/** What a write answers; encoded, kept for repeats, and handed back from the leader to the member that was called. */
export type CommandResult =
  | {
      readonly kind: 'registered';
      readonly revision: number;
      readonly incarnation: number;
      readonly leaseId: number;
      readonly ttlMs: number;
      readonly replaced: boolean;
    }
  | {
      readonly kind: 'registered-chosen';
      readonly revision: number;
      readonly incarnation: number;
      readonly leaseId: number;
      readonly ttlMs: number;
      readonly replaced: boolean;
      /** What was registered. */
      readonly spec: Uint8Array;
    }
  | { readonly kind: 'updated'; readonly revision: number; readonly changed: boolean }
  | { readonly kind: 'deregistered'; readonly revision: number; readonly existed: boolean }
  | { readonly kind: 'lease-granted'; readonly revision: number; readonly leaseId: number; readonly ttlMs: number }
  /** The id of the next lease. */
  | { readonly kind: 'lease-ids-raised'; readonly revision: number; readonly leaseId: number }
  | {
      readonly kind: 'lease-ended';
      readonly revision: number;
      readonly existed: boolean;
      /** Held when the lease ended; of a reap-lease: removed by this command. */
      readonly instances: number;
      /** Instances still to be removed by reap-lease. */
      readonly remaining: number;
    }
  | {
      readonly kind: 'batch-registered';
      readonly revision: number;
      readonly leaseId: number;
      readonly ttlMs: number;
      /** One an item, in order. */
      readonly items: readonly BatchOutcome[];
    }
  /** Of open-session and attach-session. */
  | {
      readonly kind: 'session-opened';
      readonly revision: number;
      readonly sessionId: number;
      readonly ttlMs: number;
      readonly attachment: number;
      readonly lastSequence: number;
    }
  | {
      readonly kind: 'session-written';
      readonly revision: number;
      readonly sequence: number;
      /** One an operation, in order. */
      readonly outcomes: readonly SessionOutcome[];
    }
  /** What the table has answered; a refusal of its own too. */
  | { readonly kind: 'table-changed'; readonly revision: number; readonly result: Uint8Array }
  /** Instances whose condition has changed. */
  | { readonly kind: 'judged'; readonly revision: number; readonly changed: number }
  /** The same; `lastId`: there may be more behind this one; '': there are none. */
  | {
      readonly kind: 'drain-marked';
      readonly revision: number;
      readonly changed: number;
      readonly lastId: string;
    }
  | Refusal;

/**
 * Refused: no change, no revision. `reason` is one of the closed list of base/errors.ts. The text for people is made in
 * api/refusal.ts, from the facts and the command; below the feature level `refusal-facts` it is kept itself.
 */
export type Refusal = {
  readonly kind: 'refused';
  readonly revision: number;
  readonly reason: RefusalReason;
  readonly field: string;
} & (RefusalFacts | { readonly message: string });

/** What the command does not say itself. */
export interface RefusalFacts {
  readonly problem: RefusalProblem;
  /** The number that the state has; 0 where the problem has none. */
  readonly found: number;
  /** The place in a batch, from 0. */
  readonly item: number;
}

/** What is wrong with a refused command. In brackets: the number that was found. */
export type RefusalProblem =
  | 'instance-absent'
  /** [incarnation] */
  | 'instance-there'
  /** Its lease has ended, and it is not removed yet. */
  | 'instance-ending'
  | 'lease-absent'
  | 'lease-of-session'
  /** The three of commands that a leader makes itself. */
  | 'lease-not-ended'
  /** [term] */
  | 'expiry-of-other-term'
  /** [epoch] */
  | 'expiry-of-other-epoch'
  | 'session-absent'
  /** [attachment] */
  | 'session-taken'
  /** [sequence of the last write] */
  | 'write-applied'
  /** [sequence of the last write] */
  | 'write-missing'
  /** [operations of the write that was applied] */
  | 'write-differs'
  | 'request-id-reused'
  | 'request-ids-full'
  /** Of a table: one revision cannot hold it. No table up to feature level 7 comes that far. */
  | 'change-too-large'
  /** [revision of the last change] */
  | 'instance-changed'
  /** [revision of the withdrawal] */
  | 'right-withdrawn';

export interface BatchOutcome {
  readonly status: 'registered' | 'replaced' | 'kept';
  readonly incarnation: number;
}

export interface SessionOutcome {
  readonly status: 'registered' | 'replaced' | 'updated' | 'unchanged' | 'deregistered' | 'absent' | 'refused';
  /** Of the instance that is there now; 0: none. */
  readonly incarnation: number;
  /** Where it was refused: SUPERSEDED or UNKNOWN_INSTANCE. The text is made from this and the operation, not kept. */
  readonly reason: RefusalReason | '';
}

/** Why a command was refused, of the closed list in base/errors.ts. */
export type RefusalReason =
  | 'ALREADY_REGISTERED'
  | 'SUPERSEDED'
  | 'UNKNOWN_INSTANCE'
  | 'UNKNOWN_LEASE'
  | 'UNKNOWN_SESSION'
  | 'SESSION_TAKEN'
  | 'INVALID_FIELD'
  | 'REQUEST_ID_REUSED'
  | 'OVERLOADED'
  | 'CHANGED_MEANWHILE'
  | 'RIGHTS_CHANGED';

/** Who has made a change, when, from where and why. */
export interface ChangeCause extends Pick<Command, 'actor' | 'origin' | 'reason'> {
  /** Unix milliseconds by the leader's clock. */
  readonly wallMs: number;
}

/** One instance that changed at one revision. */
export type ChangeEvent = (
  | {
      readonly kind: 'put';
      readonly revision: number;
      readonly name: InstanceName;
      /** Encoded InstanceView: {spec, meta}. Kept bytes: not to be changed. */
      readonly view: Uint8Array;
      /** What was there before, for those who must know whether it mattered to them; undefined: nothing. */
      readonly before: Uint8Array | undefined;
    }
  | {
      readonly kind: 'delete';
      readonly revision: number;
      readonly name: InstanceName;
      readonly incarnation: number;
      readonly cause: RemovalCause;
      readonly reason: string;
      /** What was removed. */
      readonly before: Uint8Array;
    }
) & {
  /** Only from the history, and only of what changed from the feature level `change-cause` on. */
  readonly by?: ChangeCause;
};

export type RemovalCause = 'deregistered' | 'lease-expired' | 'lease-revoked';

/** What one entry did. */
export interface ApplyOutcome {
  /** One a command, in order. */
  readonly results: readonly CommandResult[];
  /** In order; all events of one revision are next to each other, at most `eventsPerRevisionMax` of them. */
  readonly events: readonly ChangeEvent[];
  /** Leases whose deadline the leader must (re)set or drop. */
  readonly leases: readonly LeaseChange[];
  /** What streams of sessions must be told. In order. */
  readonly sessions: readonly SessionChange[];
}

export type SessionChange =
  /** Streams of lower attachments are over. */
  | { readonly kind: 'attached'; readonly sessionId: number; readonly attachment: number }
  | { readonly kind: 'lost'; readonly sessionId: number; readonly lost: LostInstance }
  | { readonly kind: 'ended'; readonly sessionId: number; readonly end: 'closed' | 'expired' | 'revoked' };

/** An instance that a session held, and that another took over or removed. The session never restores it. */
export interface LostInstance {
  readonly name: InstanceName;
  readonly cause: 'superseded' | 'deregistered';
  /** Superseded: the incarnation that took over. Otherwise 0. */
  readonly incarnation: number;
}

export type LeaseChange =
  | { readonly kind: 'live'; readonly leaseId: number; readonly epoch: number; readonly ttlMs: number }
  | { readonly kind: 'ended'; readonly leaseId: number; readonly remaining: number };

/**
 * These numbers decide what apply makes of the log, so they are part of the replicated state though no record has them:
 * a build with others comes to another state, and is fenced. A changed one needs a feature level
 * (base/feature-levels.ts), and the former number below that level.
 */
export const stateMachineBounds = {
  eventsPerRevisionMax: 1_000,
  /** Of the instances that one command takes from an ended lease, or marks as drained; from feature level 8 on. */
  revisionBytesMax: 2 * 1024 * 1024,
  /** Remembered a session; above it nothing can be restored over nothing, since it may be one of those forgotten. */
  lostPerSessionMax: 1_000,
  requestIdTtlMs: 60_000,
  requestIdsMax: 1_000_000,
  /** Instances that one `mark-drained` looks at: about 10 ms. */
  markedPerCommandMax: 10_000,
  /**
   * At most so many request ids are forgotten with one entry, and two more for each of its commands, so that a long
   * silence before it does not hold up the loop.
   */
  requestIdsTrimmedMin: 1_000,
  historyRevisionsMax: 100_000,
  historyBytesMax: 64 * 1024 * 1024,
  /** With each command at most so many records of the history are forgotten, and two more for each that it added. */
  historyTrimmedMin: 8,
  /** Changes that a table remembers, unless it asks for fewer. */
  tableChangesMax: 10_000,
  /** Versions that a key keeps, with the present one and deletions. */
  keyVersionsMax: 10,
  /** Deleted keys whose versions are kept, and what these may take. */
  deletedKeysMax: 1_000,
  deletedKeyBytesMax: 32 * 1024 * 1024,
  /** Locks that one command takes from an ended lease: each is up to four changes of one revision. */
  locksReleasedMax: 200,
} as const satisfies Record<string, number>;

/** The same on every member, or their states part: only tests take others. */
export type StateMachineBounds = { readonly [Name in keyof typeof stateMachineBounds]: number };
