import type { ViewMatcher } from '../filter/types.ts';
import type { ChangeEvent } from '../state-machine/types.ts';

/** The kind of a change for a watch with a filter. */
export type EventKind = 'put' | 'delete' | 'leaves';

/** Returns undefined if the change does not concern a watch with this filter. */
export function classifyEvent(event: ChangeEvent, matcher: ViewMatcher): EventKind | undefined {
  if (matcher.key === '') return event.kind;
  if (event.kind === 'put' && matcher.matches(event.view)) return 'put';
  if (event.before === undefined || !matcher.matches(event.before)) return undefined;
  return event.kind === 'put' ? 'leaves' : 'delete';
}
