import type { IncomingMessage } from 'node:http';
import type { Caller } from '../../registry/api/types.ts';
import type { Access } from '../../registry/auth/access.ts';
import { StreamUses } from '../../registry/auth/identity.ts';
import type { Clock } from '../../base/clock.ts';
import { internalError, RollcallError } from '../../domain/errors.ts';
import { quotaKeyOf, type SharedQuota, type Quotas } from '../../domain/limits/shared-quota.ts';
import { problemOf } from './problems.ts';
import type { Page } from '../../daemon/http/routes.ts';

/** Produces the events of one stream. */
export interface EventSource {
  /** The next events as text, '' if there is nothing new yet, or undefined after the last one. */
  take(): string | undefined | Promise<string | undefined>;
  close(): void;
}

export interface EventStreamsOptions {
  readonly access: Pick<Access, 'endOf'>;
  readonly clock: Clock;
  readonly callerOf: (request: IncomingMessage) => Promise<Caller>;
  /** Throws RollcallError unless this member serves. */
  readonly assertServing: () => void;
  /** Called when a stream fails with an internal error. */
  readonly onError: (error: unknown) => void;
  readonly quotas: Quotas;
}

export const eventStreamLimits = {
  /** Limit per member. Each stream holds a connection. */
  streamsMax: 128,
};

const eventType = 'text/event-stream';
/** How often the caller's permissions and the member's state are rechecked. */
const reviewMs = 1_000;
/** Keep-alive interval: an idle connection would be closed. */
const silentMsMax = 10_000;

/**
 * Server-sent events. If the caller loses permission or the member stops, the stream closes with an `end` event that
 * describes the error.
 */
export class EventStreams {
  readonly #options: EventStreamsOptions;
  readonly #quota: SharedQuota;

  constructor(options: EventStreamsOptions) {
    this.#options = options;
    this.#quota = options.quotas.create('event_streams', eventStreamLimits.streamsMax);
  }

  /** @param open Creates the source, which calls `wake` when it has new events. */
  async page(request: IncomingMessage, open: (caller: Caller, wake: () => void) => EventSource): Promise<Page> {
    const { assertServing, callerOf } = this.#options;
    assertServing();
    const caller = { ...(await callerOf(request)), uses: new StreamUses() };
    const evicted = new AbortController();
    const holding = this.#quota.acquire(quotaKeyOf(caller), () => evicted.abort(tooManyStreams()));
    if (holding === undefined) throw tooManyStreams();
    return { ...eventPage(this.#events(request, caller, open, evicted.signal)), onClosed: () => holding.release() };
  }

  async *#events(
    { socket }: IncomingMessage,
    caller: Caller,
    open: (caller: Caller, wake: () => void) => EventSource,
    evicted: AbortSignal,
  ): AsyncGenerator<string, void, undefined> {
    const { access, assertServing, clock, onError } = this.#options;
    const alarm = new Alarm(clock);
    const source = open(caller, () => alarm.ring());
    try {
      for (let reportedMs = clock.monotonicMs(); !socket.destroyed;) {
        evicted.throwIfAborted();
        assertServing();
        const lost = access.endOf(caller);
        if (lost !== undefined) throw lost;
        let text = await source.take();
        if (text === undefined) return;
        if (text === '' && clock.monotonicMs() - reportedMs >= silentMsMax) text = ':\n\n';
        if (text === '') await alarm.wait(reviewMs);
        else {
          yield text;
          reportedMs = clock.monotonicMs();
        }
      }
    } catch (error) {
      if (!(error instanceof RollcallError)) onError(error);
      yield endText(error instanceof RollcallError ? error : internalError());
    } finally {
      source.close();
    }
  }
}

/**
 * Reports a transient error as a stream that ends immediately, because `EventSource` reconnects only after status 200.
 * Returns undefined for other callers and errors.
 */
export function rejectedStream(request: IncomingMessage, error: RollcallError): Page | undefined {
  const { code, retryAfterMs } = error;
  const isPassing = code === 'UNAVAILABLE' || retryAfterMs !== undefined;
  if (!isPassing || request.headers.accept !== eventType) return undefined;
  return eventPage(`retry: ${retryAfterMs ?? reviewMs}\n${endText(error)}`);
}

function tooManyStreams(): RollcallError {
  const problem = `this member has ${eventStreamLimits.streamsMax} event streams, the maximum`;
  return new RollcallError('OVERLOADED', `${problem}; close some, or use another member`, {
    retryAfterMs: silentMsMax,
  });
}

function eventPage(body: Page['body']): Page {
  // Proxies such as nginx would otherwise buffer the events.
  return { status: 200, contentType: `${eventType}; charset=utf-8`, body, headers: { 'X-Accel-Buffering': 'no' } };
}

function endText(error: RollcallError): string {
  return eventText(JSON.stringify(problemOf(error)), { event: 'end' });
}

/** @param json On one line. */
export function eventText(json: string, { event, id }: { readonly event?: string; readonly id?: string } = {}): string {
  const lines = [...(event === undefined ? [] : [`event: ${event}`]), ...(id === undefined ? [] : [`id: ${id}`])];
  return [...lines, `data: ${json}\n\n`].join('\n');
}

/** Lets one waiter sleep until it is woken or times out. */
class Alarm {
  readonly #clock: Clock;
  #hasRung = false;
  #wake: () => void = () => undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  ring(): void {
    this.#hasRung = true;
    this.#wake();
  }

  async wait(ms: number): Promise<void> {
    if (!this.#hasRung) {
      await new Promise<void>((resolve) => {
        const timer = this.#clock.setTimer(ms, resolve, { unref: true });
        this.#wake = () => {
          timer.cancel();
          resolve();
        };
      });
    }
    this.#hasRung = false;
  }
}
