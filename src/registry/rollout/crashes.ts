// Callers hardly notice a crash if it is deregistered at once, so guards follow the changes of their instances.
import { metaOf } from '../../core/state-machine/codecs/view-codec.ts';
import type { ChangeEvent } from '../../core/state-machine/types.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import { hasMoved, mishapOf, mishapTexts } from '../health/mishaps.ts';

/**
 * How an instance has stopped serving. Undefined: it has not.
 *
 * @param isTaken Its session has lost it. Without one, a script may only have repeated its registration.
 */
export function endOf(
  event: ChangeEvent,
  before: Uint8Array,
  isTaken: boolean,
): keyof typeof mishapTexts | 'planned' | undefined {
  const mishap = mishapOf(event);
  if (event.kind === 'delete' || isTaken || hasMoved(before, event.view)) return mishap ?? 'planned';
  return mishap === 'failing' ? mishap : undefined;
}

/** The crashes of the version of one guard. */
export class Crashes {
  readonly startTimeMs: number;
  /** Each one of an instance that had started after the one before, so a dead host counts once. */
  #count = 0;
  #countedRevision = 0;
  #last = { text: '', atMs: Number.NEGATIVE_INFINITY };

  constructor(startTimeMs: number) {
    this.startTimeMs = startTimeMs;
  }

  add({ name, revision }: ChangeEvent, before: Uint8Array, how: keyof typeof mishapTexts, nowMs: number): void {
    this.#last = { text: `its instance ${name.id}: ${mishapTexts[how]}`, atMs: nowMs };
    if (metaOf(before).incarnation >= this.#countedRevision)
      [this.#count, this.#countedRevision] = [this.#count + 1, revision];
  }

  isForgotten(nowMs: number): boolean {
    return nowMs - this.#last.atMs >= thresholds.recentMs;
  }

  recent(nowMs: number): { readonly detail: string; readonly isRepeated: boolean } | undefined {
    const [{ atMs, text }, isRepeated] = [this.#last, this.#count >= thresholds.flaps];
    if (nowMs - atMs >= thresholds.flapsWithinMs) return undefined;
    return { isRepeated, detail: isRepeated ? `it has crashed ${this.#count} times in a row; last, ${text}` : text };
  }
}
