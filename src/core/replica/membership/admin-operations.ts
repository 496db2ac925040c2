import { unreachable } from '../../../base/assert.ts';
import { RollcallError } from '../../../domain/errors.ts';
import { levelAllows, levelProblem } from '../../../domain/feature-levels.ts';
import { configuredIdOf } from '../../../domain/member-ids.ts';
import { WireError } from '../../../base/encoding/wire-reader.ts';
import { holds, isJoint, keepsQuorum, leaveJoint, membersOf } from '../../raft/membership.ts';
import type { Membership, MembershipCause } from '../../raft/membership.ts';
import { type MembershipChange, planMembershipChange } from '../../raft/membership-plan.ts';
import type { ChangeOptions } from '../../raft/reconfigure.ts';
import type { MemberId, SoftState, TransferEnd } from '../../raft/types.ts';
import type { FormState } from '../../transport/types.ts';
import type { ClusterAdmin, MembershipOperation, RecordedMembership } from './cluster-admin.ts';
import { ClusterLevel } from '../consensus/cluster-level.ts';
import type { MembershipUpdate } from '../consensus/consensus-turn.ts';
import type { ConsensusPort } from '../consensus/consensus-port.ts';
import type { ReplicaObserver } from '../events.ts';
import type { ExecuteOutcome, ForwardResponse, ForwardRequest } from '../forwarding/forward-codec.ts';
import {
  decodeMembershipResponse,
  decodeOperation,
  encodeMembershipResponse,
  encodeOperation,
  type ForwardedOperation,
} from './operation-codec.ts';
import {
  changeInProgress,
  membershipRejected,
  operationOutcomeUnknown,
  quorumAtRisk,
  membershipErrorOf,
  transferFailed,
} from './operation-errors.ts';
import { PeerLiveness } from '../consensus/peer-liveness.ts';
import { recordedMembership } from './recorded-membership.ts';
import { rejoinChangesOf, formerMemberAliveError, formerVoterOf, hasRejoined } from './rejoining.ts';

/** Limit on concurrent admin operations at the leader. Further ones are rejected as OVERLOADED. */
export const pendingOperationsMax = 64;

export interface AdminOperationsOptions {
  readonly memberId: MemberId;
  readonly clusterId: string;
  readonly consensus: Pick<
    ConsensusPort,
    'requestBootstrapState' | 'changeMembership' | 'raiseLevel' | 'status' | 'transferLeadership'
  >;
  /** The membership at the start. */
  readonly membership: Membership;
  readonly soft: () => SoftState;
  /** The feature level of the cluster, from the state of this member. */
  readonly featureLevel: () => number;
  /** How this member describes itself to others. */
  readonly formState: () => FormState;
  /** The configured address of this member for its peers; '' if unknown. */
  readonly ownAddress: string;
  /** Sends a request to another member. Returns false if nothing was sent. */
  readonly request: (
    to: MemberId,
    request: ForwardRequest,
    onResponse: (response: ForwardResponse | undefined) => void,
  ) => boolean;
  /** After this timeout an operation's outcome is unknown. Also the retry interval for announcing a new address. */
  readonly timeoutTicks: number;
  /** A member that is silent for this long does not count as alive. */
  readonly silentTicksMax: number;
  readonly tickMs: number;
  readonly nowMs: () => number;
  readonly observer: Pick<ReplicaObserver, 'event'>;
  readonly onFatal: (error: unknown) => void;
}

type MembershipRequest = Extract<ForwardedOperation, { readonly kind: 'membership' }>;

interface Waiter<T> {
  readonly deadlineTick: number;
  readonly resolve: (value: T) => void;
  readonly reject: (error: RollcallError) => void;
}

/** Executes admin operations: membership changes and leadership transfers. Followers forward them to the leader. */
export class AdminOperations implements ClusterAdmin {
  readonly #options: AdminOperationsOptions;
  readonly #level: ClusterLevel;
  readonly #liveness: PeerLiveness;
  #inForce: Membership;
  #committed: Membership;
  #committedIndex = 0;
  #nowTick = 0;
  /** The number of operations in progress at this leader. */
  #open = 0;
  /** The earliest tick for another request to record this member's address. */
  #moveTick = 0;
  /** The earliest tick for another request to give this member its former vote. */
  #reclaimVoteTick = 0;
  /** Why the last request for the former vote was rejected. */
  #placeProblem = '';
  #stopped = false;
  #changes: (Waiter<RecordedMembership> & { readonly index: number })[] = [];
  #transfers: (Waiter<MemberId> & { readonly to: MemberId })[] = [];

  constructor(options: AdminOperationsOptions) {
    this.#options = options;
    this.#inForce = options.membership;
    this.#committed = options.membership;
    const { consensus, formState, timeoutTicks } = options;
    this.#liveness = new PeerLiveness({ ...options, peers: () => consensus.status().peers });
    this.#level = new ClusterLevel({ ...options, levels: () => formState().levels, everyTicks: timeoutTicks });
  }

  /** The ids of the current voters. During a change, these are the old and the new ones. */
  get voters(): readonly MemberId[] {
    const { voters, outgoing } = this.#inForce;
    return [...new Set([...voters, ...outgoing].map(({ id }) => id))];
  }

  get learners(): readonly MemberId[] {
    return this.#inForce.learners.map(({ id }) => id);
  }

  membership(): RecordedMembership {
    return recordedMembership(this.#options.clusterId, this.#inForce, this.#committedIndex);
  }

  async changeMembership(
    operation: MembershipOperation,
    force: boolean,
    cause?: MembershipCause,
  ): Promise<RecordedMembership> {
    const isKept = cause !== undefined && levelAllows(this.#options.featureLevel(), 'membership-cause');
    const change = { order: operation, force, ...(isKept ? { cause } : {}) };
    if (this.#leads) return this.#counted(() => this.#change(change));
    const response = await this.#handOn({ kind: 'membership', ...change });
    try {
      return decodeMembershipResponse(response);
    } catch (error) {
      if (error instanceof WireError) throw operationOutcomeUnknown();
      throw error;
    }
  }

  async transferLeadership(to: MemberId): Promise<MemberId> {
    if (this.#leads) return this.#counted(() => this.#transfer(to));
    const { leader: formerLeader } = this.#options.soft();
    try {
      return Buffer.from(await this.#handOn({ kind: 'transfer', to })).toString();
    } catch (error) {
      // This member may learn of the new leader before the response arrives. The request then counts as lost.
      const { leader: now } = this.#options.soft();
      const isDone = now !== '' && now !== formerLeader && (to === '' || now === to);
      if (error instanceof RollcallError && error.reason === 'OUTCOME_UNKNOWN' && isDone) return now;
      throw error;
    }
  }

  /** Handles an operation forwarded by another member. Throws WireError for invalid bytes. */
  handle(from: MemberId, bytes: Uint8Array, respond: (outcome: ExecuteOutcome) => void): void {
    const operation = decodeOperation(bytes);
    this.#counted(() => this.#handled(from, operation)).then(
      (result) => respond({ ok: true, result }),
      (error: unknown) => {
        if (error instanceof RollcallError) respond({ ok: false, error });
        else this.#options.onFatal(error);
      },
    );
  }

  /** Call it before `roleChanged` of the same turn: a leader that removes itself has completed the change. */
  known({ inForce, committed, committedIndex }: MembershipUpdate): void {
    this.#inForce = inForce;
    this.#committed = committed;
    this.#committedIndex = committedIndex;
    if (isJoint(committed)) return;
    const done = this.#changes.filter(({ index }) => index <= committedIndex);
    this.#changes = this.#changes.filter(({ index }) => index > committedIndex);
    for (const { resolve } of done) resolve(this.membership());
  }

  transfersEnded(ends: readonly TransferEnd[]): void {
    for (const { to, outcome } of ends) {
      const concerned = this.#transfers.filter((waiter) => waiter.to === to);
      this.#transfers = this.#transfers.filter((waiter) => waiter.to !== to);
      for (const { resolve, reject } of concerned) {
        if (outcome === 'transferred') resolve(to);
        else reject(transferFailed(to, whyOf(outcome)));
      }
    }
  }

  roleChanged(): void {
    if (this.#leads) return;
    this.#liveness.end(membershipErrorOf('not-leader', []));
    // The next leader may complete a change that is already in the log.
    for (const { reject } of this.#changes.splice(0)) reject(operationOutcomeUnknown());
  }

  tick(nowTick: number): void {
    this.#nowTick = nowTick;
    this.#liveness.tick();
    this.#changes = this.#changes.filter((waiter) => this.#waits(waiter));
    this.#transfers = this.#transfers.filter((waiter) => this.#waits(waiter));
    this.#announceOwnAddress();
    this.#takeFormerPlace();
    this.#level.tick(nowTick);
  }

  stop(error: RollcallError): void {
    this.#stopped = true;
    this.#liveness.end(error);
    for (const { reject } of [...this.#changes.splice(0), ...this.#transfers.splice(0)]) reject(error);
  }

  get #leads(): boolean {
    return this.#options.soft().role === 'leader';
  }

  #waits({ deadlineTick, reject }: Waiter<never>): boolean {
    if (deadlineTick > this.#nowTick) return true;
    reject(operationOutcomeUnknown());
    return false;
  }

  /** Limits concurrent operations, since they may wait for a member or the log. */
  async #counted<T>(carryOut: () => Promise<T>): Promise<T> {
    if (this.#open >= pendingOperationsMax) {
      throw new RollcallError('OVERLOADED', 'too many pending cluster operations; retry later', {
        retryAfterMs: 1_000,
      });
    }
    this.#open += 1;
    try {
      return await carryOut();
    } finally {
      this.#open -= 1;
    }
  }

  async #handled(from: MemberId, operation: ForwardedOperation): Promise<Uint8Array> {
    if (!this.#leads) throw new RollcallError('NOT_PROPOSED', 'the leader changed; try again', { retryAfterMs: 200 });
    switch (operation.kind) {
      case 'membership':
        return encodeMembershipResponse(await this.#change(operation));
      case 'transfer':
        return Buffer.from(await this.#transfer(operation.to));
      case 'move':
        return encodeMembershipResponse(await this.#move(from, operation.peerAddress));
      default:
        return unreachable(operation);
    }
  }

  #handOn(operation: ForwardedOperation): Promise<Uint8Array> {
    const { leader } = this.#options.soft();
    return new Promise((resolve, reject) => {
      const noLeader = (): RollcallError =>
        new RollcallError('NO_LEADER', 'no leader is known; retry later', { retryAfterMs: 200 });
      if (leader === '' || leader === this.#options.memberId) {
        reject(noLeader());
        return;
      }
      const sent = this.#options.request(
        leader,
        { kind: 'admin', operation: encodeOperation(operation) },
        (response) => {
          if (response?.kind !== 'admin') reject(operationOutcomeUnknown());
          else if (response.outcome.ok) resolve(response.outcome.result);
          else reject(response.outcome.error);
        },
      );
      if (!sent) reject(noLeader());
    });
  }

  async #change({ order, force, cause }: Omit<MembershipRequest, 'kind'>): Promise<RecordedMembership> {
    const changes = await this.#changesOf(order, force);
    if (changes.length > 0) return this.#propose(changes, { force, cause });
    // The change may still be undone while only this log has it.
    if (this.#inForce !== this.#committed) throw changeInProgress('this change is in progress but not committed yet');
    return this.membership();
  }

  /** Returns no changes if the operation is already in effect. */
  async #changesOf(operation: MembershipOperation, force: boolean): Promise<readonly MembershipChange[]> {
    switch (operation.kind) {
      case 'add':
        return this.#additionOf(operation.peerAddress, operation.autoPromote);
      case 'promote':
        return [{ kind: 'promote', id: operation.memberId }];
      case 'remove':
        // Also for a removed member: the core knows which entry must be committed.
        return [{ kind: 'remove', id: operation.memberId }];
      case 'replace': {
        // `by` may already be a voter. The core knows whether the replacement is done or in progress, and rejects other
        // voters.
        const by = membersOf(this.#inForce).find(({ id }) => id === operation.by);
        if (by === undefined) throw membershipErrorOf('unknown-id', [operation.by]);
        const { id, directoryId, peerAddress } = by;
        const isComeback = hasRejoined(id) && configuredIdOf(id) === configuredIdOf(operation.memberId);
        if (isComeback && !force && this.#mayLive(operation.memberId))
          throw formerMemberAliveError(operation.memberId, id);
        return [{ kind: 'replace', id: operation.memberId, by: { id, directoryId, peerAddress } }];
      }
      default:
        return unreachable(operation);
    }
  }

  /** Asks the member at this address for its id and directory, so that nobody can mistype them. */
  async #additionOf(peerAddress: string, autoPromote: boolean): Promise<readonly MembershipChange[]> {
    const { clusterId, consensus, formState, tickMs, timeoutTicks } = this.#options;
    let found: FormState;
    try {
      found = await consensus.requestBootstrapState(peerAddress, formState(), (tickMs * timeoutTicks) / 2);
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
      throw membershipRejected('unreachable', `no member answers at ${peerAddress}: ${error.message}`);
    }
    const { memberId: id, directoryId, phase } = found;
    if (phase === 'empty' || phase === 'forming') {
      throw membershipRejected('forms-anew', `member ${id} waits to form a new cluster: start it with --join`);
    }
    if (phase === 'formed' && found.clusterId !== clusterId) {
      throw membershipRejected(
        'other-cluster',
        `member ${id} belongs to cluster ${found.clusterId}, this is ${clusterId}`,
      );
    }
    const problem = levelProblem(this.#options.featureLevel(), found.levels, 'its version');
    if (problem !== undefined) throw membershipRejected('unsupported-level', `member ${id} cannot join: ${problem}`);
    const known = membersOf(this.#inForce).find((one) => one.id === id && one.directoryId === directoryId);
    // If the member is reachable at its recorded address, it has not moved, and the requested address is wrong.
    const isMoved = known !== undefined && known.peerAddress !== peerAddress && !this.#isReached(id);
    if (isMoved) return [{ kind: 'set-address', id, peerAddress }];
    if (holds(this.#inForce.voters, id) && known !== undefined) return [];
    const member = { id, directoryId, peerAddress };
    if (hasRejoined(id)) return rejoinChangesOf(this.#inForce, member, (former) => this.#mayLive(former));
    return [{ kind: 'add-learner', member, autoPromote }];
  }

  #isReached(id: MemberId): boolean {
    const { consensus, memberId } = this.#options;
    return id === memberId || consensus.status().peers.some((peer) => peer.memberId === id && peer.connected);
  }

  /** The member is connected or was heard recently, or this member has not run for long enough to know. */
  #mayLive(id: MemberId): boolean {
    const { consensus, nowMs, tickMs, timeoutTicks } = this.#options;
    if (this.#nowTick < timeoutTicks) return true;
    const sinceMs = nowMs() - tickMs * timeoutTicks;
    const peer = consensus.status().peers.find(({ memberId }) => memberId === id);
    return peer !== undefined && (peer.connected || (peer.lastHeardMs ?? Number.NEGATIVE_INFINITY) > sinceMs);
  }

  async #move(memberId: MemberId, peerAddress: string): Promise<RecordedMembership> {
    return this.#propose([{ kind: 'set-address', id: memberId, peerAddress }], { force: false });
  }

  async #propose(changes: readonly MembershipChange[], options: ChangeOptions): Promise<RecordedMembership> {
    // A promotion is never forced: without a majority, nothing could be committed or undone afterwards.
    if (!options.force || changes.some(({ kind }) => kind === 'promote')) await this.#checkQuorumRisk(changes);
    const result = await this.#options.consensus.changeMembership(changes, options);
    if (result.outcome === 'refused') throw membershipErrorOf(result.reason, result.ids);
    const { index } = result;
    if (index <= this.#committedIndex && !isJoint(this.#committed)) return this.membership();
    return new Promise((resolve, reject) => {
      this.#changes.push({ index, deadlineTick: this.#deadline, resolve, reject });
    });
  }

  /** Throws if the new voters would have no live majority. Skips changes that the core will reject anyway. */
  async #checkQuorumRisk(changes: readonly MembershipChange[]): Promise<void> {
    const plan = planMembershipChange(this.#inForce, changes, { force: false });
    if (plan.kind !== 'changed' || plan.next.outgoing.length === 0) return;
    const { memberId } = this.#options;
    const next = leaveJoint(plan.next);
    const voters = next.voters.map(({ id }) => id);
    let silent: readonly MemberId[] = [];
    const isProven = await this.#liveness.prove((wasHeard) => {
      const isLive = (id: MemberId): boolean => id === memberId || wasHeard(id);
      silent = voters.filter((id) => !isLive(id));
      return keepsQuorum(next, isLive);
    });
    if (!isProven) throw quorumAtRisk(voters, silent);
  }

  async #transfer(requested: MemberId): Promise<MemberId> {
    const to = await this.#nextLeader(requested);
    const result = await this.#options.consensus.transferLeadership(to);
    if (!result.accepted) {
      switch (result.reason) {
        case 'is-leader':
          return to;
        case 'not-voter':
          throw membershipErrorOf(membersOf(this.#inForce).some(({ id }) => id === to) ? 'not-voter' : 'unknown-id', [
            to,
          ]);
        case 'not-leader':
          throw membershipErrorOf('not-leader', []);
        default:
          return unreachable(result.reason);
      }
    }
    return new Promise((resolve, reject) => {
      this.#transfers.push({ to, deadlineTick: this.#deadline, resolve, reject });
    });
  }

  /** Nothing is written during a transfer, so the next leader must be alive. */
  async #nextLeader(requested: MemberId): Promise<MemberId> {
    const { consensus, memberId } = this.#options;
    const successor = requested === '' ? consensus.status().core?.successor : requested;
    if (successor === undefined || successor === '') throw transferFailed('(none)', 'no other voter is reachable');
    // The core rejects these members, with a better reason.
    if (successor === memberId || !holds(this.#inForce.voters, successor)) return successor;
    const others = this.#inForce.voters.map(({ id }) => id).filter((id) => id !== memberId);
    const possible = requested === '' ? [successor, ...others] : [requested];
    let next: MemberId | undefined;
    await this.#liveness.prove((wasHeard) => (next = possible.find(wasHeard)) !== undefined);
    if (next === undefined) throw transferFailed(successor, 'it is unreachable');
    return next;
  }

  get #deadline(): number {
    return this.#nowTick + this.#options.timeoutTicks;
  }

  /** Records a new address of this member in the log, since others may only know the old one. */
  #announceOwnAddress(): void {
    const { memberId, ownAddress, timeoutTicks } = this.#options;
    const { leader } = this.#options.soft();
    if (this.#stopped || ownAddress === '' || leader === '' || this.#nowTick < this.#moveTick) return;
    const own = membersOf(this.#committed).find(({ id }) => id === memberId);
    if (own === undefined || own.peerAddress === ownAddress || this.#inForce !== this.#committed) return;
    // If it fails, try again later, but not at every tick.
    this.#moveTick = this.#nowTick + timeoutTicks;
    const response = this.#leads
      ? this.#move(memberId, ownAddress)
      : this.#handOn({ kind: 'move', peerAddress: ownAddress });
    response.catch((error: unknown) => {
      if (!(error instanceof RollcallError)) this.#options.onFatal(error);
    });
  }

  /** A member that has lost its directory gets its vote back once it has caught up. */
  #takeFormerPlace(): void {
    const { consensus, memberId, observer, onFatal, timeoutTicks } = this.#options;
    const { leader } = this.#options.soft();
    const former = formerVoterOf(this.#committed, memberId);
    if (former === undefined || this.#stopped || leader === '' || this.#nowTick < this.#reclaimVoteTick) return;
    const levels = consensus.status().peers.find((peer) => peer.memberId === leader)?.levels;
    // An older leader does not check whether the former member is still alive.
    if (levels === undefined || !levelAllows(levels.max, 'rejoin')) return;
    this.#reclaimVoteTick = this.#nowTick + timeoutTicks;
    const cause = { actor: 'system', origin: memberId, reason: `${former.id} has lost its data directory` };
    this.changeMembership({ kind: 'replace', memberId: former.id, by: memberId }, false, cause).catch(
      (error: unknown) => {
        if (!(error instanceof RollcallError)) return onFatal(error);
        const { message: problem } = error;
        if (problem !== this.#placeProblem) observer.event({ kind: 'place-refused', former: former.id, problem });
        this.#placeProblem = problem;
      },
    );
  }
}

function whyOf(outcome: Exclude<TransferEnd['outcome'], 'transferred'>): string {
  switch (outcome) {
    case 'timed-out':
      return 'the transfer timed out';
    case 'replaced':
      return 'a transfer to another member superseded this one';
    case 'not-voter':
      return 'it is no longer a voter';
    case 'other-leader':
      return 'another member was elected';
    default:
      return unreachable(outcome);
  }
}
