/**
 * What the consensus side can be late with. `tick`: the time from when a tick was due until it ran. `heartbeat-sent`:
 * the delay of a leader's heartbeats when it passes them to the transport. `heartbeat-heard`: the delay at a follower,
 * including the network and the delays of both members.
 */
export type LateKind = 'tick' | 'heartbeat-sent' | 'heartbeat-heard';

/**
 * Measures how late heartbeats are: by how much the longest silence of an interval exceeds the interval. Read rounds
 * send additional heartbeats. They shorten the silence, but do not add samples.
 */
export class SilenceWatch {
  readonly #intervalMs: number;
  #lastMs: number | undefined;
  #intervalFromMs = 0;
  #silenceMs = 0;

  constructor(intervalMs: number) {
    this.#intervalMs = intervalMs;
  }

  /** Records a heartbeat. If it ends an interval, returns the lateness in ms, at least 0; otherwise undefined. */
  heard(nowMs: number): number | undefined {
    if (this.#lastMs === undefined) {
      this.#intervalFromMs = nowMs;
      this.#lastMs = nowMs;
      return undefined;
    }
    this.#silenceMs = Math.max(this.#silenceMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
    if (nowMs - this.#intervalFromMs < this.#intervalMs) return undefined;
    const lateMs = Math.max(0, this.#silenceMs - this.#intervalMs);
    this.#intervalFromMs = nowMs;
    this.#silenceMs = 0;
    return lateMs;
  }

  /** The leader has changed, so earlier heartbeats do not count. */
  reset(): void {
    this.#lastMs = undefined;
    this.#silenceMs = 0;
  }
}
