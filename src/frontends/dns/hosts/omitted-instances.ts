import type { Clock } from '../../../base/clock.ts';
import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import { serviceTarget } from '../../../registry/auth/permissions.ts';

export type OnOmitted = (service: ServiceName, id: string, reason: string) => void;

const servicesMax = 100;
const keptMs = 60_000;

/** Remembers, for `rollcall status`, one callable instance of each service that DNS or xDS recently had to omit. */
export class OmittedInstances {
  readonly #clock: Clock;
  /** By `namespace/service`, the oldest first. */
  readonly #latest = new Map<string, { readonly text: string; readonly atMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  readonly note: OnOmitted = (service, id, reason) => {
    const target = serviceTarget(service);
    this.#latest.delete(target);
    this.#latest.set(target, { text: `${id} of ${target}: ${reason}`, atMs: this.#clock.monotonicMs() });
    const [oldest = target] = this.#latest.keys();
    if (this.#latest.size > servicesMax) this.#latest.delete(oldest);
  };

  /** @param isVisible Takes `namespace/service`. */
  recent(isVisible: (target: string) => boolean): string[] {
    return this.byService().flatMap(([target, text]) => (isVisible(target) ? text : []));
  }

  byService(): (readonly [target: string, text: string])[] {
    const sinceMs = this.#clock.monotonicMs() - keptMs;
    return [...this.#latest].flatMap(([target, { atMs, text }]) => (atMs > sinceMs ? [[target, text] as const] : []));
  }
}
