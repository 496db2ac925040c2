import type { Clock } from '../../../../src/base/clock.ts';
import { rollcall } from '../../../../src/gen/rollcall.js';
import type { Probe, ProbeTarget } from '../../../../src/registry/health/probe.ts';
import type { KeyText } from '../types.ts';

const { CHECK_FAILURE_REFUSED: refused, CHECK_FAILURE_TIMEOUT: timeout } = rollcall.v1.CheckFailure;
/** The response time of a check. */
const answerMs = 2;

/** The targets of health checks. Each is healthy unless a fault affects it. */
export class Targets {
  readonly #broken = new Set<(key: KeyText) => boolean>();
  readonly #blind = new Map<string, number>();

  /** Makes the matching instances unresponsive. Returns a function that heals them. */
  break(which: (key: KeyText) => boolean): () => void {
    this.#broken.add(which);
    return () => this.#broken.delete(which);
  }

  /** Makes all instances unreachable from this member. Returns a function that heals the fault. */
  blind(member: string): () => void {
    this.#blind.set(member, (this.#blind.get(member) ?? 0) + 1);
    return () => this.#blind.set(member, (this.#blind.get(member) ?? 1) - 1);
  }

  isBroken(key: KeyText): boolean {
    return [...this.#broken].some((isMeant) => isMeant(key));
  }

  /** The health probe of a process on this machine. */
  probeOf(member: string, clock: Clock, tell: (key: KeyText, failure: number) => void): Probe {
    return (target, signal) =>
      new Promise((resolve) => {
        const key = keyIn(target);
        // Only missing instances are checked by TCP. A third of them have really died.
        const reached = target.kind === 'tcp' && target.port % 3 === 0 ? refused : 0;
        const failure = this.isBroken(key) || (this.#blind.get(member) ?? 0) > 0 ? timeout : reached;
        const timer = clock.setTimer(failure === timeout ? target.timeoutMs : answerMs, () => {
          tell(key, failure);
          resolve({ failure });
        });
        signal?.addEventListener('abort', () => {
          timer.cancel();
          resolve({ unknown: 'it was aborted' });
        });
      });
  }
}

/** The check path that identifies an instance. */
export function pathOf(key: KeyText): string {
  return `/${key}`;
}

function keyIn({ path }: ProbeTarget): KeyText {
  return path.slice(1);
}
