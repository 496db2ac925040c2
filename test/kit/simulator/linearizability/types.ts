/**
 * One operation on one key. The recorder omits operations that certainly had no effect, such as failed reads and writes
 * rejected before they were proposed.
 */
export interface Operation<Input, Output> {
  /** The caller, for display only. */
  readonly client: string;
  /** Keys are independent of one another: each is checked by itself. */
  readonly key: string;
  /**
   * The request and response times, on one clock for the whole history: virtual milliseconds or line numbers. Touching
   * operations overlap. `end` is Infinity if the outcome is unknown: the operation may take effect at any time after
   * its start, or never.
   */
  readonly start: number;
  readonly end: number;
  /**
   * For an unknown outcome, the time by which the operation takes effect, if it ever does. This makes the search much
   * cheaper. Default: no bound.
   */
  readonly latest?: number;
  readonly input: Input;
  /** undefined exactly where the end is Infinity. */
  readonly output: Output | undefined;
}

/** The sequential specification of one key. Pure. */
export interface Model<Input, Output, State> {
  initial(): State;
  /**
   * Returns the state after `input` produced `output`, or undefined if that is impossible. Without an output, returns
   * the state after the operation took effect, or undefined if it cannot have an effect.
   *
   * A nondeterministic model must represent all successors as one state, as the instance model does for a lease that
   * may have expired.
   */
  step(state: State, input: Input, output: Output | undefined): State | undefined;
  /**
   * True only if the operation, with this output, changes no state at all. The search then orders it as early as it
   * can and tries nothing else, which keeps many concurrent reads cheap. Not for histories that use `latest`.
   */
  isReadOnly?(input: Input, output: Output): boolean;
  /** Equal exactly for equal states. */
  identify(state: State): string | number;
  describe(input: Input, output: Output | undefined): string;
  describeState(state: State): string;
}

/** How much one key may cost before the answer is `unknown`. */
export interface Limits {
  /** Steps of the model: bounds the time. */
  readonly stepsPerKeyMax: number;
  /** Configurations remembered, some 100 bytes each: bounds the memory. They are forgotten after each key. */
  readonly configurationsPerKeyMax: number;
}

export const defaultLimits: Limits = { stepsPerKeyMax: 10_000_000, configurationsPerKeyMax: 2_000_000 };

export interface Effort {
  readonly steps: number;
  readonly configurations: number;
}

export type Verdict<Input, Output, State = unknown> =
  | { readonly ok: true; readonly effort: Effort }
  | {
      readonly ok: false;
      readonly key: string;
      /** The longest order found, from the beginning of the key's history. */
      readonly ordered: readonly Operation<Input, Output>[];
      /** None of these can come next, and one of them would have to. */
      readonly stuck: readonly Operation<Input, Output>[];
      /** The model's state after the longest order. */
      readonly state: State;
      /** A readable explanation. */
      readonly text: string;
      readonly effort: Effort;
    }
  | {
      readonly ok: 'unknown';
      /** The first key whose search was given up; no other key was found to be wrong. */
      readonly key: string;
      readonly limit: keyof Limits;
      readonly why: string;
      readonly effort: Effort;
    };

/** A malformed history: a bug in the recorder, not in the system under test. */
export class HistoryError extends Error {
  override readonly name = 'HistoryError';
}

/** How long an instance that is registered lives. */
export type Lifetime =
  | { readonly kind: 'persistent' }
  /** A new or existing lease, which may expire at any time. */
  | { readonly kind: 'lease' }
  /** The lifetime of a session, identified by any unique name. */
  | { readonly kind: 'session'; readonly session: string };

/**
 * A request for one instance. `content` is a positive number that identifies the bytes of a spec. A batch or a session
 * write is one operation per key. An update or deregister has a session if it came through that session's stream.
 */
export type InstanceInput =
  | {
      readonly kind: 'register';
      readonly content: number;
      readonly lifetime: Lifetime;
      readonly condition: RegisterCondition;
    }
  | { readonly kind: 'update'; readonly content: number; readonly incarnation: number; readonly session?: string }
  | { readonly kind: 'deregister'; readonly incarnation: number; readonly session?: string }
  /** A linearizable read, or what a linearizable Discover of the service said of this id. */
  | { readonly kind: 'read' };

export type RegisterCondition =
  /** An explicit start. */
  | { readonly kind: 'none' }
  | { readonly kind: 'if-absent' }
  | { readonly kind: 'if-incarnation'; readonly incarnation: number }
  /** For a persistent item in a batch. */
  | { readonly kind: 'keep-equal' }
  /** Automatic, through a session; 0: no incarnation of its own. */
  | { readonly kind: 'restore'; readonly ownIncarnation: number };

export type InstanceRejection = 'ALREADY_REGISTERED' | 'SUPERSEDED' | 'UNKNOWN_INSTANCE';

export type InstanceOutput =
  /** `replaced` is left out where it is not known. */
  | { readonly kind: 'registered'; readonly incarnation: number; readonly replaced?: boolean }
  /** The result of keep-equal, or of restoring an instance that the session already holds. */
  | { readonly kind: 'kept'; readonly incarnation: number }
  | { readonly kind: 'updated'; readonly changed: boolean }
  | { readonly kind: 'deregistered'; readonly existed: boolean }
  /** `incarnation`: the current one, if the response has it. 0: absent. */
  | { readonly kind: 'refused'; readonly reason: InstanceRejection; readonly incarnation?: number }
  | { readonly kind: 'absent' }
  | { readonly kind: 'found'; readonly incarnation: number; readonly content: number };

export type InstanceOperation = Operation<InstanceInput, InstanceOutput>;
