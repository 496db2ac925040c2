import type { Access } from '../auth/access.ts';
import { checkCredential } from '../auth/current-credential.ts';
import type { Clock } from '../../base/clock.ts';
import { RollcallError } from '../../domain/errors.ts';
import type { Random } from '../../base/random.ts';
import type { Replica } from '../../core/replica/types.ts';
import type { CommandResult, CommandRejection } from '../../core/state-machine/types.ts';
import type { AddressRules } from './registry/address-guard.ts';
import type { Admission } from './admission.ts';
import { type CallerCommand, writeAllowed } from './allowed-commands.ts';

export interface RetriedWritesOptions {
  readonly access: Access;
  readonly addresses?: AddressRules | undefined;
  readonly admission: Admission;
  readonly clock: Clock;
  readonly random: Random;
  readonly replica: Replica;
}

export interface RetriedWrite extends Pick<CallerCommand, 'body' | 'caller' | 'subject'> {
  /** For the history. Default: none. */
  readonly reason?: string;
  /**
   * The replicated state keeps the result of each request id for a minute. A write with a large result therefore gets
   * no id, and is retried only if it was certainly not applied.
   */
  readonly hasLargeResult?: boolean;
}

/** Far below the lifetime of a request id. */
const retryMsMax = 10_000;
const pauseMs = 200;
const notApplied: readonly string[] = ['NO_LEADER', 'NOT_PROPOSED'];
export const leaderLost: readonly string[] = [...notApplied, 'OUTCOME_UNKNOWN'];
/** Failed conditions. They are stored with the request id, so they prove that no attempt took effect. */
export const conflicts: readonly string[] = [
  'ALREADY_REGISTERED',
  'CHANGED_MEANWHILE',
  'SUPERSEDED',
  'UNKNOWN_INSTANCE',
];

/**
 * Writes for clients that have no request ids, such as Consul's. Many of them exit after one failed request, so the
 * member retries through a change of leader. Its own request id keeps a write from being applied twice.
 */
export class RetriedWrites {
  readonly #options: RetriedWritesOptions;

  constructor(options: RetriedWritesOptions) {
    this.#options = options;
  }

  execute({ hasLargeResult = false, ...write }: RetriedWrite): Promise<Exclude<CommandResult, CommandRejection>> {
    const { access, addresses, admission, clock, random, replica } = this.#options;
    const requestId = hasLargeResult ? '' : Buffer.from(random.bytes('request-id', 15)).toString('base64url');
    // A member that was paused must not propose the write after its request id has expired.
    const caller = { ...write.caller, deadlineMs: clock.monotonicMs() + retryMsMax };
    let isInDoubt = false;
    const attempt = async (): Promise<Exclude<CommandResult, CommandRejection>> => {
      try {
        checkCredential(access, caller);
        return await writeAllowed(access, replica, { reason: '', requestId, ...write, caller, addresses });
      } catch (error) {
        if (!(error instanceof RollcallError) || conflicts.includes(error.reason)) throw error;
        isInDoubt ||= error.reason === 'OUTCOME_UNKNOWN';
        if (!isInDoubt) throw error;
        const message = 'the leader did not confirm the write, which may still be applied; read before you retry';
        throw new RollcallError('OUTCOME_UNKNOWN', message, { retryAfterMs: pauseMs });
      }
    };
    return admission.run('write', caller, () => retried(attempt, clock, hasLargeResult ? notApplied : leaderLost));
  }
}

/** Calls `attempt` until it succeeds, fails with another reason than the given ones, or `retryMsMax` has passed. */
export async function retried<T>(
  attempt: () => Promise<T>,
  clock: Clock,
  reasons: readonly string[] = leaderLost,
): Promise<T> {
  const endMs = clock.monotonicMs() + retryMsMax;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      const reason = error instanceof RollcallError ? error.reason : '';
      if (clock.monotonicMs() + pauseMs >= endMs || !reasons.includes(reason)) throw error;
      if (!conflicts.includes(reason)) await new Promise<void>((resolve) => clock.setTimer(pauseMs, resolve));
    }
  }
}
