import type { Clock } from '../../base/clock.ts';
import { problemKinds, type ProblemKind } from '../../domain/problems/kinds.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import { type Finding, finding } from './finding.ts';

/** Of one kind: in one namespace, and in all. */
const subjectsMax = { namespace: 10, all: 100 } as const;
const repeatedWithinMs = 60_000;

interface Incident {
  readonly fields: Partial<Finding>;
  readonly untilMs: number;
}

/**
 * Events on this member that leave no state behind. One of a kind that must last counts for a minute, so it is listed
 * only if it repeats. Any other counts for `thresholds.recentMs`.
 */
export class Incidents {
  readonly #clock: Clock;
  readonly #byKind = new Map<ProblemKind, Map<string, Incident>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * @param name Tells the subjects of one kind apart.
   * @param target The affected service, if there is one.
   */
  note(kind: ProblemKind, title: string, evidence: string, name: string = '', target: string = ''): void {
    const own = this.#byKind.get(kind) ?? new Map<string, Incident>();
    if (!own.has(name)) {
      const prefix = target.slice(0, target.indexOf('/') + 1);
      const neighbours = [...own.values()].filter(({ fields }) => fields.target?.startsWith(prefix));
      if (own.size >= subjectsMax.all || neighbours.length >= subjectsMax.namespace) return;
    }
    const untilMs =
      this.#clock.monotonicMs() + (problemKinds[kind].seconds > 0 ? repeatedWithinMs : thresholds.recentMs);
    this.#byKind.set(kind, own.set(name, { fields: { title, evidence, name, target }, untilMs }));
  }

  *findings(): Generator<Finding> {
    for (const [kind, own] of this.#byKind) {
      for (const [name, { fields, untilMs }] of own) {
        if (untilMs > this.#clock.monotonicMs()) yield finding(kind, fields);
        else own.delete(name);
      }
    }
  }
}
