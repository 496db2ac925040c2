import type { PeerQueryTopic, PeerQueryHandler } from '../../../src/core/replica/query-topics.ts';
import { supportedLevels } from '../../../src/domain/feature-levels.ts';
import type { SessionOpener } from '../../../src/registry/api/registry/registry-api.ts';
import { assert } from '../../../src/base/assert.ts';
import { RollcallError } from '../../../src/domain/errors.ts';
import { ManualClock } from '../fakes/manual-clock.ts';
import { PeerQueries } from '../../../src/core/replica/peer-queries.ts';
import type { AppliedTurn, RenewResult, Replica, ReplicaStatus } from '../../../src/core/replica/types.ts';
import type { Registry } from '../../../src/core/state-machine/interfaces.ts';
import type { Command, CommandResult } from '../../../src/core/state-machine/types.ts';
import { WatchHub } from '../../../src/core/watch/watch-hub.ts';
import { RegistryDriver } from './registry-driver.ts';
import { ScriptedAdmin } from './scripted-admin.ts';

/** For tests that open no session. */
export const noSessions: SessionOpener = {
  open: () => {
    throw new Error('a session was opened');
  },
};

export const clusterOfDouble = '0123456789abcdef0123456789abcdef';

/** A fake replica that applies commands directly to a real state. Tests can block or fail its barriers and waits. */
export class ReplicaDouble implements Replica {
  readonly memberId = 'a';
  clusterId = clusterOfDouble;
  readonly electionTimeoutMs = 1_000;
  readonly driver = new RegistryDriver();
  readonly clock = new ManualClock();
  readonly hub: WatchHub;
  readonly admin = new ScriptedAdmin();
  readonly commands: Command[] = [];
  /** The caller's deadline for each command. */
  readonly deadlines: (number | undefined)[] = [];
  readonly waits: number[] = [];
  readonly questions = new PeerQueries();
  barriers = 0;
  stateAgeMs = 12;
  /** If set, every call rejects with this error. */
  rejection: RollcallError | undefined;
  /** Overrides for the default status. */
  reported: Partial<ReplicaStatus> = {};
  /** Barriers wait until the test lets them go. */
  held: (() => void)[] | undefined;

  constructor() {
    this.hub = new WatchHub({
      state: () => this.state,
      clock: this.clock,
      memberId: 'a',
      clusterId: () => this.clusterId,
      ageMs: () => this.ageMs(),
    });
  }

  get state(): Registry {
    return this.driver.state;
  }

  execute(command: Command, deadlineMs?: number): Promise<CommandResult> {
    if (this.rejection !== undefined) return Promise.reject(this.rejection);
    this.deadlines.push(deadlineMs);
    this.commands.push(command);
    const result = this.driver.execute(command);
    this.hub.applied(this.driver.takeTurn());
    return Promise.resolve(result);
  }

  renew(leaseIds: readonly number[]): Promise<readonly RenewResult[]> {
    return Promise.resolve(
      leaseIds.map((leaseId) => {
        const lease = this.state.lease(leaseId);
        return lease === undefined || lease.ended
          ? { leaseId, status: 'unknown', ttlMs: 0 }
          : { leaseId, status: 'renewed', ttlMs: lease.ttlMs };
      }),
    );
  }

  leaseAgeMs(leaseId: number): number | undefined {
    return this.state.lease(leaseId) === undefined ? undefined : this.clock.monotonicMs();
  }

  async readBarrier(): Promise<void> {
    this.barriers++;
    const { held } = this;
    if (held !== undefined) await new Promise<void>((resolve) => held.push(resolve));
    this.assertServing();
  }

  backup(): ReturnType<Replica['backup']> {
    throw new Error('a backup was asked for');
  }

  request(member: string, topic: PeerQueryTopic, question: Uint8Array): Promise<Uint8Array | undefined> {
    return member === this.memberId ? this.questions.respond(member, topic, question) : Promise.resolve(undefined);
  }

  onQuery(topic: PeerQueryTopic, respond: PeerQueryHandler): void {
    this.questions.set(topic, respond);
  }

  waitForRevision(revision: number): Promise<void> {
    this.waits.push(revision);
    if (revision <= this.driver.revision) return Promise.resolve();
    return Promise.reject(new RollcallError('MEMBER_BEHIND', 'behind', { retryAfterMs: 10 }));
  }

  ageMs(): number {
    return this.stateAgeMs;
  }

  assertServing(): void {
    if (this.rejection !== undefined) throw this.rejection;
  }

  onApplied(_listener: (turn: AppliedTurn) => void): () => void {
    return () => undefined;
  }

  onReplaced(_listener: (revision: number) => void): () => void {
    return () => undefined;
  }

  /** Releases all waiting barriers. */
  release(): void {
    assert(this.held !== undefined, 'no barrier is held');
    const held = this.held.splice(0);
    for (const go of held) go();
  }

  status(): ReplicaStatus {
    return {
      clusterId: 'c1',
      memberId: 'a',
      directoryId: 'd1',
      boot: 3,
      phase: 'serving',
      waitingFor: '',
      role: 'leader',
      leader: 'a',
      term: 4,
      commit: 10,
      applied: 10,
      lastIndex: 11,
      lastTerm: 1,
      durableIndex: 11,
      flushedIndex: 8,
      firstKeptIndex: 1,
      featureLevel: 1,
      levels: supportedLevels,
      revision: this.driver.revision,
      stateHash: this.state.stateHash(),
      fenced: false,
      diskFreeBytes: 1,
      writesLimited: false,
      memoryUsedBytes: 2 ** 27,
      memoryBudgetBytes: 2 ** 29,
      memoryLimited: false,
      awaitedMembers: [],
      restoredRevision: 0,
      splitMembers: [],
      backupError: '',
      logBytes: 2,
      uptimeMs: 5_000,
      // A cluster stays at a level because of its oldest member.
      peers: [peerStatus('c', undefined, false), peerStatus('b', 100, true, this.state.featureLevel)],
      ...this.reported,
    };
  }
}

export function peerStatus(
  memberId: string,
  lastHeardMs: number | undefined,
  connected: boolean,
  levelMax: number = supportedLevels.max,
): ReplicaStatus['peers'][number] {
  return {
    memberId,
    address: `${memberId}:7401`,
    connected,
    boot: 1,
    clientAddress: '',
    levels: lastHeardMs === undefined ? undefined : { min: 1, max: levelMax },
    lastHeardMs,
    queuedBytes: 0,
    droppedBatches: 0,
    matchIndex: 9,
    replicationState: 'replicate',
  };
}
