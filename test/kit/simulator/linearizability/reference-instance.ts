import { unreachable } from '../../../../src/base/assert.ts';
import type { InstanceInput, InstanceOutput } from './types.ts';

/** A fully known instance state: the reference for the instance model. */
export interface ReferenceInstance {
  readonly floor: number;
  readonly lostBy: readonly string[];
  readonly there?: {
    readonly incarnation: number;
    readonly content: number;
    readonly lease: 'none' | 'live' | 'ended';
    readonly session: string;
  };
}

export const emptyReference: ReferenceInstance = { floor: 0, lostBy: [] };

type Register = Extract<InstanceInput, { kind: 'register' }>;
type Applied = readonly [InstanceOutput, ReferenceInstance];

/** The states that one step of lease expiry can lead to. */
export function expirySteps(state: ReferenceInstance): readonly ReferenceInstance[] {
  const { there, floor, lostBy } = state;
  if (there === undefined || there.lease === 'none') return [state];
  return [state, { ...state, there: { ...there, lease: 'ended' } }, { floor, lostBy }];
}

/** @param incarnation The incarnation to assign to a registration. */
export function applyReference(state: ReferenceInstance, input: InstanceInput, incarnation: number): Applied {
  const { there } = state;
  switch (input.kind) {
    case 'read': {
      if (there === undefined) return [{ kind: 'absent' }, state];
      return [{ kind: 'found', incarnation: there.incarnation, content: there.content }, state];
    }
    case 'register':
      return applyRegister(state, input, incarnation);
    case 'update': {
      const { content, session } = input;
      if (there === undefined) return reject('UNKNOWN_INSTANCE', state);
      if (!isMeant(there, input)) return reject('SUPERSEDED', state);
      if (session === undefined && there.lease === 'ended') return reject('UNKNOWN_INSTANCE', state);
      const next = { ...state, there: { ...there, content } };
      return [{ kind: 'updated', changed: there.content !== content }, next];
    }
    case 'deregister': {
      if (there === undefined) return [{ kind: 'deregistered', existed: false }, state];
      const isAny = input.session === undefined && input.incarnation === 0;
      if (!isAny && !isMeant(there, input)) return reject('SUPERSEDED', state);
      const lostBy = withLost(state, input.session);
      return [
        { kind: 'deregistered', existed: true },
        { floor: state.floor, lostBy },
      ];
    }
    default:
      return unreachable(input);
  }
}

function applyRegister(state: ReferenceInstance, input: Register, incarnation: number): Applied {
  const { there } = state;
  const { condition, content, lifetime } = input;
  const session = lifetime.kind === 'session' ? lifetime.session : '';
  const isEqual = there !== undefined && there.content === content;
  if (condition.kind === 'if-absent' && there !== undefined) return reject('ALREADY_REGISTERED', state);
  if (condition.kind === 'if-incarnation') {
    if (there === undefined) return reject('UNKNOWN_INSTANCE', state);
    if (there.incarnation !== condition.incarnation) return reject('SUPERSEDED', state);
  }
  if (condition.kind === 'keep-equal' && isEqual && there.lease === 'none' && lifetime.kind === 'persistent') {
    return [{ kind: 'kept', incarnation: there.incarnation }, state];
  }
  if (condition.kind === 'restore') {
    const isLost = state.lostBy.includes(session);
    if (isEqual && there.session === session) return [{ kind: 'kept', incarnation: there.incarnation }, state];
    const isFree = there === undefined || there.incarnation === condition.ownIncarnation;
    if (isLost || !isFree) return reject('SUPERSEDED', state);
  }
  const lostBy = withLost(state, session).filter((name) => name !== session);
  const lease = lifetime.kind === 'persistent' ? 'none' : 'live';
  return [
    { kind: 'registered', incarnation, replaced: there !== undefined },
    { floor: incarnation, lostBy, there: { incarnation, content, lease, session } },
  ];
}

function isMeant(
  there: NonNullable<ReferenceInstance['there']>,
  { incarnation, session }: { readonly incarnation: number; readonly session?: string },
): boolean {
  if (session === undefined) return there.incarnation === incarnation;
  return there.session === session && (incarnation === 0 || incarnation === there.incarnation);
}

function withLost({ there, lostBy }: ReferenceInstance, by: string | undefined): readonly string[] {
  if (there === undefined || there.session === '' || there.session === by) return lostBy;
  return [...lostBy.filter((name) => name !== there.session), there.session];
}

function reject(reason: 'ALREADY_REGISTERED' | 'SUPERSEDED' | 'UNKNOWN_INSTANCE', state: ReferenceInstance): Applied {
  return [{ kind: 'refused', reason, incarnation: state.there?.incarnation ?? 0 }, state];
}
