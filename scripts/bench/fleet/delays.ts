import { quantile } from '../cluster/member-figures.ts';

/** The time from the start of a write until a consumer has it. */
export class Delays {
  /** By consumer and topic: when each marker was written. */
  readonly #awaited = new Map<string, Map<string, number>>();
  readonly #samples = new Map<string, number[]>();

  /** The consumer of each change that has not arrived yet. */
  get pending(): readonly string[] {
    return [...this.#awaited].flatMap(([key, markers]) => Array.from(markers, () => key.split(' ')[0] ?? ''));
  }

  /** @param marker A text that only the change brings, such as a new address. */
  expect(consumer: string, topic: string, marker: string): void {
    const key = `${consumer} ${topic}`;
    this.#awaited.set(key, (this.#awaited.get(key) ?? new Map<string, number>()).set(marker, performance.now()));
  }

  received(consumer: string, topic: string, has: (marker: string) => boolean): void {
    const awaited = this.#awaited.get(`${consumer} ${topic}`);
    for (const [marker, startMs] of awaited ?? []) {
      if (!has(marker)) continue;
      awaited?.delete(marker);
      const samples = this.#samples.get(consumer) ?? [];
      samples.push(performance.now() - startMs);
      this.#samples.set(consumer, samples);
    }
  }

  /** Consumer, samples, median, 95th percentile and maximum. */
  rows(): string[][] {
    const ms = (samples: readonly number[]): string[] =>
      [0.5, 0.95, 1].map((q) => `${quantile(samples, q).toFixed(0)} ms`);
    const sorted = [...this.#samples].sort(([a], [b]) => a.localeCompare(b));
    return sorted.map(([consumer, samples]) => [consumer, String(samples.length), ...ms(samples)]);
  }
}
