import { expect, it } from 'vitest';
import { checkGrowthLimits, rejectOnFullDisk, rejectOnFullMemory } from '../../../src/core/replica/rejections.ts';
import { encodePolicyCommand, policyTableName } from '../../../src/core/state-machine/tables/policy-table.ts';
import type { CommandBody } from '../../../src/core/state-machine/types.ts';
import { rejectionOf, specBytes } from '../../kit/support/api/requests.ts';
import { command, Driver, nameOf } from '../../kit/support/state-machine/driver.ts';

const up = { status: 2 };
const down = { status: 4 };
/** Adds this many bytes to an encoded spec. */
const padding = (bytes: number) => ({ metadata: { a: 'x'.repeat(bytes - 9) } });

it.each([
  ['accepts an instance that goes down with a reason', up, { ...down, ...padding(256) }, true],
  ['accepts its recovery', { ...down, ...padding(256) }, up, true],
  ['rejects a longer reason', up, { ...down, ...padding(257) }, false],
  ['rejects a recovery that adds data', down, { ...up, ...padding(200) }, false],
  ['accepts a weight of 0', up, { ...up, weight: 0 }, true],
  ['accepts an update that frees data', { ...up, ...padding(200) }, up, true],
  ['rejects other updates', down, { ...down, ...padding(200) }, false],
])('a full cluster %s', (_, before, after, isAccepted) => {
  const driver = new Driver();
  const name = nameOf('one');
  const lifetime = { kind: 'persistent' } as const;
  driver.apply({ kind: 'register', name, spec: specBytes(before), lifetime, ifAbsent: false, ifIncarnation: 0 });
  const operations = [{ kind: 'update', name, spec: specBytes(after), incarnation: 0 }] as const;
  const [{ spec }] = operations;
  const bodies: CommandBody[] = [
    { kind: 'write-session', sessionId: 1, attachment: 1, sequence: 1, operations },
    { kind: 'update', name, spec, incarnation: 1 },
    { kind: 'register', name, spec, lifetime, ifAbsent: false, ifIncarnation: 0 },
    { kind: 'batch-register', lifetime, items: [{ name, spec, ifAbsent: false, ifIncarnation: 0, keepEqual: true }] },
    { kind: 'change-instances', items: [{ kind: 'put', name, spec, ifRevision: 1 }] },
  ];
  for (const write of bodies.map((body) => command(body))) {
    const rejections = [
      () => rejectOnFullMemory(write, driver.state, ['a']),
      () => rejectOnFullDisk(write, driver.state, [{ memberId: 'a', freeBytes: 0 }]),
      () => checkGrowthLimits(write, driver.state, 1),
    ].map(rejectionOf);
    expect(rejections.map((reason) => reason === '')).toEqual([isAccepted, isAccepted, isAccepted]);
  }
});

it('a full cluster rejects only those changes of a rule that enlarge a long list of callers', () => {
  const driver = new Driver();
  const rule = (length: number): CommandBody => {
    const names = { identity: 'spiffe://a/web', serverName: '', clusterId: '' };
    const policy = { kind: 'callers', mode: 'enforce', callers: ['x'.repeat(length)], ...names } as const;
    const encoded = encodePolicyCommand({ kind: 'set', namespace: 'default', service: 'web', policy });
    return { kind: 'change-table', table: policyTableName, command: encoded };
  };
  const isAccepted = (length: number): boolean =>
    rejectionOf(() => rejectOnFullMemory(command(rule(length)), driver.state, ['a'])) === '';
  expect([4_096, 4_097].map(isAccepted)).toEqual([true, false]);
  driver.apply(rule(9_000));
  expect([8_000, 9_000, 9_001].map(isAccepted)).toEqual([true, true, false]);
});
