import type { Clock, Timer } from '../../../src/base/clock.ts';
import type { ClientOptions } from '../../../src/client/client-options.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import type { ClientError } from '../../../src/client/client-error.ts';
import type {
  LostInstance,
  Restored,
  Session,
  SessionOptions,
  SessionState,
} from '../../../src/client/session/session-types.ts';
import type { InstanceInput } from '../../../src/client/types.ts';
import type { FakeMember } from '../../kit/doubles/fake-member.ts';
import { failureOf } from '../../kit/support/client/failure.ts';
import { VirtualNetwork } from '../../kit/support/client/virtual-network.ts';
import type { Script } from './session-book.ts';
import { SessionBook } from './session-book.ts';

/** The client's clock. It counts pending timers, and can jump as in a process that was suspended. */
class JumpClock implements Clock {
  readonly #clock: Clock;
  readonly #timers = new Set<Timer>();
  #jumpedMs = 0;
  #heldTurns: (() => void)[] | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  wallMs(): number {
    return this.#clock.wallMs() + this.#jumpedMs;
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs() + this.#jumpedMs;
  }

  setTimer(ms: number, callback: () => void): Timer {
    const timer = this.#clock.setTimer(ms, () => {
      this.#timers.delete(timer);
      callback();
    });
    this.#timers.add(timer);
    return {
      cancel: () => {
        this.#timers.delete(timer);
        timer.cancel();
      },
    };
  }

  nextTurn(callback: () => void): Timer {
    if (this.#heldTurns !== undefined) {
      const turns = this.#heldTurns;
      turns.push(callback);
      return { cancel: () => void turns.splice(turns.indexOf(callback), 1) };
    }
    return this.#clock.nextTurn(callback);
  }

  /** Time passes and no timer fires. */
  jump(ms: number): void {
    this.#jumpedMs += ms;
  }

  /** Holds nextTurn callbacks, as if this turn's sockets had not been read yet. */
  holdTurns(): void {
    this.#heldTurns = [];
  }

  /** Runs the held nextTurn callbacks. */
  releaseTurns(): void {
    const turns = this.#heldTurns ?? [];
    this.#heldTurns = undefined;
    for (const turn of turns.splice(0)) turn();
  }

  get heldTurns(): number {
    return this.#heldTurns?.length ?? 0;
  }

  get timers(): number {
    return this.#timers.size;
  }
}

/** The events that a session reported. */
export interface Told {
  readonly states: SessionState[];
  readonly lost: LostInstance[];
  readonly restored: Restored[];
  readonly trouble: ClientError[];
  readonly ended: (ClientError | undefined)[];
}

/** Scripted members that share one book, and their clients, on virtual time. */
export class SessionHarness {
  readonly book = new SessionBook();
  readonly net = new VirtualNetwork();
  readonly clock = new JumpClock(this.net.clock);

  member(script?: Script, address?: string): FakeMember {
    return this.net.member({ session: this.book.serve(script) }, address);
  }

  client(servers: readonly string[], options: Partial<ClientOptions> = {}): RollcallClient {
    return this.net.client(servers, { clock: this.clock, ...options });
  }

  /** Opens a session that tries these members in order. */
  session(
    members: readonly FakeMember[],
    options: SessionOptions = {},
    clientOptions: Partial<ClientOptions> = {},
  ): Session & { readonly told: Told } {
    return this.open(
      this.client(
        members.map(({ address }) => address),
        clientOptions,
      ),
      options,
    );
  }

  open(client: RollcallClient, options: SessionOptions = {}): Session & { readonly told: Told } {
    const told: Told = { states: [], lost: [], restored: [], trouble: [], ended: [] };
    const session = client.openSession({
      ttlMs: 3_000,
      onState: (state) => told.states.push(state),
      onLost: (lost) => told.lost.push(lost),
      onRestored: (restored) => told.restored.push(restored),
      onTrouble: (error) => told.trouble.push(error),
      onEnded: (error) => told.ended.push(error),
      ...options,
    });
    return Object.assign(session, { told });
  }

  until(holds: () => boolean, what: string): Promise<void> {
    return this.net.until(holds, what);
  }

  /** Awaits the promise, with a limit in virtual time. */
  async settled<T>(promise: Promise<T>, what: string): Promise<T> {
    let isSettled = false;
    const mark = (): void => {
      isSettled = true;
    };
    promise.then(mark, mark);
    await this.until(() => isSettled, what);
    return promise;
  }

  failureOf(promise: Promise<unknown>): Promise<ClientError> {
    return failureOf(this.settled(promise, 'a failure'));
  }

  stop(): void {
    this.net.stop();
  }
}

export function web(id: string, changes: Partial<InstanceInput> = {}): InstanceInput {
  const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port: 80 }];
  return { service: 'web', id, endpoints, ...changes };
}
