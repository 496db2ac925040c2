// The default limits on the resources that sessions use on a member.
import { SeededRandom } from '../../../src/base/random.ts';
import { describe, expect, it } from 'vitest';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import { SessionHub } from '../../../src/registry/api/sessions/session-hub.ts';
import { SessionRenewals } from '../../../src/registry/api/sessions/session-renewals.ts';
import { SessionSlots } from '../../../src/registry/api/sessions/session-slots.ts';
import type { SessionCall, SessionSink } from '../../../src/registry/api/types.ts';
import { RollcallError } from '../../../src/domain/errors.ts';
import type { RenewResult } from '../../../src/core/replica/types.ts';
import type { CommandResult } from '../../../src/core/state-machine/types.ts';
import { ReplicaDouble } from '../../kit/doubles/replica-double.ts';
import { permissiveAccess } from '../../kit/doubles/permissive-access.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';

const sink: SessionSink = { send: () => undefined, end: () => undefined };
const caller = { actor: 'anonymous', origin: '127.0.0.1:9' };

/** Never completes a write, and records renewals. */
class SilentReplica extends ReplicaDouble {
  readonly renewals: (readonly number[])[] = [];

  override execute(): Promise<CommandResult> {
    return new Promise(() => undefined);
  }

  override renew(leaseIds: readonly number[]): Promise<readonly RenewResult[]> {
    this.renewals.push(leaseIds);
    return super.renew(leaseIds);
  }
}

describe('a member', () => {
  it('limits session streams to sessionStreamsMax, and frees a slot when one ends', () => {
    const replica = new SilentReplica();
    const onFatal = (error: unknown): never => {
      throw error;
    };
    const hub = new SessionHub({
      replica,
      clock: replica.clock,
      random: new SeededRandom(1),
      onFatal,
      access: permissiveAccess(),
      quotas: new Quotas(),
    });
    const open = (): SessionCall =>
      hub.open({ sessionId: 0, ttlMs: 5_000, requestId: '', attachment: 0, clusterId: '' }, sink, caller);
    const first = open();
    for (let i = 1; i < apiLimits.sessionStreamsMax; i++) open();
    expect(hub.streams).toBe(apiLimits.sessionStreamsMax);
    expect(open).toThrow(RollcallError);
    expect(open).toThrow('this member already has 50000 session streams, the maximum; use another member');
    first.close();
    expect(hub.streams).toBe(apiLimits.sessionStreamsMax - 1);
    open();
  });

  it('limits session writes in flight to sessionWritesInFlightMax, and queues the rest', async () => {
    const slots = new SessionSlots();
    for (let i = 0; i < apiLimits.sessionWritesInFlightMax; i++) await slots.enter();
    let entered = false;
    const next = slots.enter().then(() => (entered = true));
    for (let i = 0; i < 10; i++) await Promise.resolve();
    expect(entered).toBe(false);
    slots.leave();
    await next;
    expect([entered, slots.inFlight]).toEqual([true, apiLimits.sessionWritesInFlightMax]);
  });

  it('is full at sessionBytesQueuedMax queued bytes', () => {
    const slots = new SessionSlots();
    slots.addBytes(apiLimits.sessionBytesQueuedMax - 1);
    expect(slots.full).toBe(false);
    slots.addBytes(1);
    expect(slots.full).toBe(true);
  });

  it('renews at most sessionRenewalsMax sessions per batch', () => {
    const replica = new SilentReplica();
    const renewals = new SessionRenewals(replica, replica.clock);
    for (let id = 1; id <= apiLimits.sessionRenewalsMax + 1; id++) renewals.renew(id, () => undefined);
    replica.clock.advance(1);
    expect(replica.renewals.map((batch) => batch.length)).toEqual([apiLimits.sessionRenewalsMax, 1]);
  });
});
