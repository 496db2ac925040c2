import type { Clock, Timer } from '../../base/clock.ts';
import { retireLimits } from '../../domain/limits/retire-limits.ts';
import { ClientError } from '../client-error.ts';
import type { LostInstance, Session, SessionOptions } from '../session/session-types.ts';
import type { SessionInstance } from '../types.ts';
import type { ServerOptions } from './server-types.ts';
import { WorkerGroup } from './worker-group.ts';

export interface SharedRegistrationParts {
  readonly clock: Clock;
  /** Aborts when the client closes. */
  readonly closed: AbortSignal;
  readonly openSession: (options: SessionOptions) => Session;
  readonly warn: (message: string) => void;
}

interface SharedRegistrationOptions extends SharedRegistrationParts, Pick<ServerOptions, 'onLost' | 'ttlMs'> {
  readonly instance: SessionInstance;
  /** Equal for the workers that serve the instance. */
  readonly group: string;
  readonly drainTimeoutMs: number;
}

const pollMs = 500;
const retryMs = 5_000;
const startMsMax = 3_000;

/** One worker's part in keeping an instance registered: it either has the session, or waits to replace that worker. */
export class SharedRegistration {
  readonly #options: SharedRegistrationOptions;
  readonly #group: WorkerGroup;
  readonly #name: string;
  #session: Session | undefined;
  #registered: Promise<unknown> = Promise.resolve();
  #poll: Timer | undefined;
  #retired: Promise<void> | undefined;
  #hasLeft = false;
  #isLost = false;
  #failure: string | undefined;

  constructor(options: SharedRegistrationOptions) {
    this.#options = options;
    this.#name = `${options.instance.service}/${options.instance.id}`;
    this.#group = new WorkerGroup(options.group, options.clock, {
      holds: () => this.#session !== undefined && !this.#hasLeft,
      takeOver: () => this.#takeOver(),
      giveUp: () => {
        // A worker that is still starting is new, and may register.
        if (this.#poll !== undefined && this.#session === undefined) this.#leave();
      },
    });
  }

  async start(): Promise<void> {
    const { closed, warn } = this.#options;
    closed.addEventListener('abort', this.#leave);
    await this.#group
      .join()
      .catch(({ message }: Error) => warn(`other workers of ${this.#name} cannot find this one: ${message}`));
    try {
      const waits = await this.#group.hasHolder();
      if (closed.aborted || this.#hasLeft) throw ClientError.closed(closed.aborted ? 'the client' : 'the server');
      if (this.#session !== undefined) return;
      if (waits) return this.#wait();
      const registered = this.#register();
      if (await this.#within(startMsMax, registered)) return;
      warn(`${this.#name} is not registered yet, since no member has confirmed it; the client keeps trying`);
      registered.then(() => warn(`${this.#name} is registered now`), this.#failed);
    } catch (error) {
      this.#leave();
      this.#session?.abandon();
      throw error;
    }
  }

  retire(): Promise<void> {
    return (this.#retired ??= this.#retire());
  }

  async #retire(): Promise<void> {
    if (this.#hasLeft) return;
    this.#leave();
    const { clock, drainTimeoutMs, warn } = this.#options;
    const session = this.#session;
    // Gives callers time to move their connections to other workers.
    const lingered = new Promise<void>((resolve) => void clock.setTimer(retireLimits.lingerMs, resolve));
    try {
      if (session && !(await this.#within(drainTimeoutMs + retireLimits.lingerMs, this.#release(session)))) {
        warn(`no member has confirmed the removal of ${this.#name}; it will expire`);
      }
    } catch (error) {
      if (!this.#options.closed.aborted) warn(`${this.#name} will expire: ${(error as Error).message}`);
    }
    session?.abandon();
    await lingered;
  }

  async #release(session: Session): Promise<void> {
    const { drainTimeoutMs, instance } = this.#options;
    // A registration in flight could otherwise replace that of the next worker.
    await this.#within(retireLimits.lingerMs, this.#registered);
    if (this.#isLost || (await this.#group.handOver()) || session.state === 'ended') return;
    await session.retire(
      { namespace: instance.namespace, service: instance.service, id: instance.id },
      { drainTimeoutMs },
    );
    await session.close();
  }

  #wait(ms = pollMs): void {
    if (this.#hasLeft || this.#session !== undefined) return;
    const check = async (): Promise<void> => ((await this.#group.hasHolder()) ? this.#wait() : this.#takeOver());
    this.#poll?.cancel();
    this.#poll = this.#options.clock.setTimer(ms, () => void check(), { unref: true });
  }

  #takeOver(): void {
    if (!this.#hasLeft && this.#session === undefined) this.#register().catch(this.#failed);
  }

  async #register(): Promise<void> {
    const { instance, openSession, ttlMs } = this.#options;
    const session = (this.#session = openSession({
      ttlMs,
      onLost: (lost) => void this.#lost(lost),
      onEnded: (error) => error && this.#failed(error),
    }));
    const registered = session.register(instance);
    this.#registered = registered.catch(() => undefined);
    await registered;
  }

  async #lost(lost: LostInstance): Promise<void> {
    const { onLost, warn } = this.#options;
    this.#isLost = true;
    const isReplacedByWorker = lost.cause === 'superseded' && (await this.#group.mayHaveHolder());
    if (this.#hasLeft) return;
    this.#session?.abandon();
    if (isReplacedByWorker) {
      this.#session = undefined;
      this.#isLost = false;
      return this.#wait();
    }
    await this.#group.announceLoss();
    this.#leave();
    if (onLost) onLost(lost);
    else warn(`${this.#name} is no longer registered by this program (${lost.cause}); restart it to register again`);
  }

  /** Lets any worker try again: a token may be renewed, or a full cluster may get room. */
  readonly #failed = ({ message }: Error): void => {
    if (this.#hasLeft || this.#session === undefined) return;
    if (message !== this.#failure) this.#options.warn(`cannot register ${this.#name}: ${message}`);
    this.#failure = message;
    this.#session.abandon();
    this.#session = undefined;
    this.#wait(retryMs);
  };

  readonly #leave = (): void => {
    this.#hasLeft = true;
    this.#poll?.cancel();
    this.#group.leave();
    this.#options.closed.removeEventListener('abort', this.#leave);
  };

  /** Whether the promise resolves in time. */
  #within(ms: number, promise: Promise<unknown>): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const timer = this.#options.clock.setTimer(ms, () => resolve(false));
      promise.then(() => resolve(true), reject).finally(() => timer.cancel());
    });
  }
}
