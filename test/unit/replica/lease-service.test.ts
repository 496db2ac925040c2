import { beforeEach, describe, expect, it } from 'vitest';
import { RollcallError } from '../../../src/domain/errors.ts';
import { featureLevels } from '../../../src/domain/feature-levels.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { leaseServiceLimits, LeaseService } from '../../../src/core/replica/leases/lease-service.ts';
import type { RenewResult } from '../../../src/core/replica/types.ts';
import type { WriteOutcome } from '../../../src/core/replica/types.ts';
import { encodeKeyCommand } from '../../../src/core/state-machine/tables/config-commands.ts';
import { encodeBatch, encodeCommand } from '../../../src/core/state-machine/codecs/command-codec.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import type { ApplyOutcome, CommandBody } from '../../../src/core/state-machine/types.ts';

const term = 4;
const ttlTicks = 20;

/** A leader's leases over a real state; the log commits what is proposed when the test says so. */
class Bench {
  readonly state = new RegistryState();
  readonly proposals: { command: Uint8Array; onOutcome: (outcome: WriteOutcome) => void }[] = [];
  readonly turns: (() => void)[] = [];
  readonly rounds: { confirm: () => void; fail: () => void }[] = [];
  readonly patience: boolean[] = [];
  readonly leases: LeaseService;
  tick = 0;
  refuseAtOnce = false;
  refusals = 0;

  constructor() {
    this.leases = new LeaseService({
      memberId: 'a',
      random: new SeededRandom(1),
      tickMs: 50,
      heartbeatTicks: 2,
      timeoutTicks: 39,
      state: () => this.state,
      barrier: (patient) =>
        new Promise((resolve, reject) => {
          this.patience.push(patient);
          this.rounds.push({ confirm: resolve, fail: () => reject(new Error('no quorum')) });
        }),
      propose: (command, onOutcome) => {
        if (!this.refuseAtOnce) {
          this.proposals.push({ command: encodeCommand(command), onOutcome });
          return;
        }
        this.refusals++;
        onOutcome({ ok: false, error: new RollcallError('OVERLOADED', '') });
      },
      nextTurn: (work) => this.turns.push(work),
      onExpired: () => undefined,
    });
  }

  /** Runs all scheduled event loop turns. */
  runTurns(): void {
    while (this.turns.length > 0) this.turns.shift()?.();
  }

  apply(commands: readonly Uint8Array[], entryTerm: number = term): ApplyOutcome {
    const data = encodeBatch({ wallMs: 1, elapsedMs: 0, commands });
    const outcome = this.state.apply({ index: this.state.position.index + 1, term: entryTerm, data });
    this.leases.applied(outcome);
    return outcome;
  }

  run(body: CommandBody): void {
    this.apply([encodeCommand({ actor: 'x', origin: 'y', reason: '', requestId: '', body })]);
  }

  register(id: string): void {
    const name = { namespace: 'default', service: 's', id };
    const lifetime = { kind: 'ttl', ttlMs: ttlTicks * 50 } as const;
    this.run({ kind: 'register', name, spec: new Uint8Array([1]), lifetime, ifAbsent: false, ifIncarnation: 0 });
  }

  /** Commits all that was proposed, as entries of `entryTerm`. */
  commitProposals(entryTerm: number = term): void {
    for (const { command, onOutcome } of this.proposals.splice(0)) {
      const result = this.apply([command], entryTerm).results[0];
      if (result !== undefined) onOutcome({ ok: true, result });
    }
  }

  ticks(count: number, stalled: boolean = false): void {
    for (let i = 0; i < count; i++) {
      this.leases.tick(++this.tick, stalled && i === 0);
      this.runTurns();
    }
  }
}

describe('LeaseService', () => {
  let bench: Bench;

  beforeEach(() => {
    bench = new Bench();
    bench.leases.lead(term);
    bench.register('one');
  });

  it('piggybacks renewals only if the TTL is at least twenty heartbeats', async () => {
    // A lease lasts one tick longer than its TTL, so these are 39 and 40 ticks, at two ticks per heartbeat.
    for (const [id, ttlMs] of [
      ['short', 1_900],
      ['long', 1_950],
    ] as const) {
      const name = { namespace: 'default', service: 's', id };
      const lifetime = { kind: 'ttl', ttlMs } as const;
      bench.run({ kind: 'register', name, spec: new Uint8Array([1]), lifetime, ifAbsent: false, ifIncarnation: 0 });
    }
    const renewals = [[2], [3], [2, 3], [3, 99]].map((leaseIds) => bench.leases.renew(leaseIds));
    for (const round of bench.rounds) round.confirm();
    await Promise.all(renewals);
    expect(bench.patience).toEqual([false, true, false, true]);
  });

  it('gives many renewals within one tick a round of their own', () => {
    const renew = (count: number): void => void bench.leases.renew(Array.from({ length: count }, () => 99));
    for (const count of [
      leaseServiceLimits.piggybackedRenewalsMax - 1,
      1,
      leaseServiceLimits.piggybackedRenewalsMax - 1,
    ])
      renew(count);
    bench.ticks(1);
    renew(1);
    expect(bench.patience).toEqual([true, false, true, true]);
  });

  it('expires an unrenewed lease on time, and removes its instance', () => {
    bench.ticks(ttlTicks);
    expect(bench.proposals).toEqual([]);
    bench.ticks(1);
    bench.commitProposals();
    expect(bench.state.counts()).toMatchObject({ instances: 0, leases: 0 });
  });

  it('keeps the lease of a session without a time to live, until the session is destroyed', () => {
    bench.apply([], term);
    bench.state.apply({ index: bench.state.position.index + 1, term, data: new Uint8Array(0), featureLevel: 8 });
    bench.run({ kind: 'grant-lease', ttlMs: ttlTicks * 50 });
    const session = { leaseId: 2, namespace: 'default', lockDelayMs: 0, deletesKeys: false, about: '{}' };
    const open = (ttlMs: number): void => {
      const command = encodeKeyCommand({ kind: 'open-session', ...session, ttlMs });
      bench.run({ kind: 'change-table', table: 'config', command });
    };
    open(0);
    bench.ticks(5 * ttlTicks);
    bench.commitProposals();
    expect(bench.state.lease(2)).toMatchObject({ ended: false });
    open(10_000);
    bench.ticks(2 * ttlTicks);
    bench.commitProposals();
    expect(bench.state.lease(2)).toBeUndefined();
  });

  it('acknowledges a renewal after a fresh quorum round, and counts the TTL from its arrival', async () => {
    bench.ticks(10);
    const renewal = bench.leases.renew([1]);
    let response: RenewResult[] | undefined;
    void renewal.then((results) => {
      response = results;
    });
    await Promise.resolve();
    expect(response).toBeUndefined();
    expect(bench.rounds).toHaveLength(1);
    bench.ticks(5);
    bench.rounds[0]?.confirm();
    expect(await renewal).toEqual([{ leaseId: 1, status: 'renewed', ttlMs: 1_000 }]);
    bench.ticks(ttlTicks - 5);
    expect(bench.proposals).toEqual([]);
    bench.ticks(6);
    expect(bench.proposals).toHaveLength(1);
  });

  it('answers unavailable if no quorum confirms, and if it does not lead', async () => {
    const renewal = bench.leases.renew([1]);
    bench.rounds[0]?.fail();
    expect(await renewal).toEqual([{ leaseId: 1, status: 'unavailable', ttlMs: 0 }]);
    bench.leases.follow();
    expect(await bench.leases.renew([1])).toEqual([{ leaseId: 1, status: 'unavailable', ttlMs: 0 }]);
  });

  it('answers unavailable to a renewal during which it stopped leading, even if the round succeeds later', async () => {
    const renewal = bench.leases.renew([1]);
    bench.leases.follow();
    bench.leases.lead(term + 1);
    bench.rounds[0]?.confirm();
    expect(await renewal).toMatchObject([{ status: 'unavailable' }]);
  });

  it('reports a missing lease as unknown, also after a quorum round', async () => {
    const renewal = bench.leases.renew([77]);
    bench.rounds[0]?.confirm();
    expect(await renewal).toEqual([{ leaseId: 77, status: 'unknown', ttlMs: 0 }]);
  });

  it('holds the renewal of an expiring lease, and reports unknown if the expiry commits', async () => {
    bench.ticks(ttlTicks + 1);
    const renewal = bench.leases.renew([1]);
    bench.rounds[0]?.confirm();
    await Promise.resolve();
    bench.commitProposals();
    expect(await renewal).toMatchObject([{ status: 'unknown' }]);
  });

  it('holds the renewal of an expiring lease, and renews it if the expiry has no effect', async () => {
    bench.ticks(ttlTicks + 1);
    const renewal = bench.leases.renew([1]);
    bench.rounds[0]?.confirm();
    await Promise.resolve();
    // The entry's term differs from the command's, so the proposer was no longer the leader.
    bench.commitProposals(term + 1);
    expect(await renewal).toMatchObject([{ status: 'renewed' }]);
    expect(bench.state.counts().instances).toBe(1);
  });

  it('gives every lease its full TTL on becoming leader', () => {
    bench.ticks(15);
    bench.leases.follow();
    bench.leases.lead(term + 1);
    bench.ticks(ttlTicks);
    expect(bench.proposals).toEqual([]);
    bench.ticks(1);
    expect(bench.proposals).toHaveLength(1);
  });

  it('expires nothing after a stall until a new round confirms leadership', async () => {
    bench.ticks(1, true);
    bench.ticks(ttlTicks * 2);
    expect(bench.proposals).toEqual([]);
    bench.rounds.at(-1)?.confirm();
    await Promise.resolve();
    await Promise.resolve();
    bench.ticks(1);
    expect(bench.proposals).toHaveLength(1);
  });

  it('tries again after a stall when the confirming round fails', async () => {
    bench.ticks(1, true);
    bench.rounds[0]?.fail();
    await Promise.resolve();
    await Promise.resolve();
    // The retry waits for a tick; an immediately rejected barrier would otherwise cause a busy loop.
    expect(bench.rounds).toHaveLength(1);
    bench.ticks(1);
    expect(bench.rounds).toHaveLength(2);
  });

  it('retries a rejected expiry', () => {
    bench.ticks(ttlTicks + 1);
    const first = bench.proposals.splice(0)[0];
    bench.leases.renew([1]).catch(() => undefined);
    first?.onOutcome({
      ok: true,
      result: { kind: 'refused', revision: 1, reason: 'OVERLOADED', message: '', field: '' },
    });
    bench.ticks(2);
    expect(bench.proposals).toHaveLength(1);
  });

  it('does not renew a lease whose expiry is in doubt, and times out waiting renewals', async () => {
    bench.ticks(ttlTicks + 1);
    const end = bench.proposals.splice(0)[0];
    end?.onOutcome({ ok: false, error: new RollcallError('OUTCOME_UNKNOWN', '') });
    const renewal = bench.leases.renew([1]);
    bench.rounds[0]?.confirm();
    await Promise.resolve();
    bench.ticks(38);
    await expect(Promise.race([renewal, Promise.resolve('open')])).resolves.toBe('open');
    bench.ticks(1);
    expect(await renewal).toEqual([{ leaseId: 1, status: 'unavailable', ttlMs: 0 }]);
    expect(bench.proposals).toEqual([]);
    if (end !== undefined) bench.apply([end.command]);
    expect(bench.state.counts()).toMatchObject({ instances: 0, leases: 0 });
  });

  it('limits proposals in flight, and continues as they complete', () => {
    const more = leaseServiceLimits.proposalsMax + 10;
    for (let i = 0; i < more; i++) bench.run({ kind: 'grant-lease', ttlMs: 1_000 });
    bench.ticks(ttlTicks + 20);
    expect(bench.proposals).toHaveLength(leaseServiceLimits.proposalsMax);
    bench.commitProposals();
    bench.ticks(1);
    expect(bench.proposals).toHaveLength(11);
    bench.commitProposals();
    expect(bench.state.counts().leases).toBe(0);
  });

  it('loads many leases over several turns with full TTL, and a renewed one immediately', async () => {
    bench.leases.follow();
    const count = 2 * leaseServiceLimits.leasesPerTurnMax + 5;
    for (let i = 0; i < count; i++) bench.run({ kind: 'grant-lease', ttlMs: ttlTicks * 50 });
    bench.leases.lead(term);
    const renewal = bench.leases.renew([count, count + 2]);
    bench.rounds.at(-1)?.confirm();
    expect((await renewal).map(({ status }) => status)).toEqual(['renewed', 'unknown']);
    // No lease expires early, whether it was loaded first or later.
    bench.ticks(ttlTicks);
    expect(bench.proposals).toEqual([]);
    bench.ticks(10);
    bench.commitProposals();
    bench.ticks(10);
    bench.commitProposals();
    expect(bench.state.counts().leases).toBe(0);
  });

  it('pauses queued expiries after a stall until a quorum confirms leadership', async () => {
    for (let i = 0; i < leaseServiceLimits.expiriesPerTurnMax + 10; i++)
      bench.run({ kind: 'grant-lease', ttlMs: ttlTicks * 50 });
    for (let i = 0; i <= ttlTicks; i++) bench.leases.tick(++bench.tick, false);
    expect(bench.proposals).toHaveLength(leaseServiceLimits.expiriesPerTurnMax);
    bench.leases.tick(++bench.tick, true);
    bench.runTurns();
    expect(bench.proposals).toHaveLength(leaseServiceLimits.expiriesPerTurnMax);
    bench.rounds.at(-1)?.confirm();
    await Promise.resolve();
    await Promise.resolve();
    bench.ticks(2);
    expect(bench.proposals).toHaveLength(leaseServiceLimits.expiriesPerTurnMax + 11);
  });

  it('randomizes the lease id range once, as soon as the feature level allows it', () => {
    const { state } = bench;
    bench.ticks(1);
    expect(bench.proposals).toEqual([]);
    const featureLevel = featureLevels['lease-ids-drawn'];
    state.apply({ index: state.position.index + 1, term, data: new Uint8Array(0), featureLevel });
    bench.ticks(2);
    expect(bench.proposals).toHaveLength(1);
    // The proposal is rejected, as in a leader change, and is retried.
    bench.proposals.splice(0)[0]?.onOutcome({ ok: false, error: new RollcallError('NOT_PROPOSED', '') });
    bench.ticks(1);
    bench.commitProposals();
    const first = state.nextLeaseId;
    expect(first).toBeGreaterThanOrEqual(2 ** 32);
    expect(first).toBeLessThan(2 ** 52);
    bench.run({ kind: 'grant-lease', ttlMs: ttlTicks * 50 });
    expect(state.lease(first)).toMatchObject({ ended: false });
    expect(state.lease(1)).toMatchObject({ ended: false });
    bench.ticks(2);
    expect(bench.proposals).toEqual([]);
  });

  it('retries an immediately rejected removal at the next tick', () => {
    bench.leases.follow();
    bench.run({ kind: 'grant-lease', ttlMs: 1_000 });
    for (let i = 0; i < 1_001; i++) {
      const name = { namespace: 'default', service: 'big', id: `i${i}` };
      const lifetime = { kind: 'lease', leaseId: 2 } as const;
      bench.run({ kind: 'register', name, spec: new Uint8Array([1]), lifetime, ifAbsent: false, ifIncarnation: 0 });
    }
    bench.run({ kind: 'revoke-lease', leaseId: 2 });
    bench.refuseAtOnce = true;
    bench.leases.lead(term + 1);
    bench.ticks(2);
    expect(bench.refusals).toBe(3);
    bench.refuseAtOnce = false;
    bench.ticks(1);
    expect(bench.proposals).toHaveLength(1);
  });

  it('continues removing the instances of a large lease until none is left', () => {
    bench.run({ kind: 'grant-lease', ttlMs: 1_000 });
    for (let i = 0; i < 2_500; i++) {
      bench.run({
        kind: 'register',
        name: { namespace: 'default', service: 'big', id: `i${i}` },
        spec: new Uint8Array([1]),
        lifetime: { kind: 'lease', leaseId: 2 },
        ifAbsent: false,
        ifIncarnation: 0,
      });
    }
    bench.ticks(ttlTicks + 1);
    let entries = 0;
    while (bench.proposals.length > 0) {
      entries++;
      bench.commitProposals();
    }
    expect(bench.state.counts()).toMatchObject({ instances: 0, leases: 0 });
    expect(entries).toBe(3);
  });
});
