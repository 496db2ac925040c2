import { setMaxListeners } from 'node:events';
import { checkArguments } from '../arguments.ts';
import { ClientError } from '../client-error.ts';
import { checkWithin } from '../input-checks.ts';
import { clientLimits } from '../limits.ts';
import { OpenSlots } from './open-slots.ts';
import { RegistrySession, type RegistrySessionOptions } from './registry-session.ts';
import type { Session, SessionOptions } from './session-types.ts';
import { withWarnings } from './session-warnings.ts';

/** @internal */
export interface SessionsOptions
  extends Pick<
    RegistrySessionOptions,
    'clock' | 'defaults' | 'deregister' | 'failFast' | 'listWatchers' | 'onRegistered' | 'random' | 'routes' | 'spread'
  > {
  readonly callTimeoutMs: number;
  /** Sessions start on, and return to, this many of the first routes. 0: any. */
  readonly preferred: number;
}

/**
 * The open sessions of one client.
 * @internal
 */
export class Sessions {
  readonly #options: SessionsOptions;
  readonly #open = new Set<RegistrySession>();
  readonly #openSlots = new OpenSlots(clientLimits.sessionOpeningsMax);
  readonly #homeSlots = new OpenSlots(clientLimits.sessionHomecomingsMax);
  #lastWarning = '';

  constructor(options: SessionsOptions) {
    this.#options = options;
  }

  /** As RollcallClient.openSession. */
  open(options: SessionOptions): Session {
    checkArguments.openSession('', options);
    const { callTimeoutMs, preferred, random, routes, spread } = this.#options;
    const { ttlMs = clientLimits.sessionTtlMs, signal } = options;
    const { sessionsMax: max, sessionTtlMsMin, sessionTtlMsMax } = clientLimits;
    checkWithin('ttlMs', ttlMs, sessionTtlMsMin, sessionTtlMsMax);
    if (this.#open.size >= max) {
      throw new ClientError('RESOURCE_EXHAUSTED', 'TOO_MANY', `${max} sessions are open, at most ${max} are allowed`);
    }
    const session = new RegistrySession({
      ...this.#options,
      session: withWarnings(options, this.#warn),
      openSlots: this.#openSlots,
      homeSlots: this.#homeSlots,
      start: spread ? random.below('first-member', preferred || routes.length) : 0,
      closeTimeoutMs: callTimeoutMs,
      onGone: (gone) => {
        this.#open.delete(gone);
        signal?.removeEventListener('abort', close);
      },
    });
    // Instances that are not deregistered in time expire anyway.
    const close = (): void => void session.close().catch(() => undefined);
    this.#open.add(session);
    if (signal !== undefined) setMaxListeners(0, signal);
    signal?.addEventListener('abort', close);
    if (signal?.aborted === true) close();
    return session;
  }

  /** An outage affects all sessions, and needs only one warning. */
  readonly #warn = (message: string): void => {
    if (message !== this.#lastWarning) this.#options.defaults?.warn(message);
    this.#lastWarning = message;
  };

  /** Closes the streams of all sessions, which then expire. */
  abandon(): void {
    for (const session of this.#open) session.abandon();
  }
}
