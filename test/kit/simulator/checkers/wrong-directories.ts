import type { Observer, SimEvent } from '../types.ts';

/** Faults that run a member on a directory that is not its own; their texts begin with its id. */
const kinds: ReadonlySet<string> = new Set([
  'emptied-directory',
  'emptied-among-lagging',
  'emptied-before-failover',
  'swapped-directory',
  'old-directory',
]);

/**
 * Tracks members that run on a wrong directory or an old copy of their own. They count as lost, so their messages are
 * not held against the real member. It must observe each event before the checkers that query it.
 */
export class WrongDirectories implements Observer {
  readonly name = 'strangers';
  readonly #byFault = new Map<number, string>();

  see(event: SimEvent): void {
    if (event.kind === 'fault' && kinds.has(event.name)) {
      this.#byFault.set(event.number, event.text.split(' ', 1)[0] ?? '');
    } else if (event.kind === 'mended') this.#byFault.delete(event.number);
  }

  has(member: string): boolean {
    if (this.#byFault.size === 0) return false;
    return [...this.#byFault.values()].includes(member);
  }
}
