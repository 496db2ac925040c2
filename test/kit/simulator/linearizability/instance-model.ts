import { unreachable } from '../../../../src/base/assert.ts';
import {
  bound,
  describeState,
  emptyInstance,
  excluding,
  gone,
  identify,
  type InstanceState,
  isSameContent,
  lost,
  mayBeGone,
  type PresentInstance,
} from './instance-state.ts';
import { describeInstance } from './describe-instance.ts';
import type { InstanceInput, InstanceOperation, InstanceOutput, Lifetime, Model, RegisterCondition } from './types.ts';

type Register = Extract<InstanceInput, { kind: 'register' }>;
type Update = Extract<InstanceInput, { kind: 'update' }>;
type Deregister = Extract<InstanceInput, { kind: 'deregister' }>;
type Answer<Kind extends InstanceOutput['kind']> = Extract<InstanceOutput, { kind: Kind }>;

/**
 * The sequential specification of one instance (namespace, service, id): conditional and unconditional registrations,
 * updates and removals of an incarnation, sessions that hold and lose it, and leases that expire at any time.
 *
 * Lease expiry is not an operation. A leased state means "present or expired" until a response decides. So only a
 * leased instance may vanish, and it never reappears once it was seen gone. Likewise, the incarnation of a registration
 * whose response was lost is unknown until it is seen.
 *
 * Losses are tracked only for sessions that request a restore in the history: other losses are unobservable, and each
 * distinct state costs time. The model does not cover a session that has lost over 1,000 instances, whose restores may
 * be rejected for instances that it never held.
 */
export function instanceModelFor(
  history: readonly Pick<InstanceOperation, 'input'>[],
): Model<InstanceInput, InstanceOutput, InstanceState> {
  const restoring = new Set(history.flatMap(({ input }) => restoringSession(input)));
  return {
    initial: () => emptyInstance,
    step(state, input, output) {
      const next = stepOf(state, input, output);
      if (next === undefined || next.lostBy === state.lostBy) return next;
      return { ...next, lostBy: next.lostBy.filter((session) => restoring.has(session)) };
    },
    identify,
    describe: describeInstance,
    describeState,
  };
}

function restoringSession(input: InstanceInput): readonly string[] {
  return input.kind === 'register' && input.condition.kind === 'restore' ? [sessionOf(input.lifetime)] : [];
}

function stepOf(state: InstanceState, input: InstanceInput, output: InstanceOutput | undefined) {
  switch (input.kind) {
    case 'register':
      return register(state, input, output);
    case 'update':
      return update(state, input, output);
    case 'deregister':
      return deregister(state, input, output);
    case 'read':
      return output === undefined ? undefined : read(state, output);
    default:
      return unreachable(input);
  }
}

function register(
  state: InstanceState,
  input: Register,
  output: InstanceOutput | undefined,
): InstanceState | undefined {
  if (output === undefined) return registerUntold(state, input, 0);
  if (output.kind === 'registered') return registered(state, input, output);
  if (output.kind === 'kept') return kept(state, input, output);
  return output.kind === 'refused' ? registerRefused(state, input, output) : undefined;
}

/**
 * The state after a registration when it is unknown what it replaced. Assumes an expiry if one is possible and needed.
 *
 * @param incarnation 0: also unknown.
 */
function registerUntold(state: InstanceState, input: Register, incarnation: number): InstanceState | undefined {
  const { condition } = input;
  switch (condition.kind) {
    case 'none':
      return started(state, input, incarnation);
    case 'keep-equal':
      return isEqualPersistent(state.present, input) ? undefined : started(state, input, incarnation);
    case 'if-absent':
      return startedOverNothing(state, input, incarnation);
    case 'if-incarnation':
      return startedOver(state, input, condition.incarnation, incarnation);
    case 'restore': {
      if (state.lostBy.includes(sessionOf(input.lifetime))) return undefined;
      const { ownIncarnation } = condition;
      const over = ownIncarnation === 0 ? undefined : startedOver(state, input, ownIncarnation, incarnation);
      return over ?? startedOverNothing(state, input, incarnation);
    }
    default:
      return unreachable(condition);
  }
}

function registered(
  state: InstanceState,
  input: Register,
  { incarnation, replaced }: Answer<'registered'>,
): InstanceState | undefined {
  const { condition } = input;
  if (replaced === undefined) return registerUntold(state, input, incarnation);
  if (!isAllowedStart(state, input, replaced)) return undefined;
  if (!replaced) return startedOverNothing(state, input, incarnation);
  if (state.present === undefined) return undefined;
  switch (condition.kind) {
    case 'none':
    case 'keep-equal':
      return started(state, input, incarnation);
    case 'if-incarnation':
      return startedOver(state, input, condition.incarnation, incarnation);
    case 'restore':
      return startedOver(state, input, condition.ownIncarnation, incarnation);
    case 'if-absent':
      return undefined;
    default:
      return unreachable(condition);
  }
}

/** Whether the condition allows the registration, with or without an existing instance. */
function isAllowedStart(state: InstanceState, input: Register, replaced: boolean): boolean {
  const { condition, lifetime } = input;
  switch (condition.kind) {
    case 'none':
      return true;
    case 'if-absent':
      return !replaced;
    case 'if-incarnation':
      return replaced;
    case 'keep-equal':
      return !(replaced && isEqualPersistent(state.present, input));
    case 'restore': {
      const session = sessionOf(lifetime);
      if (state.lostBy.includes(session)) return false;
      // An instance that the session already holds with the same content is kept.
      return !replaced || !(state.present?.session === session && isSameContent(state.present.content, input.content));
    }
    default:
      return unreachable(condition);
  }
}

function kept(state: InstanceState, input: Register, { incarnation }: Answer<'kept'>): InstanceState | undefined {
  const { present } = state;
  if (present === undefined) return undefined;
  if (input.condition.kind === 'keep-equal') {
    return isEqualPersistent(present, input) ? bound(state, present, incarnation) : undefined;
  }
  const isHeld = input.condition.kind === 'restore' && present.session === sessionOf(input.lifetime);
  return isHeld && isSameContent(present.content, input.content) ? bound(state, present, incarnation) : undefined;
}

function registerRefused(state: InstanceState, input: Register, output: Answer<'refused'>): InstanceState | undefined {
  const { condition } = input;
  switch (condition.kind) {
    case 'if-absent':
      return output.reason === 'ALREADY_REGISTERED' ? there(state, output.incarnation) : undefined;
    case 'if-incarnation':
      if (output.reason === 'UNKNOWN_INSTANCE') return gone(state);
      return output.reason === 'SUPERSEDED' ? another(state, condition.incarnation, output.incarnation) : undefined;
    case 'restore':
      return output.reason === 'SUPERSEDED' ? restoreRefused(state, input, condition, output.incarnation) : undefined;
    case 'none':
    case 'keep-equal':
      return undefined;
    default:
      return unreachable(condition);
  }
}

function restoreRefused(
  state: InstanceState,
  input: Register,
  { ownIncarnation }: Extract<RegisterCondition, { kind: 'restore' }>,
  current: number | undefined,
): InstanceState | undefined {
  const session = sessionOf(input.lifetime);
  const isLost = state.lostBy.includes(session);
  const overNothing = isLost && (current === undefined || current === 0) ? gone(state) : undefined;
  const { present } = state;
  if (present === undefined || current === 0) return overNothing;
  if (present.session === session && isSameContent(present.content, input.content)) return overNothing;
  // Restoring a lost instance is always rejected.
  return isLost || ownIncarnation === 0 ? there(state, current) : another(state, ownIncarnation, current);
}

function update(state: InstanceState, input: Update, output: InstanceOutput | undefined): InstanceState | undefined {
  const { content } = input;
  if (output?.kind === 'refused') return updateRefused(state, input, output);
  if (output !== undefined && output.kind !== 'updated') return undefined;
  const found = held(state, input);
  if (found === undefined || found.present.lease === 'ended') return undefined;
  const isChanged = !isSameContent(found.present.content, content);
  if (output !== undefined && output.changed !== isChanged) return undefined;
  // Without a response, only a change is worth a step.
  if (output === undefined && !isChanged) return undefined;
  return isChanged ? { ...found, present: { ...found.present, content } } : found;
}

function updateRefused(state: InstanceState, input: Update, output: Answer<'refused'>): InstanceState | undefined {
  if (output.reason === 'SUPERSEDED') return notHeld(state, input, output.incarnation);
  if (output.reason !== 'UNKNOWN_INSTANCE') return undefined;
  const { present } = state;
  // The removal of a lease's instances may take several revisions, in which they are still seen.
  const isEnding = input.session === undefined && present !== undefined && present.lease !== 'none';
  if (!isEnding) return gone(state);
  if (present.incarnation !== 0 && present.incarnation !== input.incarnation) return gone(state);
  // Where the incarnation is not known it stays so: it may be this one that ends, or another that is gone.
  return { ...state, present: { ...present, lease: 'ended' } };
}

function deregister(
  state: InstanceState,
  input: Deregister,
  output: InstanceOutput | undefined,
): InstanceState | undefined {
  if (output?.kind === 'refused') {
    return output.reason === 'SUPERSEDED' ? notHeld(state, input, output.incarnation) : undefined;
  }
  if (output !== undefined && output.kind !== 'deregistered') return undefined;
  if (output?.existed === false) return gone(state);
  const found = held(state, input);
  if (found === undefined) return undefined;
  const lostBy = lost(found, input.session);
  // Skip an unacknowledged removal if expiry can explain it and no session lost the instance.
  if (output === undefined && mayBeGone(state) && lostBy === found.lostBy) return undefined;
  return { floor: found.floor, lostBy, present: undefined };
}

function read(state: InstanceState, output: InstanceOutput): InstanceState | undefined {
  if (output.kind === 'absent') return gone(state);
  const { present } = state;
  if (output.kind !== 'found' || present === undefined || present.content !== output.content) return undefined;
  return bound(state, present, output.incarnation);
}

/** The state in which the target of an update or deregister is present, or undefined if that is impossible. */
function held(
  state: InstanceState,
  { kind, incarnation, session }: Update | Deregister,
): (InstanceState & { readonly present: PresentInstance }) | undefined {
  const { present } = state;
  if (present === undefined || (session !== undefined && present.session !== session)) return undefined;
  const isAny = incarnation === 0 && (kind === 'deregister' || session !== undefined);
  return isAny ? { ...state, present } : bound(state, present, incarnation);
}

/** The state in which the target of an update or deregister is not present. */
function notHeld(
  state: InstanceState,
  { kind, incarnation, session }: Update | Deregister,
  current: number | undefined,
): InstanceState | undefined {
  const isAny = incarnation === 0 && (kind === 'deregister' || session !== undefined);
  if (session !== undefined && state.present?.session !== session) return there(state, current);
  return isAny ? undefined : another(state, incarnation, current);
}

/** The state in which an instance is present, with incarnation `current` if given. */
function there(state: InstanceState, current: number | undefined): InstanceState | undefined {
  const { present } = state;
  if (present === undefined) return undefined;
  return current === undefined ? state : bound(state, present, current);
}

/** The state in which a different incarnation is present. */
function another(state: InstanceState, incarnation: number, current: number | undefined): InstanceState | undefined {
  const { present } = state;
  if (present === undefined || current === incarnation) return undefined;
  return current === undefined ? excluding(state, present, incarnation) : bound(state, present, current);
}

function startedOverNothing(state: InstanceState, input: Register, incarnation: number): InstanceState | undefined {
  const before = gone(state);
  return before === undefined ? undefined : started(before, input, incarnation);
}

function startedOver(
  state: InstanceState,
  input: Register,
  over: number,
  incarnation: number,
): InstanceState | undefined {
  const before = state.present === undefined ? undefined : bound(state, state.present, over);
  return before === undefined ? undefined : started(before, input, incarnation);
}

/** Replaces any present instance with a new incarnation. 0: unknown. */
function started(
  state: InstanceState,
  { content, lifetime }: Register,
  incarnation: number,
): InstanceState | undefined {
  if (incarnation !== 0 && incarnation <= state.floor) return undefined;
  const session = sessionOf(lifetime);
  const lostBy = lost(state, session).filter((name) => name !== session);
  const lease = lifetime.kind === 'persistent' ? 'none' : 'live';
  const present: PresentInstance = { incarnation, content, lease, session, excluded: [] };
  return { floor: Math.max(state.floor, incarnation), lostBy, present };
}

function isEqualPersistent(present: PresentInstance | undefined, { content, lifetime }: Register): boolean {
  return present?.lease === 'none' && lifetime.kind === 'persistent' && isSameContent(present.content, content);
}

function sessionOf(lifetime: Lifetime): string {
  return lifetime.kind === 'session' ? lifetime.session : '';
}
