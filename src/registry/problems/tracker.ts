import { groupBy } from '../../base/group-by.ts';
import { descriptionOf } from '../../domain/problems/kinds.ts';
import { namesOf } from '../../domain/service-target.ts';
import { type Finding, isPast, keyOf, problemLimits } from './finding.ts';

/** Follows findings from their first sighting until some time after their end. */
export class Tracker {
  /** When each finding that is not listed yet was first seen. */
  #pending = new Map<string, number>();
  /** Each open symptom at its worst, since its last figures are those of the recovery. */
  #worst = new Map<string, Finding>();

  /**
   * @param listed The previous result, which may be that of another member.
   * @param isKnown Whether a finding would be in `found` if it still held.
   */
  next(
    listed: readonly Finding[],
    found: readonly Finding[],
    isKnown: (open: Finding) => boolean,
    nowMs: number,
  ): Finding[] {
    const all = new Map(listed.filter((each) => !isPast(each, nowMs)).map((each) => [keyOf(each), each]));
    const current = new Map(found.map((each) => [keyOf(each), each]));
    const [pending, worst] = [new Map<string, number>(), new Map<string, Finding>()];
    for (const [key, each] of current) {
      const known = all.get(key);
      const seenMs = this.#pending.get(key) ?? nowMs;
      const seconds = (known ? undefined : each.firstSeconds) ?? descriptionOf(each.kind).seconds;
      const mayBegin = !each.hasStopped && nowMs - seenMs >= seconds * 1_000;
      if (known?.endedMs !== 0 && !mayBegin) pending.set(key, seenMs);
      else if (known === undefined) all.set(key, { ...each, sinceMs: each.sinceMs || seenMs });
      else {
        const changes = each.changes.length > 0 ? each.changes : known.changes;
        const recurrences = known.recurrences + Number(known.endedMs > 0);
        all.set(key, { ...each, changes, recurrences, sinceMs: known.sinceMs });
      }
    }
    for (const [key, each] of all) {
      if (each.endedMs > 0) continue;
      const former = this.#worst.get(key) ?? each;
      const peak = each.badShare !== undefined && weightOf(former) > weightOf(each) ? former : each;
      const { changes, recurrences } = each;
      if (current.has(key) || !isKnown(each)) worst.set(key, peak);
      else all.set(key, { ...peak, changes, recurrences, endedMs: nowMs });
    }
    [this.#pending, this.#worst] = [pending, worst];
    return [...all.values(), ...pastOf(listed, nowMs)];
  }

  /** Whether a finding has been seen that has not lasted long enough to be listed. */
  get hasPending(): boolean {
    return this.#pending.size > 0;
  }

  /** Another member has taken over, so the sightings here have a gap. */
  reset(): void {
    this.#pending.clear();
    this.#worst.clear();
  }
}

function weightOf({ badShare = 0, severity }: Finding): number {
  return 2 * Number(severity === 'critical') + badShare;
}

/** Those that are worth a look next morning. Single instances are left out before services, and old ones before new. */
function pastOf(listed: readonly Finding[], nowMs: number): Finding[] {
  const isDetail = ({ instance }: Finding): number => Number(instance !== '');
  return listed
    .filter((each) => isPast(each, nowMs) && each.severity !== 'notice' && nowMs - each.endedMs < problemLimits.endedMs)
    .sort((a, b) => isDetail(a) - isDetail(b) || b.endedMs - a.endedMs)
    .slice(0, problemLimits.pastMax);
}

/** Numbers, tags and length prefixes. */
const overheadBytes = 120;

/** Keeps what fits the limits. Namespaces take turns, so that one cannot crowd out the others. */
export function mostImportant(all: readonly Finding[], countMax: number): Finding[] {
  const detail = ({ instance, severity }: Finding): number =>
    severity === 'notice' ? 3 : instance !== '' ? 2 : Number(severity !== 'critical');
  const byNamespace = groupBy(
    all.toSorted((a, b) => detail(a) - detail(b)),
    ({ endedMs, target }) => `${endedMs > 0} ${namesOf(target).namespace}`,
  );
  let bytes = 0;
  const fits = (each: Finding): boolean => {
    for (const part of [each, ...each.changes]) {
      const texts = Object.values(part).filter((value) => typeof value === 'string');
      bytes += overheadBytes + Buffer.byteLength(texts.join(''));
    }
    return bytes <= problemLimits.findingBytesMax;
  };
  return [...byNamespace.values()]
    .flatMap((own) => own.map((each, i) => ({ each, turn: each.endedMs > 0 ? all.length + i : i })))
    .sort((a, b) => a.turn - b.turn)
    .slice(0, countMax)
    .map(({ each }) => each)
    .filter(fits);
}
