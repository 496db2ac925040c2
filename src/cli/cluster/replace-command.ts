import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import type { RollcallClient } from '../../client/client.ts';
import type { Membership } from '../../client/types.ts';
import { surveyCluster } from './cluster-status.ts';
import type { CliContext, CliIo } from '../context.ts';
import { contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import type { ForceFlags } from './force.ts';
import { confirmForce, withForce } from './force.ts';
import { showMembership, warnIfEvenVoters } from './membership-table.ts';
import { checkGone, isLagging, operationErrorOf } from './operation-errors.ts';
import type { ReasonFlags } from './reason-option.ts';
import { withReason } from './reason-option.ts';
import { counted } from '../../base/text/quantities.ts';
import { surveyTimeoutMs } from './status-command.ts';
import { unlessAborted } from '../unless-aborted.ts';
import { formatDuration } from '../values.ts';

const examples = `
Examples:
  rollcall cluster replace c d
  rollcall cluster replace c d --timeout 1h`;

const risk =
  'replaces it although the new member has not caught up or too few voters answer: nothing can be written until a ' +
  'majority of the new voters answers and has caught up, and the id of the old member can never be used again';

/** How long the new member may take to catch up, without --timeout. */
const waitMsDefault = 600_000;
/** Poll interval for the learner's progress. */
const pollMs = 1_000;

export function addReplaceCommand(cluster: Command, io: CliIo): void {
  const replace = cluster
    .command('replace')
    .argument('<dead-id>', 'the voter to remove')
    .argument('<new-id>', 'the learner that takes its place')
    .summary('replace a voter with a learner')
    .description(
      'Waits until a learner has caught up, then replaces a voter with it in one step. --timeout limits the waiting ' +
        `(default here: ${formatDuration(waitMsDefault)}).`,
    );
  withReason(withForce(replace, 'replace at once, even if it has not caught up or too few voters respond'))
    .addHelpText('after', examples)
    .action(async (memberId: string, byMemberId: string, flags: ForceFlags & ReasonFlags) => {
      const context = contextOf(replace, io);
      const force = await confirmForce(context, flags, risk);
      const { reason = '' } = flags;
      const wanted = { memberId, byMemberId, force, reason };
      const membership = await withRetryNotices(context, (client) => new Replacement(context, client, wanted).run());
      checkGone(membership, memberId, byMemberId);
      await showMembership(context, membership, `${byMemberId} has taken the place of ${memberId}`);
      warnIfEvenVoters(context, membership);
    });
}

interface Wanted {
  readonly memberId: string;
  readonly byMemberId: string;
  readonly force: boolean;
  readonly reason: string;
}

/** Retries until the new member has caught up, and prints its progress. */
class Replacement {
  readonly #context: CliContext;
  readonly #client: RollcallClient;
  readonly #wanted: Wanted;
  readonly #waitMs: number;
  #said = '';

  constructor(context: CliContext, client: RollcallClient, wanted: Wanted) {
    this.#context = context;
    this.#client = client;
    this.#wanted = wanted;
    this.#waitMs = context.timeoutGiven ? context.timeoutMs : waitMsDefault;
  }

  /** @throws CliError 7 if it has not caught up in time. */
  async run(): Promise<Membership> {
    const endMs = performance.now() + this.#waitMs;
    const signal = this.#context.io.interrupted();
    for (;;) {
      try {
        const membership = await unlessAborted(signal, () => this.#client.cluster.replaceMember(this.#wanted));
        if (membership === undefined) throw this.#interruptedInFlight();
        return membership;
      } catch (error) {
        if (!isLagging(error)) throw operationErrorOf(error);
      }
      await unlessAborted(signal, () => this.#reportProgress());
      const leftMs = endMs - performance.now();
      if (leftMs <= 0) throw this.#notInTime();
      await sleep(Math.min(pollMs, leftMs), undefined, { signal }).catch(() => undefined);
      if (signal.aborted) throw this.#interrupted();
    }
  }

  async #reportProgress(): Promise<void> {
    const { servers, serversGiven, output } = this.#context;
    const { byMemberId } = this.#wanted;
    const { leader } = await surveyCluster(this.#client, servers, serversGiven, surveyTimeoutMs(this.#context));
    const peer = leader?.members.find(({ memberId }) => memberId === byMemberId);
    let text = `waiting for ${byMemberId} to catch up`;
    if (leader !== undefined && peer !== undefined) {
      const behind = Math.max(0, leader.commitIndex - peer.matchIndex);
      if (!peer.reachable) text += `: ${leader.memberId}, which leads, does not hear from it`;
      else if (peer.replicationState === 'snapshot') text += ': it receives the whole state';
      else text += `: ${counted(behind, 'entry', 'entries')} behind`;
    }
    if (text !== this.#said) output.message(text);
    this.#said = text;
  }

  #notInTime(): CliError {
    const { memberId, byMemberId } = this.#wanted;
    const waited = formatDuration(this.#waitMs);
    const message = `${byMemberId} has not caught up within ${waited}; ${memberId} was not replaced`;
    const hint = 'see how far it is: `rollcall cluster status`; then run the command again with a longer --timeout';
    return new CliError(exitCodes.timeout, message, hint, { reason: 'TIMEOUT' });
  }

  #interruptedInFlight(): CliError {
    const { memberId, byMemberId } = this.#wanted;
    const message = `interrupted before the answer: ${byMemberId} may have taken the place of ${memberId}`;
    const facts = { reason: 'CANCELLED', code: 'CANCELLED', mayHaveApplied: true } as const;
    return new CliError(exitCodes.other, message, 'see which members there are: `rollcall cluster members`', facts);
  }

  #interrupted(): CliError {
    const { memberId, byMemberId } = this.#wanted;
    const message = `interrupted before ${byMemberId} had caught up; ${memberId} was not replaced`;
    return new CliError(exitCodes.other, message, 'run the command again to continue', {
      reason: 'CANCELLED',
      code: 'CANCELLED',
    });
  }
}
