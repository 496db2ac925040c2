import { expect, it } from 'vitest';
import type { TrustPolicy } from '../../../src/core/state-machine/tables/policy-table.ts';
import { trustRiskOf } from '../../../src/registry/api/issuer/root-changes.ts';
import { newRoot } from '../../kit/support/client/identities.ts';

const [old = '', next = ''] = (await Promise.all([newRoot('old'), newRoot('next')])).map((root) => root.certificate);
const trustOf = (...roots: string[]) => ({ roots }) as unknown as TrustPolicy;
const use = {
  id: 'id',
  subject: '',
  expiryTimeMs: 0,
  issuers: ['n1'],
  lacking: 0,
  lackingPrograms: [],
  dependent: 0,
  dependentPrograms: [],
};
const reports = {
  uses: [use, use],
  programs: 0,
  isSettled: true,
  behind: 0,
  stale: [] as string[],
  otherRoots: [] as string[],
  silentMembers: [] as string[],
};

it.each([{ isSettled: false }, { silentMembers: ['n2'] }])('only adds a root while reports may lack: %j', (gap) => {
  const riskOf = (present: TrustPolicy, changed: TrustPolicy, more = {}) =>
    trustRiskOf(present, changed, { ...reports, ...more }, Date.now());
  expect(riskOf(trustOf(old), trustOf(old, next), { ...gap, uses: [use] })).toBeUndefined();
  for (const changed of [trustOf(next, old), trustOf(old)]) {
    expect(riskOf(trustOf(old, next), changed)).toBeUndefined();
    expect(riskOf(trustOf(old, next), changed, gap)).toMatch(/have reported yet|are unknown: n2/);
  }
});

it('does not sign with a root that a lost relay may lack', () => {
  const riskOf = (changed: TrustPolicy) =>
    trustRiskOf(trustOf(old, next), changed, { ...reports, stale: ['p1'] }, Date.now());
  expect([riskOf(trustOf(next, old)), riskOf(trustOf(old))]).toEqual([
    expect.stringMatching(/not confirmed.*p1/),
    undefined,
  ]);
});

const [removed, current] = [
  { ...use, id: 'OLD', lacking: 7 },
  { ...use, id: 'NEW', dependent: 7 },
];

it.each<[string, string[] | undefined, string[], object, RegExp | undefined]>([
  ['unchanged roots', [old], [old], { uses: [current] }, undefined],
  ['before all have reported', [old], [old], { uses: [current], isSettled: false }, /have reported yet/],
  ['a removed root', [old], [old], { uses: [removed], otherRoots: ['NEW'] }, /root OLD.*they use NEW.*--replace/],
  ['a removed root beside the current', [old], [old, next], { uses: [removed, current] }, /not trust the root OLD/],
  ['a removed root that does not sign', [old, next], [next, old], { uses: [removed, current] }, /root OLD/],
  ['the current root alone', [old], [next], { uses: [removed, current] }, undefined],
  ['a root without issuers', [old], [next], { uses: [removed, { ...current, issuers: [] }] }, /no member has/],
  ['too few roots', [old], [old], { uses: [use], otherRoots: ['NEW'] }, /still use the root NEW/],
  ['a removed root after a loss of data', undefined, [old], { uses: [removed], otherRoots: ['NEW'] }, /root OLD/],
  ['the current root after a loss of data', undefined, [next], { uses: [current], isSettled: false }, undefined],
])('judges the confirmation of %s', (_name, restored, roots, given, risk) => {
  const present = restored && { ...trustOf(...restored), clusterId: 'former' };
  const changed = { ...trustOf(...roots), clusterId: 'this' };
  expect(trustRiskOf(present, changed, { ...reports, ...given }, Date.now())).toEqual(
    risk && expect.stringMatching(risk),
  );
});
