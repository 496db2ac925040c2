import { noLatency } from '../../domain/latency.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import type { UsualFigures } from '../../gen/peer-queries.ts';
import { addFigures, type Figures, fromPeer, noFigures, scaled, toPeer } from '../call-stats/figures.ts';
import { problemLimits } from './finding.ts';

const windowMs = 60_000;
const forgottenMs = 24 * 3_600_000;

interface Usual {
  readonly figures: Figures;
  readonly atMs: number;
  /** When its calls were last as usual. */
  readonly normalMs: number;
}

/** The calls of each service in the last hours, without the times in which they were unusual. */
export class UsualCalls {
  /** The one that was shared longest ago comes first. */
  readonly #known = new Map<string, Usual>();

  of(target: string): Figures {
    return this.#known.get(target)?.figures ?? noFigures;
  }

  /** @param now The calls of the last minute. */
  learn(target: string, now: Figures, isUnusual: boolean, nowMs: number): void {
    const { atMs = nowMs, figures = noFigures, normalMs = nowMs } = this.#known.get(target) ?? {};
    const isFrozen = isUnusual && nowMs - normalMs < thresholds.usualMs;
    const ms = isFrozen ? 0 : Math.min(windowMs, Math.max(0, nowMs - atMs));
    // Rejections are quick, so a repaired service would seem slow.
    const learnt = 2 * now.clientErrors > now.calls ? { ...now, latency: noLatency } : now;
    this.#set(target, {
      figures: addFigures(scaled(figures, 1 - ms / thresholds.usualMs), scaled(learnt, ms / windowMs)),
      atMs: nowMs,
      normalMs: isUnusual ? normalMs : nowMs,
    });
  }

  /** The next ones for the other members. A new leader would take an incident for the usual state. */
  share(nowMs: number): UsualFigures[] {
    const shared: UsualFigures[] = [];
    for (const [target, usual] of [...this.#known].slice(0, problemLimits.usualsMax)) {
      this.#known.delete(target);
      if (nowMs - usual.atMs > forgottenMs) continue;
      this.#known.set(target, usual);
      shared.push({ target, figures: toPeer(usual.figures) });
    }
    return shared;
  }

  adopt(shared: readonly UsualFigures[], nowMs: number): void {
    for (const { figures, target } of shared) {
      this.#known.delete(target);
      this.#set(target, { figures: fromPeer(figures), atMs: nowMs, normalMs: nowMs });
    }
  }

  #set(target: string, usual: Usual): void {
    const [first = ''] = this.#known.keys();
    if (this.#known.set(target, usual).size > problemLimits.collectedMax) this.#known.delete(first);
  }
}
