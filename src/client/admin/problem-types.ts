import type { CallOptions } from '../registry-types.ts';

export interface ProblemsOptions extends CallOptions {
  /** The namespace of `service`. */
  readonly namespace?: string | undefined;
  /** Default: everything that you may see, in all namespaces. */
  readonly service?: string | undefined;
}

/** `critical`: callers are affected, or data is at risk. `notice`: it may be intended. */
export type ProblemSeverity = 'critical' | 'warning' | 'notice';

/** Something that is wrong with a service or a member. Its texts are for people, and may change. */
export interface Problem {
  /** Unique in the list. It stays the same while the kind and the cause do. */
  readonly id: string;
  /** Opaque. Unlike `id`, it survives a new kind or cause. '' from older members. */
  readonly key: string;
  /** A stable name from docs/reference/problems.md. */
  readonly kind: string;
  readonly severity: ProblemSeverity;
  /** What all its parts have in common. The other fields are empty. */
  readonly subject: Readonly<
    Record<'member' | 'namespace' | 'service' | 'version' | 'instance' | 'host' | 'zone' | 'name', string>
  >;
  readonly title: string;
  readonly evidence: string;
  /** What to do. */
  readonly next: string;
  /** Unix ms. */
  readonly sinceMs: number;
  /** Unix ms; 0: it is open. */
  readonly endedMs: number;
  /** How often it has ended and come back. */
  readonly recurrences: number;
  /** At most 10 of the affected services, as `namespace/service`. */
  readonly services: readonly string[];
  /** The number of affected instances, for the kinds `instances-*`. */
  readonly instances: number;
  /** At most 100 of the affected instances or members, if there are several. */
  readonly parts: readonly Problem['subject'][];
  /** All affected services, as `namespace/service`. Empty from members before 0.3.0. */
  readonly affected?: readonly {
    readonly service: string;
    readonly severity: ProblemSeverity;
    readonly silenced: boolean;
  }[];
  /** It has ended only by its age: the lost instances have not returned. */
  readonly agedOut?: boolean;
  /** Set while silences cover the whole problem. */
  readonly silence?: {
    readonly key: string;
    readonly untilMs: number;
    readonly reason: string;
    readonly identity: string;
  } | null;
  /** Up to 8 changes of its services just before it began or spread, the latest first. */
  readonly changes?: readonly { readonly timeMs: number; readonly text: string }[];
}

/** A service with an open problem. */
export interface AffectedService {
  readonly namespace: string;
  readonly service: string;
  /** Of its worst problem. */
  readonly severity: ProblemSeverity;
  readonly kinds: readonly string[];
}

/** A host whose instances have expired or crashed. */
export interface LostHost {
  readonly host: string;
  readonly zone: string;
  readonly instances: number;
  /** The first loss, Unix ms. */
  readonly sinceMs: number;
}

/** Everything is healthy only if no problem is open and there are no gaps. */
export interface ProblemsListed {
  /** At most 500: the open ones by severity, then those that have ended in the last day. */
  readonly problems: readonly Problem[];
  /** What the list may lack, in words. */
  readonly gaps: readonly string[];
  readonly services: readonly AffectedService[];
  /** Hosts with instances that have expired or crashed, and were not replaced. */
  readonly lostHosts: readonly LostHost[];
  /** Unix ms; 0: not yet. */
  readonly computedMs: number;
  /** The last end of each kind in each service, as `namespace/service`; also where another problem stands for it. */
  readonly ends?: readonly { readonly service: string; readonly kind: string; readonly endedMs: number }[];
  /** The members that responded, with their uptime at `computedMs`. */
  readonly members?: readonly { readonly memberId: string; readonly uptimeMs: number }[];
}
