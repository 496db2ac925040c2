// Roots, rules and seen callers at their limits: a command that cannot be applied would stop every member.
import { expect, it } from 'vitest';
import {
  encodePolicyCommand,
  policyOf,
  policyTableLimits,
  trustName,
} from '../../../src/core/state-machine/tables/policy-table.ts';
import {
  encodeSeenCommand,
  seenCallersOf,
  seenLimits,
  type StoredCaller,
} from '../../../src/core/state-machine/tables/seen-table.ts';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import { identityLimits } from '../../../src/domain/limits/identity-limits.ts';
import { Driver, reload } from '../../kit/support/state-machine/driver.ts';

const name = { namespace: 'n'.repeat(apiLimits.namespaceBytesMax), service: 's'.repeat(apiLimits.serviceBytesMax) };
const target = `${name.namespace}/${name.service}`;
const idOf = (i: number, length: number): string => `spiffe://a/${i}-`.padEnd(length, 'x');

/** The state as a restarted member loads it. */
function stateAfter(table: string, commands: readonly Uint8Array[]) {
  const driver = new Driver();
  driver.raiseLevel(10);
  for (const command of commands) driver.apply({ kind: 'change-table', table, command });
  const records = [...driver.flush()].toSorted(([a], [b]) => (a < b ? -1 : 1));
  const { state, stateHash } = reload(new Map(records), driver.state.position);
  expect(stateHash).toBe(driver.state.stateHash());
  return state.table(table);
}

it('stores the largest rule and roots', () => {
  const callers = Array.from({ length: policyTableLimits.callersMax }, (_, i) => idOf(i, 400));
  const clusterId = 'c'.repeat(64);
  const rule = {
    kind: 'callers',
    mode: 'enforce',
    identity: idOf(0, 400),
    callers,
    serverName: 'a',
    clusterId,
  } as const;
  const roots = Array.from({ length: policyTableLimits.rootsMax }, (_, i) =>
    `${i}`.repeat(identityLimits.rootBytesMax),
  );
  const trust = { kind: 'trust', roots, domain: 'a', lifetimeMs: identityLimits.lifetimeMsMax, clusterId } as const;
  const table = stateAfter('policies', [
    encodePolicyCommand({ kind: 'set-if', ...name, policy: rule, revision: 0 }),
    encodePolicyCommand({ kind: 'set-if', ...trustName, policy: trust, revision: 0 }),
  ]);
  expect([policyOf(table, 'callers', name)?.policy, policyOf(table, 'trust', trustName)?.policy]).toEqual([
    rule,
    trust,
  ]);
});

it.each([
  [40, seenLimits.identitiesMax],
  [400, Math.floor(seenLimits.namesLengthMax / 400)],
])('keeps the latest callers within the limits, with ids of %i bytes', (length, identities) => {
  const { addressesMax, identitiesMax } = seenLimits;
  const reportAt = (timeMs: number): StoredCaller[] =>
    Array.from({ length: identitiesMax + addressesMax }, (_, i) =>
      i < identitiesMax
        ? { proof: 'identity', name: idOf(1_000 * timeMs + i, length), timeMs, rejected: false }
        : { proof: 'plaintext', name: `fd00::${timeMs}:${i}`, timeMs, rejected: true },
    );
  const commands = [2, 1].map((timeMs) => encodeSeenCommand({ target, callers: reportAt(timeMs) }));
  const latest = reportAt(2);
  expect(seenCallersOf(stateAfter('seen', commands), target)).toEqual([
    ...latest.slice(0, identities),
    ...latest.slice(identitiesMax),
  ]);
  const forget = encodeSeenCommand({ target, callers: [] });
  expect(seenCallersOf(stateAfter('seen', [forget, ...commands, forget]), target)).toEqual([]);
});
