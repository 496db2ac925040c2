import { describe, expect, it } from 'vitest';
import { Admission } from '../../../src/core/replica/serving/admission.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import type { Command } from '../../../src/core/state-machine/types.ts';
import { rejectionOf } from '../../kit/support/api/requests.ts';
import { command } from '../../kit/support/state-machine/driver.ts';

function leader() {
  const now = { ms: 0, storedBytes: 0, instances: 0, requests: 0, limitedBy: undefined as string[] | undefined };
  class State extends RegistryState {
    override get storedBytes(): number {
      return now.storedBytes;
    }

    override counts() {
      return { ...super.counts(), instances: now.instances };
    }

    override get rememberedRequests(): number {
      return now.requests;
    }
  }
  const state = new State();
  const admission = new Admission({
    clock: { monotonicMs: () => now.ms },
    calls: { pendingBytes: 0 },
    fullDisk: { rejection: undefined },
    memory: {
      get limitedBy() {
        return now.limitedBy;
      },
      pendingBytesMax: Infinity,
      received: () => undefined,
    },
    state: () => state,
    stateBytesMax: 1_000,
  });
  /** How many new leases the leader accepts in a row. */
  const accepted = (sender: Partial<Command>, countMax: number): number => {
    const grant = command({ kind: 'grant-lease', ttlMs: 60_000 }, sender);
    let count = 0;
    while (count < countMax && rejectionOf(() => admission.admit(grant, true)) === '') count++;
    return count;
  };
  return { accepted, now };
}

describe.each([{ storedBytes: 1_000 }, { limitedBy: ['a'] }])('a full cluster with %o', (full) => {
  it('has a reserve for each identity, which is refilled until the state has grown too much', () => {
    const { accepted, now } = leader();
    const [web, pay] = [{ actor: 'token:web' }, { actor: 'token:pay' }];
    Object.assign(now, full);
    expect([accepted({ actor: 'anonymous' }, 100), accepted(web, 100)]).toEqual([0, 64]);
    now.ms += 60_000;
    expect(accepted(web, 100)).toBe(64);
    Object.assign(now, { ms: now.ms + 60_000, instances: 512 });
    expect([accepted(web, 100), accepted(pay, 10)]).toEqual([0, 10]);
    now.instances = 1_024;
    expect(accepted(pay, 10)).toBe(0);
    Object.assign(now, { storedBytes: 0, limitedBy: undefined });
    expect(accepted(web, 100)).toBe(100);
    Object.assign(now, full);
    expect(accepted(web, 100)).toBe(64);
  });
});

it('reserves the rest of the request id table for light users', () => {
  const { accepted, now } = leader();
  const [busy, quiet] = [
    { origin: '10.0.0.1:5', requestId: 'a' },
    { origin: '10.0.0.2:5', requestId: 'b' },
  ];
  now.requests = 899_999;
  expect(accepted(busy, 20_000)).toBe(20_000);
  now.requests = 900_000;
  expect([accepted({ ...busy, origin: '10.0.0.1:6' }, 1), accepted(quiet, 20_000)]).toEqual([0, 10_000]);
  now.ms = 60_000;
  expect(accepted(busy, 1)).toBe(1);
});
