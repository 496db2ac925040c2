import type { ReadableSpan, SpanExporter, SpanProcessor } from '@opentelemetry/sdk-trace';
import type { Clock, Timer } from '../../base/clock.ts';

export const spanLimits = {
  /** Spans that wait for the collector. */
  queuedMax: 4_096,
  /** Encoding a full batch blocks the event loop for a few milliseconds. */
  batchMax: 256,
  gatherMs: 500,
  /** Timeout for one export, including the exporter's retries. */
  exportMsMax: 5_000,
  /** How long recording pauses after a failed export. */
  pauseMs: 10_000,
} as const;

export interface SpanQueueOptions {
  readonly exporter: SpanExporter;
  readonly clock: Clock;
  readonly onDropped: (cause: 'queue' | 'collector', spans: number) => void;
  readonly onFailed: (error: unknown) => void;
}

/** Exports spans one batch at a time. The SDK's own queue reports neither drops nor an unreachable collector. */
export class SpanQueue implements SpanProcessor {
  readonly #options: SpanQueueOptions;
  #queued: ReadableSpan[] = [];
  #timer: Timer | undefined;
  #sending: Promise<void> | undefined;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(options: SpanQueueOptions) {
    this.#options = options;
  }

  /** True for a while after a failed export. */
  get isPaused(): boolean {
    return this.#options.clock.monotonicMs() < this.#pausedUntilMs;
  }

  onStart(): void {}

  onEnd(span: ReadableSpan): void {
    const { clock, onDropped } = this.#options;
    if (this.isPaused) return onDropped('collector', 1);
    if (this.#queued.length >= spanLimits.queuedMax) return onDropped('queue', 1);
    if (this.#queued.push(span) === spanLimits.batchMax) clock.nextTurn(() => void this.forceFlush());
    this.#timer ??= clock.setTimer(spanLimits.gatherMs, () => void this.forceFlush(), { unref: true });
  }

  /** Never rejects. */
  forceFlush(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = undefined;
    if (this.#queued.length > 0) this.#sending ??= this.#send();
    return this.#sending ?? Promise.resolve();
  }

  async shutdown(): Promise<void> {
    await this.forceFlush();
    await this.#options.exporter.shutdown();
  }

  async #send(): Promise<void> {
    const { clock, exporter, onDropped, onFailed } = this.#options;
    while (this.#queued.length > 0) {
      const batch = this.#queued.splice(0, spanLimits.batchMax);
      const { code, error } = await new Promise<{ code: number; error?: unknown }>((resolve) =>
        exporter.export(batch, resolve),
      );
      if (code === 0) continue;
      onDropped('collector', batch.length + this.#queued.length);
      this.#queued = [];
      this.#pausedUntilMs = clock.monotonicMs() + spanLimits.pauseMs;
      onFailed(error);
    }
    this.#sending = undefined;
  }
}
