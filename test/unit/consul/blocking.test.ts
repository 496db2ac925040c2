import { describe, expect, it } from 'vitest';
import { indexOf, untilChanged, type Hold, type Subject } from '../../../src/frontends/consul/blocking.ts';
import type { Registry } from '../../../src/core/state-machine/interfaces.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

/** A service that changes when the test says so. */
class Changing implements Subject {
  readonly clock = new ManualClock();
  position = 100;
  last = 50;
  restored: number | undefined;
  #waiting: (() => void)[] = [];

  readonly authorize = (): void => undefined;

  revision(): number {
    return this.last;
  }

  changed(_since: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push(resolve);
      signal.addEventListener('abort', () => reject(signal.reason as Error));
    });
  }

  change(revision: number): void {
    this.position = revision;
    this.last = revision;
    for (const wake of this.#waiting.splice(0)) wake();
  }

  get state(): Registry {
    const restored = this.restored === undefined ? undefined : { revision: this.restored, replicatedTimeMs: 0 };
    return { position: { revision: this.position }, restored } as Registry;
  }

  index(revision: number): number {
    return indexOf(revision, this.state);
  }

  ask(index: number, signal = new AbortController().signal): Promise<number> {
    const hold: Hold = (wait) =>
      Promise.race([wait(signal), new Promise<void>((resolve) => this.clock.setTimer(1_000, resolve))]);
    return untilChanged(this, index, () => this.state, hold);
  }
}

describe('a blocking query', () => {
  it('responds at once to a missing, foreign or outdated index', async () => {
    const service = new Changing();
    const present = service.index(50);
    // Indexes from a replaced Consul, from a later cluster, and from before the last change.
    for (const index of [0, 7_000, service.index(101), service.index(49)]) {
      expect(await service.ask(index)).toBe(present);
    }
  });

  it('waits in an empty cluster too', async () => {
    const service = new Changing();
    [service.position, service.last] = [0, 0];
    const index = await service.ask(0);
    const asked = service.ask(index);
    service.clock.advance(999);
    service.change(1);
    expect([await asked, service.clock.monotonicMs()]).toEqual([service.index(1), 999]);
  });

  it('returns the new index after a change, and the same index at its timeout', async () => {
    const service = new Changing();
    const first = service.ask(service.index(60));
    service.change(101);
    expect(await first).toBe(service.index(101));
    const second = service.ask(service.index(101));
    service.clock.advance(1_000);
    expect(await second).toBe(service.index(101));
  });

  it('never gets a lower index after a restore', async () => {
    const service = new Changing();
    const before = service.index(100);
    [service.position, service.restored] = [5_000, 4_000];
    expect(await service.ask(before)).toBe(service.index(4_000));
    expect(service.index(50)).toBeGreaterThan(before);
  });

  it('ends when its client disconnects', async () => {
    const service = new Changing();
    const gone = new AbortController();
    const asked = service.ask(service.index(60), gone.signal);
    gone.abort(new Error('gone'));
    await expect(asked).rejects.toThrow('gone');
  });
});
