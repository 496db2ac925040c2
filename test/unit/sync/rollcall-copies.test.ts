import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { candidateOf } from '../../../src/registry/routing/candidate.ts';
import { checkSpec } from '../../../src/registry/api/registry/parse-spec.ts';
import { must } from '../../../src/base/assert.ts';
import { callableSet } from '../../../src/domain/routing/callable-set.ts';
import { fromView, toSpec } from '../../../src/client/convert.ts';
import { choosableOf } from '../../../src/client/resolve/choosable.ts';
import type { InstanceInput } from '../../../src/client/types.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { type Copy, isUnusable } from '../../../src/sync/connector.ts';
import { copyInRollcall, copyOfInstance } from '../../../src/sync/registries/rollcall/rollcall-copies.ts';
import { cases, firstSeed } from '../../kit/project/effort.ts';

const { InstanceSpec, InstanceView } = rollcall.v1;
const naming = { name: 'there', service: 'web', from: 'Web' };
const endpoint = { name: 'main', protocol: 'http', address: '10.0.0.1', port: 80 };

it('the copy of any original is accepted by members and round-trips', async () => {
  const short = fc.oneof(fc.string({ unit: 'binary' }), fc.constantFrom('', '\ud800', '__proto__', '7', 'a-2', 'a'));
  const text = fc.oneof(
    { arbitrary: short, weight: 5 },
    { arbitrary: short.map((each) => each.repeat(300)), weight: 1 },
  );
  const original = fc.record({
    id: text,
    place: text,
    status: fc.constantFrom('up', 'starting', 'draining', 'down'),
    endpoints: fc.array(
      fc.record({
        name: text,
        protocol: text,
        address: fc.constantFrom('10.0.0.1', 'a.b'),
        port: fc.integer({ min: -1, max: 70_000 }),
      }),
      { maxLength: 20, size: 'max' },
    ),
    version: text,
    zone: text,
    weight: fc.double({ noNaN: true }),
    tags: fc.array(text, { maxLength: 80, size: 'max' }),
    metadata: fc.dictionary(text, text, { maxKeys: 80, size: 'max' }),
  });
  await fc.assert(
    fc.property(original, (given) => {
      const copy = copyInRollcall(given, naming);
      if (isUnusable(copy)) {
        expect(copy).toMatchObject({ reason: 'it has no port', isIntended: true });
        return;
      }
      const input = { ...(JSON.parse(copy.content) as InstanceInput), service: copy.service, id: copy.id };
      const { bytes } = checkSpec(InstanceSpec.encode(toSpec(input)).finish());
      const instance = fromView({ spec: InstanceSpec.decode(bytes) });
      expect(instance.metadata['rollcall-sync']).toBe('there');
      expect(copyOfInstance(instance)).toEqual(copy);
    }),
    { numRuns: cases(300), seed: firstSeed },
  );
});

it('an original with an unusable address is skipped with a reason', () => {
  const copy = copyInRollcall({ id: '1', status: 'up', endpoints: [{ ...endpoint, address: '0.0.0.0' }] }, naming);
  expect(copy).toMatchObject({
    reason: expect.stringMatching(/^its address is "0.0.0.0", which nobody can/),
    isIntended: true,
  });
});

it('members and clients ignore a copy if an original has the same address', () => {
  const viewOf = (id: string, more: object) => ({
    spec: toSpec({ service: 'web', id, endpoints: [endpoint], ...more }),
    meta: { incarnation: 5, createRevision: 5, modifyRevision: 5 },
  });
  const copy = viewOf('copy', { metadata: { a: 'b', 'rollcall-sync': 'there', z: '' } });
  const calledOf = (...views: readonly ReturnType<typeof viewOf>[]): readonly string[] => {
    const wanted = { endpoint: '', protocol: '' };
    const ofMember = views.map((view) => must(candidateOf(InstanceView.encode(view).finish(), wanted), 'candidate'));
    const ofClient = views.map((view) => choosableOf(fromView(view), endpoint));
    return [ofMember, ofClient].map((all) =>
      callableSet(all)
        .instances.map(({ id }) => id)
        .join(),
    );
  };
  expect(calledOf(copy)).toEqual(['copy', 'copy']);
  expect(calledOf(copy, viewOf('own', { metadata: { 'rollcall-synx': '' } }))).toEqual(['own', 'own']);
  expect(calledOf(copy, viewOf('own', { consul: '{}' }))).toEqual(['own', 'own']);
  expect(calledOf(copy, viewOf('own', { status: 'draining' }))).toEqual(['', '']);
});

it('a copy from Consul has its warning weight while a check warns', () => {
  const weightOf = (status: string): number => {
    const checks = [{ id: 'load', name: 'load', type: '', status }];
    const consul = { id: '1', node: { name: 'n1', address: '10.0.0.1' }, checks, warningWeight: 0 };
    const copy = copyInRollcall({ id: '1', status: 'up', endpoints: [endpoint], consul }, naming) as Copy;
    return choosableOf(fromView({ spec: toSpec(JSON.parse(copy.content) as InstanceInput) }), endpoint).weight;
  };
  expect(['passing', 'warning'].map(weightOf)).toEqual([100, 0]);
});
