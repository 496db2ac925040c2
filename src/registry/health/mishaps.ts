import { statusDraining } from '../../domain/instance-status.ts';
import { isCallable, metaOf, socketsOf, specOf, statusOf } from '../../core/state-machine/codecs/view-codec.ts';
import type { ChangeEvent, InstanceName, SessionChange } from '../../core/state-machine/types.ts';
import { isCrash } from '../../domain/released-texts.ts';
import { stateOf } from './health-tally.ts';

/** How a callable instance stops working without a plan. */
export const mishapTexts = {
  crashed: 'it has crashed',
  expired: 'its lease has expired',
  replaced: 'a new registration has replaced it',
  failing: 'it has gone down',
} as const;

export function mishapOf(event: ChangeEvent): keyof typeof mishapTexts | undefined {
  const { before } = event;
  if (before === undefined || !isCallable(before)) return undefined;
  if (event.kind === 'delete')
    return isCrash(event.reason) ? 'crashed' : event.cause === 'lease-expired' ? 'expired' : undefined;
  if (judgedStateOf(event.view) === 'failing') return 'failing';
  const { leaseId } = metaOf(before);
  if (leaseId === 0 || metaOf(event.view).leaseId === leaseId) return undefined;
  // A caller without a session changes its weight or metadata by registering again, as through the gateway.
  return hasMoved(before, event.view) || Buffer.compare(specOf(before), specOf(event.view)) === 0
    ? 'replaced'
    : undefined;
}

/** Tells whether somebody else has replaced or removed an instance of a live session, in one turn. */
export function takenFromSessions(changes: readonly SessionChange[]): (name: InstanceName) => boolean {
  const keyOf = ({ id, namespace, service }: InstanceName): string => `${namespace}/${service}/${id}`;
  const taken = new Set(changes.flatMap((each) => (each.kind === 'lost' ? keyOf(each.lost.name) : [])));
  return (name) => taken.size > 0 && taken.has(keyOf(name));
}

export function hasMoved(before: Uint8Array, after: Uint8Array): boolean {
  return JSON.stringify(socketsOf(specOf(before))) !== JSON.stringify(socketsOf(specOf(after)));
}

export function isStopping(view: Uint8Array): boolean {
  return statusOf(specOf(view)) === statusDraining;
}

/** Like `stateOf`, but the checks of an instance that is stopping, or in Consul's maintenance mode, may fail. */
export function judgedStateOf(view: Uint8Array): ReturnType<typeof stateOf> {
  const state = stateOf(view);
  return state === 'failing' && isStopping(view) ? undefined : state;
}
