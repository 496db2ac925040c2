import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { type ClusterView, viewOf } from '../../../src/cli/cluster/cluster-status.ts';
import { type Plan, parsePlan } from '../../../src/cli/cluster/kubernetes/plan.ts';
import { Reconciler } from '../../../src/cli/cluster/kubernetes/reconcile.ts';
import {
  ApiUnavailable,
  type MemberPod,
  type Workload,
  workloadsOf,
} from '../../../src/cli/cluster/kubernetes/workloads.ts';
import { CliError } from '../../../src/cli/exit-codes.ts';
import { fromStatus } from '../../../src/client/convert.ts';
import type { Membership } from '../../../src/client/types.ts';
import { v1 } from '../../kit/doubles/fake-member.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

/** A member with its pod. */
interface Fake {
  memberId: string;
  revision: string;
  isReady: boolean;
  sidecarFails: boolean;
  responds: boolean;
  isHeard: boolean;
  isLearner: boolean;
  hasJoined: boolean;
  isUnschedulable: boolean;
  lag: number;
  restarts: number;
  startMs: number;
}

const planOf = (...ids: readonly string[]): Plan => ({
  namespace: 'ns',
  selector: '',
  domain: 'members.ns.svc',
  volumes: 'data 1Gi',
  members: ids.map((id) => ({ id, isVoter: !id.startsWith('r') })),
  roles: [],
});
const hostOf = (id: string): string => `x-${id[0] === 'r' ? id : id[0]}-0.members.ns.svc`;
const working = {
  hasJoined: true,
  isUnschedulable: false,
  isReady: true,
  sidecarFails: false,
  responds: true,
  isHeard: true,
  lag: 0,
  restarts: 0,
};
const down = { isReady: false, responds: false, isHeard: false };

/** Members under load, whose StatefulSets have the revision "new". */
class Site {
  readonly clock = new ManualClock();
  readonly members = new Map<string, Fake>();
  readonly deleted: string[] = [];
  leader = 'a';
  removedIds: string[] = [];
  role = v1.MemberRole.MEMBER_ROLE_FOLLOWER;
  /** How each new pod differs from a working one. */
  newPod: Partial<Fake> = {};
  apiFailures = 0;
  roleUpdates = 0;

  constructor(members: Readonly<Record<string, Partial<Fake>>>) {
    for (const [id, own] of Object.entries(members)) {
      const usual = { memberId: id, revision: 'old', isLearner: id.startsWith('r'), startMs: -60_000 };
      this.members.set(id, { ...working, ...usual, ...own });
    }
  }

  /** Resolves with the error's message and hint, or 'ok'. */
  async outcome(what: 'check' | 'run', plan = planOf(...this.members.keys())): Promise<string> {
    const reconciler = new Reconciler({
      plan,
      clock: this.clock,
      waitMs: 60_000,
      say: () => undefined,
      workloads: { list: async () => this.#list(), deletePod: async (pod) => this.#delete(pod) },
      members: {
        survey: async () => this.#survey(),
        membership: async () => this.#membership(),
        setRoles: async () => {
          this.roleUpdates++;
        },
      },
    });
    const state = { outcome: '' };
    void reconciler[what]()
      .then(() => 'ok')
      .catch((error: unknown) => (error instanceof CliError ? `${error.message}: ${error.hint}` : String(error)))
      .then((outcome) => (state.outcome = outcome));
    while (state.outcome === '') {
      await new Promise(setImmediate);
      this.clock.advance(1_000);
    }
    return state.outcome;
  }

  #list(): Map<string, Workload> {
    if (this.apiFailures-- > 0) throw new ApiUnavailable('the API server does not respond');
    const found = new Map<string, Workload>();
    for (const [id, { isReady, isUnschedulable, restarts, revision, sidecarFails, startMs }] of this.members) {
      const crashes = restarts > 0 ? Math.floor(this.clock.monotonicMs() / 10_000) : 0;
      const readiness = { isReady: isReady && !sidecarFails, isMemberReady: isReady };
      const pod = { name: id, uid: `${id}${startMs}`, revision, ...readiness, isUnschedulable, isTerminating: false };
      const set = { name: `x-${id}`, revision: 'new', volumes: 'data 1Gi' };
      found.set(id, { set, pod: { ...pod, restarts: restarts + crashes, trouble: crashes > 0 ? 'Error: why' : '' } });
    }
    return found;
  }

  #delete({ name }: MemberPod): void {
    const fresh = { revision: 'new', startMs: this.clock.monotonicMs() };
    Object.assign(must(this.members.get(name), name), working, fresh, this.newPod);
    this.deleted.push(name);
  }

  #survey(): ClusterView {
    const nowMs = this.clock.monotonicMs();
    const joined = [...this.members.values()].filter(({ hasJoined }) => hasJoined);
    const members = joined.map(({ isHeard, isLearner, memberId }) => {
      return { memberId, clientAddress: `${hostOf(memberId)}:7400`, reachable: isHeard, kind: isLearner ? 2 : 1 };
    });
    return viewOf(
      [...this.members.values()].map(({ lag, memberId, responds, startMs }) => {
        const isLeader = memberId === this.leader;
        const role = isLeader ? v1.MemberRole.MEMBER_ROLE_LEADER : this.role;
        const commitIndex = 100_000 + nowMs;
        const indexes = { commitIndex, appliedIndex: commitIndex - 1 - lag, uptimeMs: nowMs - startMs };
        const report = fromStatus(v1.StatusResponse.create({ clusterId: 'c1', memberId, role, members, ...indexes }));
        const outcome = responds ? { report, error: undefined } : { report: undefined, error: 'refused' };
        return { address: `${hostOf(memberId)}:7400`, expected: true, ...outcome };
      }),
    );
  }

  #membership(): Membership {
    const members = [...this.members.values()]
      .filter(({ isHeard, memberId }) => isHeard || !this.removedIds.includes(memberId))
      .map(({ memberId }) => ({ memberId, peerAddress: `${hostOf(memberId)}:7401` }));
    return { members, removedIds: this.removedIds } as unknown as Membership;
  }
}

describe('a rollout', () => {
  it('replaces followers, the leader and read replicas in turn, although the API server fails at first', async () => {
    const site = new Site({ a: {}, b: {}, c: { memberId: 'c.4f09c2d1' }, r1: {} });
    site.apiFailures = 3;
    expect([await site.outcome('run'), site.deleted, site.roleUpdates]).toEqual(['ok', ['b', 'c', 'a', 'r1'], 1]);
    expect([await site.outcome('run'), site.deleted.length]).toEqual(['ok', 4]);
  });

  it('replaces a single member', async () => {
    const site = new Site({ a: {} });
    expect([await site.outcome('run'), site.deleted]).toEqual(['ok', ['a']]);
  });

  it.each<[Partial<Fake>, string]>([
    [down, 'gave up after 1m: member b is not ready'],
    [{ ...down, restarts: 1 }, 'pod b keeps failing: Error: why'],
    [{ sidecarFails: true }, 'member b is not ready'],
    [{ isHeard: false }, 'member b has no contact with the leader'],
    [{ responds: false }, 'member b does not respond: refused'],
    [{ lag: 50_000 }, 'member b has not caught up'],
    [{ isLearner: true }, 'member b does not vote yet'],
  ])('stops after a new pod with %j', async (newPod, message) => {
    const site = new Site({ a: {}, b: {}, c: {} });
    site.newPod = newPod;
    expect([await site.outcome('run'), site.deleted]).toEqual([expect.stringContaining(message), ['b']]);
  });

  it.each([down, { isHeard: false }, { lag: 50_000 }])('begins with an outdated member that has %j', async (c) => {
    const site = new Site({ a: {}, b: {}, c });
    expect([await site.outcome('run'), site.deleted]).toEqual(['ok', ['c', 'b', 'a']]);
  });

  it('repairs a sidecar that fails in several pods, beginning with those', async () => {
    const site = new Site({ a: { sidecarFails: true }, b: {}, c: { sidecarFails: true } });
    expect([await site.outcome('run'), site.deleted]).toEqual(['ok', ['a', 'c', 'b']]);
  });

  it('replaces failed pods without a leader, but no ready one', async () => {
    const site = new Site({ a: down, b: down, c: {} });
    site.newPod = down;
    expect([await site.outcome('run'), site.deleted]).toEqual([expect.stringContaining('gave up'), ['a', 'b']]);
  });

  it('spares a member that is not ready while the leader hears it and another voter is down', async () => {
    const site = new Site({ a: {}, b: { isReady: false }, c: { ...down, revision: 'new' } });
    expect([await site.outcome('run'), site.deleted]).toEqual([expect.stringContaining('member c is not'), []]);
  });

  it.each([
    [false, ['b', 'c', 'a']],
    [true, []],
  ])('is held back by a pod without a node only if that has joined: %s', async (hasJoined, deleted) => {
    const site = new Site({ a: {}, b: {}, c: {}, d: { ...down, revision: 'new', isUnschedulable: true, hasJoined } });
    expect([await site.outcome('run'), site.deleted]).toEqual([expect.stringContaining('member d is not'), deleted]);
  });

  it('updates the voters while a read replica is down, and then reports it', async () => {
    const site = new Site({ a: {}, r1: { ...down, revision: 'new' }, r2: {} });
    expect([await site.outcome('run'), site.deleted]).toEqual([expect.stringContaining('member r1 is not'), ['a']]);
  });
});

describe('the check', () => {
  const five = { a: {}, b: {}, c: {}, d: {}, e: { memberId: 'e.4f09c2d1' } };

  it('rejects fewer members with the commands that remove them, and changes nothing', async () => {
    const site = new Site(five);
    site.removedIds = ['e'];
    expect(await site.outcome('check', planOf('a', 'b', 'c'))).toMatch(
      /remove d`, `rollcall cluster remove e\.4f09c2d1`/,
    );
    expect([await site.outcome('check'), site.deleted, site.roleUpdates]).toEqual(['ok', [], 0]);
  });

  it('accepts them after the removal, and then rejects the removed ids', async () => {
    const site = new Site({ ...five, d: down, e: down });
    site.removedIds = ['d', 'e'];
    expect(await site.outcome('check', planOf('a', 'b', 'c'))).toBe('ok');
    expect(await site.outcome('check')).toContain('removedMembers');
    expect(await site.outcome('check', planOf('a', 'b', 'c', 'f', 'g'))).toBe('ok');
  });

  it('lets an upgrade repair a cluster that is down, but not shrink it', async () => {
    const site = new Site({ a: down, b: down, c: down });
    expect(await site.outcome('check')).toBe('ok');
    expect(await site.outcome('check', planOf('a'))).toContain('statefulset/x-b statefulset/x-c');
  });

  it('accepts fewer members for a cluster that has never formed', async () => {
    const site = new Site({ a: {}, b: down, c: down });
    [site.leader, site.role] = ['', v1.MemberRole.MEMBER_ROLE_FORMING];
    expect(await site.outcome('check', planOf('a'))).toBe('ok');
  });

  it('rejects other volumes, and a plan that it cannot read', async () => {
    expect(await new Site({ a: {} }).outcome('check', { ...planOf('a'), volumes: 'data 2Gi' })).toContain(
      '=orphan x-a',
    );
    expect(() => parsePlan('{"members":[]}')).toThrow(/the plan is not valid: .*namespace/);
  });
});

it('a StatefulSet has no revision until its controller has seen it, and a pod tells why it waits', () => {
  const metadata = { name: 'x', uid: '1', generation: 2, labels: { 'rollcall/member': 'a' } };
  const unscheduled = { type: 'PodScheduled', status: 'False', reason: 'Unschedulable', message: 'no node' };
  const found = workloadsOf(
    [{ metadata, status: { observedGeneration: 1, updateRevision: 'old' } }],
    [{ metadata, status: { conditions: [unscheduled] } }],
  );
  expect(found.get('a')).toMatchObject({ set: { revision: undefined }, pod: { trouble: 'Unschedulable: no node' } });
});

it('a pod names the added container that fails', () => {
  const metadata = { name: 'x', uid: '1', labels: { 'rollcall/member': 'a' } };
  const podWith = (status: object): unknown => workloadsOf([], [{ metadata, status }]).get('a')?.pod;
  const lastState = { terminated: { reason: 'Error', message: 'why' } };
  const failing = { name: 'added', ready: false, restartCount: 4, state: { waiting: {} }, lastState };
  const done = { name: 'first', ready: true, restartCount: 0, state: { terminated: { reason: 'Completed' } } };
  const member = { name: 'member', ready: true, restartCount: 0 };
  const waiting = { ...member, ready: false, state: { waiting: { reason: 'PodInitializing' } } };
  const failure = { restarts: 4, trouble: 'container added: Error: why' };
  expect([
    podWith({ initContainerStatuses: [done, failing], containerStatuses: [waiting] }),
    podWith({ initContainerStatuses: [done], containerStatuses: [failing, member] }),
    podWith({ initContainerStatuses: [done], containerStatuses: [member] }),
  ]).toMatchObject([{ ...failure, isMemberReady: false }, { ...failure, isMemberReady: true }, { trouble: '' }]);
});
