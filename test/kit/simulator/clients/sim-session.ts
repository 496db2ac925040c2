import type { Session } from '../../../../src/client/session/session-types.ts';
import type { KeyText, Outcome } from '../types.ts';
import type { ClientProcess } from './client-process.ts';
import { instanceOf, keyOf } from './keys.ts';
import type { Ok } from './outcomes.ts';
import { okOutcome, isStreamFault } from './outcomes.ts';

/** The timeout of a session call. The library itself waits as long as the session lasts. */
const callTimeoutMs = 8_000;
const noRevision: Outcome = { kind: 'unknown', reason: 'NO_REVISION' };

/** A session whose calls are all recorded. */
export class SimSession {
  readonly restore: boolean;
  readonly ttlMs: number;
  /** Keys with a call in flight, at most one per key. */
  readonly busy = new Set<KeyText>();
  /** All keys ever registered through it, newest last. */
  readonly started = new Set<KeyText>();
  /** All keys that it tried to register. An abandoned call may have succeeded. */
  readonly #tried = new Set<KeyText>();
  /** Keys whose last call was abandoned and may still be applied, so their incarnation is unknown. */
  readonly #unsure = new Set<KeyText>();
  readonly #process: ClientProcess;
  readonly #session: Session;
  /** The last recorded time until which the session is guaranteed to live. */
  #toldToMs = Number.NEGATIVE_INFINITY;
  #isClosing = false;
  #ended = false;

  constructor(process: ClientProcess, ttlMs: number, restore: boolean) {
    this.#process = process;
    this.ttlMs = ttlMs;
    this.restore = restore;
    const operation = process.begin({ kind: 'open-session', ttlMs });
    let isTold = false;
    this.#session = process.client.openSession({
      ttlMs,
      restore,
      onState: (state) => {
        if (isTold || state !== 'live') return;
        isTold = true;
        const leaseId = this.#session.sessionId;
        void this.#revision().then((read) => {
          process.finish(operation, read === undefined ? noRevision : { ...read, leaseId });
        });
      },
      onTrouble: (error) => {
        if (!process.isOver && isStreamFault(error))
          process.world.onFault(`${process.name}, session: ${String(error)}`);
      },
      onEnded: (error) => {
        this.#ended = true;
        const at = process.sessions.indexOf(this);
        if (at !== -1) process.sessions.splice(at, 1);
        if (isTold) return;
        isTold = true;
        process.finish(operation, { kind: 'unknown', reason: error?.reason ?? 'CLOSED' });
      },
    });
    process.sessions.push(this);
  }

  /** Calls may be made. */
  get isUsable(): boolean {
    return !this.#ended && !this.#isClosing;
  }

  holds(key: KeyText): boolean {
    return this.#session.incarnationOf(keyOf(key)) !== undefined;
  }

  /** Records a newly acknowledged renewal. */
  tellLife(): void {
    const { sessionId, remainingMs } = this.#session;
    if (sessionId === 0 || remainingMs === undefined) return;
    const toMs = this.#process.clock.monotonicMs() + remainingMs;
    // Ignore clock rounding.
    if (toMs < this.#toldToMs + 1) return;
    this.#toldToMs = toMs;
    this.#process.kept(sessionId, this.ttlMs, remainingMs);
  }

  /** Records its instances, unless it is closing. */
  tellHoldings(): void {
    if (!this.isUsable) return;
    const { state, sessionId } = this.#session;
    const instances = [...this.#tried].flatMap((key) => {
      const incarnation = this.#session.incarnationOf(keyOf(key));
      return incarnation === undefined ? [] : [{ key, incarnation }];
    });
    this.#process.world.recorder.holds(this.#process.name, { sessionId, state, instances });
  }

  async register(key: KeyText, value: number): Promise<void> {
    this.#tried.add(key);
    const { ttlMs, restore } = this;
    const leaseId = this.#session.sessionId;
    const condition = { ifAbsent: false, ifIncarnation: 0 };
    await this.#exclusively(key, () =>
      this.#process.call(
        { kind: 'register', key, value, lifetime: 'session', leaseId, ttlMs, restore, ...condition },
        async () => {
          const { header, incarnation, replaced } = await this.#session.register(instanceOf(key, value), {
            timeoutMs: callTimeoutMs,
          });
          this.#process.world.keys.heard(key, incarnation);
          this.started.delete(key);
          this.started.add(key);
          return { ...okOutcome(header), incarnation, replaced };
        },
      ),
    );
  }

  async update(key: KeyText, value: number): Promise<void> {
    const incarnation = this.#knownIncarnation(key);
    await this.#exclusively(key, () =>
      this.#process.call({ kind: 'update', key, value, incarnation }, async () => {
        const updated = await this.#session.update(instanceOf(key, value), { timeoutMs: callTimeoutMs });
        return { ...okOutcome(updated.header), incarnation: updated.incarnation, changed: updated.changed };
      }),
    );
  }

  async deregister(key: KeyText): Promise<void> {
    // An automatic restore may change the incarnation before the removal.
    const incarnation = this.restore ? 0 : this.#knownIncarnation(key);
    await this.#exclusively(key, () =>
      this.#process.call({ kind: 'deregister', key, incarnation }, async () => {
        const { header, existed } = await this.#session.deregister(keyOf(key), { timeoutMs: callTimeoutMs });
        return { ...okOutcome(header), existed };
      }),
    );
  }

  async close(): Promise<void> {
    if (!this.isUsable) return;
    this.#isClosing = true;
    const { sessionId } = this.#session;
    if (sessionId === 0) {
      this.#session.abandon();
      return;
    }
    await this.#process.call({ kind: 'close-session', sessionId }, async () => {
      await this.#session.close();
      // Closing returns no revision, so read a later one.
      const read = await this.#revision();
      return read === undefined ? noRevision : { ...read, existed: true };
    });
  }

  abandon(): void {
    this.#session.abandon();
  }

  async #exclusively(key: KeyText, run: () => Promise<Outcome | undefined>): Promise<void> {
    if (!this.isUsable || this.busy.has(key)) return;
    this.busy.add(key);
    const outcome = await run();
    this.busy.delete(key);
    // Session writes are applied in order, so a response settles all earlier ones.
    if (outcome?.kind === 'unknown') this.#unsure.add(key);
    else if (outcome?.kind === 'ok') this.#unsure.delete(key);
  }

  /** 0: whichever is there. */
  #knownIncarnation(key: KeyText): number {
    return this.#unsure.has(key) ? 0 : (this.#session.incarnationOf(keyOf(key)) ?? 0);
  }

  /** A revision that a quorum knows of now. */
  async #revision(): Promise<Ok | undefined> {
    try {
      const { header } = await this.#process.client.listServices({ prefix: 'none' });
      return okOutcome(header);
    } catch {
      // No quorum in time: the write stands, but its revision is unknown.
      return undefined;
    }
  }
}
