import type { ServiceError } from '@grpc/grpc-js';
import { status } from '@grpc/grpc-js';
import type { Clock } from '../../base/clock.ts';
import { rollcall } from '../../gen/rollcall.js';
import { checkArguments } from '../arguments.ts';
import { decoded } from '../calls/answers.ts';
import type { UnaryCallsOptions } from '../calls/unary-calls.ts';
import { ClientError, tellsMore } from '../client-error.ts';
import { pause, reopenPauseMs } from '../connection/backoff.ts';
import type { PooledMember } from '../connection/member-pool.ts';
import { asBuffer, methods } from '../connection/methods.ts';
import { UselessAddresses } from '../connection/useless-addresses.ts';
import { clientLimits } from '../limits.ts';
import { linkSignals } from '../linked-signal.ts';
import type { CallOptions } from '../types.ts';
import type { BackupOptions, BackupPart } from './cluster-types.ts';

const { BackupRequest, BackupResponse } = rollcall.v1;

export type BackupsOptions = Omit<UnaryCallsOptions, 'attemptTimeoutMs'>;

/**
 * The backups that one client reads.
 * @internal
 */
export class Backups {
  readonly #options: BackupsOptions;
  readonly #closed = new AbortController();

  constructor(options: BackupsOptions) {
    this.#options = options;
  }

  close(): void {
    this.#closed.abort();
  }

  async *read(options: BackupOptions): AsyncGenerator<BackupPart, void, undefined> {
    checkArguments.backup('', options);
    const ended = linkSignals(this.#closed.signal, options.signal);
    try {
      yield* this.#tryMembers(options, ended.signal);
    } finally {
      ended.unlink();
    }
  }

  /** Tries each member until one starts sending. No retry after that, since the caller already has partial data. */
  async *#tryMembers(options: BackupOptions, ended: AbortSignal): AsyncGenerator<BackupPart, void, undefined> {
    const { callTimeoutMs, clock, failFast, onRetry, pool, random } = this.#options;
    const startMs = clock.monotonicMs();
    const useless = new UselessAddresses(pool.size, failFast);
    let bestError: ClientError | undefined;
    for (let failures = 1; ; failures++) {
      const member = pool.current;
      let hasBegun = false;
      try {
        for await (const part of partsOf(member, options.consistency === 'stale', clock, ended)) {
          hasBegun = true;
          yield part;
        }
        return;
      } catch (error) {
        this.#throwIfAborted(options);
        if (hasBegun || !(error instanceof ClientError) || !(error.retryable || error.isForeign)) throw error;
        useless.add(error, member.address);
        if (useless.areAll) throw useless.explain(error);
        if (tellsMore(error, bestError)) bestError = error;
        pool.moveOn(member);
        const elapsedMs = clock.monotonicMs() - startMs;
        // Each member makes its own backups, so if this one is busy, another may be free.
        const isBusy = error.reason === 'OVERLOADED' && failures < pool.size;
        const pauseMs = isBusy ? 0 : reopenPauseMs(failures, pool.size, error, random);
        if (elapsedMs + pauseMs >= callTimeoutMs) throw bestError ?? error;
        onRetry?.(bestError ?? error, elapsedMs);
        await pause(clock, pauseMs, ended);
        this.#throwIfAborted(options);
      }
    }
  }

  #throwIfAborted({ signal }: CallOptions): void {
    if (this.#closed.signal.aborted) throw ClientError.closed('the client');
    if (signal?.aborted === true) throw ClientError.cancelled(signal);
  }
}

/** Reads one backup stream. The member produces the next part only after the previous one is consumed. */
async function* partsOf(
  member: PooledMember,
  stale: boolean,
  clock: Clock,
  ended: AbortSignal,
): AsyncGenerator<BackupPart, void, undefined> {
  const { address } = member;
  const waiting: Buffer[] = [];
  let outcome: 'complete' | ClientError | undefined;
  let wake = (): void => undefined;
  const end = (how: 'complete' | ClientError): void => {
    outcome ??= how;
    wake();
  };
  const cancel = (): void => end(new ClientError('CANCELLED', 'CANCELLED', 'the backup was cancelled', { address }));
  if (ended.aborted) cancel();
  const stream = member.stream(methods.backup);
  ended.addEventListener('abort', cancel);
  stream.on('data', (bytes) => {
    waiting.push(bytes);
    stream.pause();
    wake();
  });
  stream.on('error', (error: ServiceError) => end(ClientError.ofCall(error, address)));
  // An OK status may arrive before the last parts, and the end of the data before an error status.
  let isRead = false;
  let isGood = false;
  stream.on('end', () => {
    isRead = true;
    if (isGood) end('complete');
  });
  stream.on('status', ({ code }) => {
    isGood = code === status.OK;
    if (isGood && isRead) end('complete');
  });
  stream.write(asBuffer(BackupRequest.encode({ stale }).finish()));
  stream.end();
  try {
    for (;;) {
      for (let bytes = waiting.shift(); bytes !== undefined; bytes = waiting.shift()) {
        yield decoded(bytes, fromPart, address);
        if (waiting.length === 0) stream.resume();
      }
      if (outcome instanceof ClientError) throw outcome;
      if (outcome === 'complete') return;
      await new Promise<void>((resolve) => {
        const silence = clock.setTimer(clientLimits.backupSilenceMs, () => {
          const message = `${address} sent nothing for ${clientLimits.backupSilenceMs} ms`;
          end(new ClientError('DEADLINE_EXCEEDED', 'TIMEOUT', message, { address }));
        });
        wake = () => {
          silence.cancel();
          resolve();
        };
      });
    }
  } finally {
    ended.removeEventListener('abort', cancel);
    // Discard the rest of the stream.
    stream.cancel();
  }
}

function fromPart(bytes: Uint8Array): BackupPart {
  const { data, expectedBytes } = BackupResponse.decode(bytes);
  return { data, expectedBytes };
}
