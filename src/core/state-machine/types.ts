/**
 * Inputs of the state machine (one batch of commands per entry) and its outputs (results for callers, changes for
 * watchers).
 */

export interface InstanceName {
  readonly namespace: string;
  readonly service: string;
  readonly id: string;
}

/** The lifetime requested at registration. */
export type Lifetime =
  | { readonly kind: 'ttl'; readonly ttlMs: number }
  | { readonly kind: 'lease'; readonly leaseId: number }
  | { readonly kind: 'persistent' };

export type CommandBody =
  | {
      readonly kind: 'register';
      readonly name: InstanceName;
      /** The client's bytes, validated by the API. Only the status is interpreted here. */
      readonly spec: Uint8Array;
      readonly lifetime: Lifetime;
      readonly ifAbsent: boolean;
      /** 0: no condition. */
      readonly ifIncarnation: number;
    }
  | { readonly kind: 'update'; readonly name: InstanceName; readonly spec: Uint8Array; readonly incarnation: number }
  /** Like 'update', but only if the spec has not changed since `modifyRevision`. */
  | {
      readonly kind: 'update-at';
      readonly name: InstanceName;
      readonly spec: Uint8Array;
      readonly incarnation: number;
      readonly modifyRevision: number;
    }
  /** Changes only the status in the spec. */
  | {
      readonly kind: 'set-status';
      readonly name: InstanceName;
      /** 0 matches any incarnation. */
      readonly incarnation: number;
      /** A non-zero rollcall.v1.InstanceStatus value. */
      readonly status: number;
    }
  | { readonly kind: 'deregister'; readonly name: InstanceName; readonly incarnation: number }
  | { readonly kind: 'grant-lease'; readonly ttlMs: number }
  | { readonly kind: 'revoke-lease'; readonly leaseId: number }
  /** Has no effect if the lease's epoch or the entry's term differs. */
  | { readonly kind: 'expire-lease'; readonly leaseId: number; readonly epoch: number; readonly term: number }
  /** Removes more instances of an ended lease that had too many for one revision. */
  | { readonly kind: 'reap-lease'; readonly leaseId: number }
  /** All or nothing, one revision; no two items with one name. */
  | { readonly kind: 'batch-register'; readonly lifetime: Lifetime; readonly items: readonly BatchItem[] }
  /** A session is a lease with a record of its writes: its id is the lease's. */
  | { readonly kind: 'open-session'; readonly ttlMs: number }
  /**
   * Resumes the session on a new stream. Commands from earlier streams are rejected from then on. `attachment` is the
   * client's stream number; open-session is 1. A higher number takes the session over and increments the lease's epoch.
   * The current number is a retry and changes nothing. A lower one is rejected with SESSION_TAKEN.
   */
  | { readonly kind: 'attach-session'; readonly sessionId: number; readonly attachment: number }
  | {
      readonly kind: 'write-session';
      readonly sessionId: number;
      readonly attachment: number;
      /** The last sequence plus 1. A retry of the last write gets its stored result; lower ones are rejected. */
      readonly sequence: number;
      /** 1 to `operationsPerWriteMax`, no two of one name. */
      readonly operations: readonly SessionOperation[];
    }
  /** Ends the session and removes its instances. Only the current attachment may do so. */
  | { readonly kind: 'close-session'; readonly sessionId: number; readonly attachment: number }
  /** A command for an auxiliary table, opaque to everything else: see table.ts. */
  | { readonly kind: 'change-table'; readonly table: string; readonly command: Uint8Array }
  /** Leases that are granted from now on have at least this id. */
  | { readonly kind: 'raise-lease-ids'; readonly leaseId: number }
  /**
   * Like 'register', but the receiving member has filled in part of the spec. Retries are matched on the original spec,
   * because another member may see the caller at a different address.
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
  /** Records health check results. Ignored in another term. */
  | { readonly kind: 'judge-instances'; readonly term: number; readonly verdicts: readonly InstanceCheckResult[] }
  /** Brings the marks of the instances after `afterId` in line with the drains and the route of their service. */
  | { readonly kind: 'mark-drained'; readonly namespace: string; readonly service: string; readonly afterId: string }
  /** All or nothing, in one revision. No two items have the same name. */
  | { readonly kind: 'change-instances'; readonly items: readonly InstanceChange[] };

interface ExpectedInstance {
  readonly name: InstanceName;
  /** The modify revision that the proposer read; the spec must be unchanged since. 0: the instance must not exist. */
  readonly ifRevision: number;
}

export type InstanceChange =
  /** The instance becomes persistent. */
  | ({ readonly kind: 'put'; readonly spec: Uint8Array } & ExpectedInstance)
  | ({ readonly kind: 'remove' } & ExpectedInstance)
  /** Only checks the precondition, because another item was derived from this instance. */
  | ({ readonly kind: 'verify' } & ExpectedInstance)
  | ({ readonly kind: 'put-checked' } & CheckedPut & ExpectedInstance);

/** Like `put`, for a spec that holds the state of each check: it also sets the condition that follows from them. */
interface CheckedPut {
  readonly spec: Uint8Array;
  /** A rollcall.v1.CheckFailure; 0: healthy. */
  readonly failure: number;
  /** Only the state of checks changes, which must stay possible when the cluster is full. */
  readonly isStatusOnly: boolean;
  /** The command is rejected in another term. 0: any term. */
  readonly term: number;
}

/** An aggregate check result. Ignored if the instance was re-registered or changed after the check. */
export interface InstanceCheckResult {
  readonly name: InstanceName;
  readonly incarnation: number;
  /** See specRevisionOf. */
  readonly specRevision: number;
  /** A rollcall.v1.CheckFailure value, or 0 if healthy. */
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
       * False: an explicit registration, which replaces any instance. True: succeeds only if the instance is absent and
       * this session has not lost it, or if it is `ownIncarnation`.
       */
      readonly restore: boolean;
      /** 0: none. */
      readonly ownIncarnation: number;
    }
  /** `incarnation` 0: the one that this session holds. */
  | { readonly kind: 'update'; readonly name: InstanceName; readonly spec: Uint8Array; readonly incarnation: number }
  | { readonly kind: 'deregister'; readonly name: InstanceName; readonly incarnation: number; readonly reason: string };

export type CommandKind = CommandBody['kind'];

/** One change with its audit information. */
export interface Command {
  /** Identity of the caller; 'anonymous' until there is authentication, 'system' for the member itself. */
  readonly actor: string;
  /** The caller's address as the member saw it, or the member id. */
  readonly origin: string;
  /** Free text from the caller, at most 256 bytes. */
  readonly reason: string;
  /** '' where none. Remembered for `requestIdTtlMs` of replicated time. */
  readonly requestId: string;
  /** Revision of the access rules that allowed the command. It is rejected if a permission was revoked since. */
  readonly allowedAt?: number;
  readonly body: CommandBody;
}

/** Whether the command is idempotent, through its request id or its session's sequence numbers. */
export function isIdempotentCommand({ body, requestId }: Command): boolean {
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

/** Whether the command may add or enlarge records. */
export function mayGrow({ body }: Command): boolean {
  if (body.kind === 'write-session') return body.operations.some(({ kind }) => kind !== 'deregister');
  if (body.kind === 'change-instances') {
    // A deregistration must stay possible, although it updates the alias checks of other instances.
    const removes = body.items.some(({ kind }) => kind === 'remove');
    const puts = body.items.filter(
      (item) => item.kind === 'put' || (item.kind === 'put-checked' && !item.isStatusOnly),
    );
    return puts.some(({ ifRevision }) => ifRevision === 0 || !removes);
  }
  // Locks are few, and must keep changing hands when the state is full.
  if (body.kind === 'change-table' && body.table === 'locks') return false;
  return growing.has(body.kind);
}

export function mayGrantLease({ body }: Command): boolean {
  if ('lifetime' in body) return body.lifetime.kind === 'ttl';
  return body.kind === 'grant-lease' || body.kind === 'open-session';
}

/** The result of a write. It is stored for retries, and sent from the leader to the member that was called. */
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
      /** The spec as registered. */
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
      /** Instances held when the lease ended. For reap-lease, those removed by this command. */
      readonly instances: number;
      /** Instances still to be removed by reap-lease. */
      readonly remaining: number;
    }
  | {
      readonly kind: 'batch-registered';
      readonly revision: number;
      readonly leaseId: number;
      readonly ttlMs: number;
      /** One per item, in order. */
      readonly items: readonly BatchOutcome[];
    }
  /** The result of open-session and attach-session. */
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
      /** One per operation, in order. */
      readonly outcomes: readonly SessionOutcome[];
    }
  /** The table's encoded result, which may be a rejection. */
  | { readonly kind: 'table-changed'; readonly revision: number; readonly result: Uint8Array }
  /** `changed` counts the instances whose condition changed. */
  | { readonly kind: 'judged'; readonly revision: number; readonly changed: number }
  /** Like 'judged'. More instances may follow `lastId`, unless it is ''. */
  | {
      readonly kind: 'drain-marked';
      readonly revision: number;
      readonly changed: number;
      readonly lastId: string;
    }
  | CommandRejection;

/**
 * A rejected command changes nothing and opens no revision. `reason` comes from the closed list in domain/errors.ts.
 * api/rejection.ts builds the message from the facts and the command. Below the feature level `refusal-facts`, the
 * message itself is stored.
 */
export type CommandRejection = {
  readonly kind: 'refused';
  readonly revision: number;
  readonly reason: RejectionReason;
  readonly field: string;
} & (RejectionFacts | { readonly message: string });

/** The details of a rejection that cannot be derived from the command. */
export interface RejectionFacts {
  readonly problem: RejectionProblem;
  /** The value found in the state, or 0 if the problem has none. */
  readonly found: number;
  /** Zero-based index in the batch. */
  readonly item: number;
}

/** Why a command was rejected. Brackets give the meaning of `found`. */
export type RejectionProblem =
  | 'instance-absent'
  /** [incarnation] */
  | 'instance-there'
  /** Its lease has ended, and it is not removed yet. */
  | 'instance-ending'
  | 'lease-absent'
  | 'lease-of-session'
  /** This and the next two apply to commands that the leader itself proposes. */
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
  /** A table change does not fit into one revision. Cannot happen up to feature level 7. */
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
  /** The instance's current incarnation, or 0 if it is absent. */
  readonly incarnation: number;
  /** If rejected: SUPERSEDED or UNKNOWN_INSTANCE. The message is derived from this and the operation. */
  readonly reason: RejectionReason | '';
}

/** Rejection reasons, a subset of the closed list in domain/errors.ts. */
export type RejectionReason =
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

/** Audit information for a change. */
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
      /** The previous view, if any. Filtered watches need it to tell whether the instance matched before. */
      readonly before: Uint8Array | undefined;
    }
  | {
      readonly kind: 'delete';
      readonly revision: number;
      readonly name: InstanceName;
      readonly incarnation: number;
      readonly cause: RemovalCause;
      readonly reason: string;
      /** The removed view. */
      readonly before: Uint8Array;
    }
) & {
  /** Set only on events read from the history, and only from the feature level `change-cause` on. */
  readonly by?: ChangeCause;
};

export type RemovalCause = 'deregistered' | 'lease-expired' | 'lease-revoked';

/** The effects of one entry. */
export interface ApplyOutcome {
  /** One per command, in order. */
  readonly results: readonly CommandResult[];
  /** In order; all events of one revision are next to each other, at most `eventsPerRevisionMax` of them. */
  readonly events: readonly ChangeEvent[];
  /** Leases whose deadline the leader must (re)set or drop. */
  readonly leases: readonly LeaseChange[];
  /** Notifications for session streams, in order. */
  readonly sessions: readonly SessionChange[];
}

export type SessionChange =
  /** Streams with a lower attachment number must end. */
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
 * These limits affect how the log is applied, so they are implicitly part of the replicated state: a build with other
 * values diverges and is fenced. Changing one needs a feature level (domain/feature-levels.ts), and the old value must
 * still apply below that level.
 */
export const stateMachineLimits = {
  eventsPerRevisionMax: 1_000,
  /** Total size of the instances that one command reaps or marks as drained; from feature level 8 on. */
  revisionBytesMax: 2 * 1024 * 1024,
  /** Lost instances tracked per session. After an overflow no absent instance can be restored: it may be lost. */
  lostPerSessionMax: 1_000,
  requestIdTtlMs: 60_000,
  requestIdsMax: 1_000_000,
  /** Instances that one `mark-drained` looks at: about 10 ms. */
  markedPerCommandMax: 10_000,
  /**
   * An entry expires at most this many request ids, plus two per command, so that the first entry after a long idle
   * period does not block the event loop.
   */
  requestIdsTrimmedMin: 1_000,
  historyRevisionsMax: 100_000,
  historyBytesMax: 64 * 1024 * 1024,
  /** A command trims at most this many history records, plus two for each that it added. */
  historyTrimmedMin: 8,
  /** Changes that a table remembers, unless it asks for fewer. */
  tableChangesMax: 10_000,
  /** The changes of keys, which are kept so that watches can resume. */
  keyChangeBytesMax: 64 * 1024 * 1024,
  /** Versions that a key keeps, with the present one and deletions. */
  keyVersionsMax: 10,
  /** Count and size limits for deleted keys whose versions are retained. */
  deletedKeysMax: 1_000,
  deletedKeyBytesMax: 32 * 1024 * 1024,
  /** Locks that one command releases for an ended lease: each is up to four changes of one revision. */
  locksReleasedMax: 200,
  /** Missing instances. Beyond any of these limits, an expired instance is only removed. */
  missingMax: 20_000,
  missingPerServiceMax: 5_000,
  missingBytesMax: 32 * 1024 * 1024,
} as const satisfies Record<string, number>;

/** Must be equal on all members, or their states diverge. Only tests override them. */
export type StateMachineLimits = { readonly [Name in keyof typeof stateMachineLimits]: number };
