import { describe, expect, it } from 'vitest';
import { Admission } from '../../../src/core/replica/serving/admission.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import type { Command } from '../../../src/core/state-machine/types.ts';
import { refusalOf } from '../../kit/support/api/requests.ts';
import { command } from '../../kit/support/state-machine/driver.ts';

function leader() {
  const now = { ms: 0, storedBytes: 0, requests: 0, limitedBy: undefined as string[] | undefined };
  class State extends RegistryState {
    override get storedBytes(): number {
      return now.storedBytes;
    }

    override get rememberedRequests(): number {
      return now.requests;
    }
  }
  const state = new State();
  const admission = new Admission({
    clock: { monotonicMs: () => now.ms },
    calls: { pendingBytes: 0 },
    fullDisk: { refusal: undefined },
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
    while (count < countMax && refusalOf(() => admission.admit(grant, true)) === '') count++;
    return count;
  };
  return { accepted, now };
}

describe.each([{ storedBytes: 1_000 }, { limitedBy: ['a'] }])('a full cluster with %o', (full) => {
  it('has a reserve for each identity, which is limited in total and returns after a recovery', () => {
    const { accepted, now } = leader();
    const empty = { ...now };
    Object.assign(now, full);
    expect(accepted({ actor: 'anonymous' }, 100)).toBe(0);
    const teams = Array.from({ length: 17 }, (_, i) => accepted({ actor: `token:team-${i}` }, 100));
    expect(teams).toEqual([...Array.from({ length: 16 }, () => 64), 0]);
    Object.assign(now, empty);
    expect(accepted({ actor: 'token:team-0' }, 100)).toBe(100);
    Object.assign(now, full);
    expect(accepted({ actor: 'token:team-0' }, 100)).toBe(64);
  });
});

it('keeps the last request ids for callers that send few', () => {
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
