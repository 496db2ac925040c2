import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { InvariantError } from '../../../src/base/assert.ts';
import { WireWriter } from '../../../src/base/encoding/wire-writer.ts';
import { compileFilter, matchAll } from '../../../src/core/filter/compile-filter.ts';
import type { InstanceFilter, InstanceStatus, MetadataCondition } from '../../../src/core/filter/types.ts';
import { parseVersion } from '../../../src/core/filter/version.ts';
import { isInRange, parseVersionRange } from '../../../src/core/filter/version-range.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { anyInstance } from './any-instance.ts';

const { v1 } = rollcall;
const statusNames: readonly InstanceStatus[] = ['STARTING', 'UP', 'DRAINING', 'DOWN'];

interface Spec {
  readonly id?: string;
  readonly endpoints?: { readonly name: string; protocol: string; address: string; port: number }[];
  readonly version?: string;
  readonly tags?: string[];
  readonly metadata?: Record<string, string>;
  readonly locality?: { readonly region?: string; readonly zone?: string };
  readonly status?: number;
}

function viewOf(spec: Spec): Uint8Array {
  const encoded = v1.InstanceSpec.encode({
    namespace: 'default',
    service: 'cart',
    id: 'cart-1',
    endpoints: [{ name: 'main', protocol: 'grpc', address: '10.0.0.1', port: 7400 }],
    weight: 100,
    ...spec,
  }).finish();
  return new WireWriter()
    .bytesPresent(1, encoded)
    .beginMessage(2)
    .uint(1, 7)
    .uint(2, 7)
    .uint(3, 9)
    .endMessage()
    .finish();
}

function matches(filter: Partial<InstanceFilter>, spec: Spec): boolean {
  return compileFilter({ ...anyInstance, ...filter }).matches(viewOf(spec));
}

/** Reference implementation on the decoded instance. */
function simplyMatches(filter: InstanceFilter, spec: Spec): boolean {
  const metadata = spec.metadata ?? {};
  const version = parseVersion(spec.version ?? '');
  const range = filter.versionRange === '' ? undefined : parseVersionRange(filter.versionRange);
  return (
    filter.tags.every((tag) => spec.tags?.includes(tag) === true) &&
    filter.metadata.every((condition) => {
      const value = metadata[condition.key];
      if (value === undefined) return false;
      return condition.operator === 'exists' || condition.values.includes(value);
    }) &&
    (range === undefined || (range.kind === 'range' && version !== undefined && isInRange(version, range.range))) &&
    (filter.zones.length === 0 || filter.zones.includes(spec.locality?.zone ?? '')) &&
    (filter.regions.length === 0 || filter.regions.includes(spec.locality?.region ?? '')) &&
    (!filter.callable || (spec.status || 2) === 2) &&
    (filter.statuses.length === 0 || filter.statuses.includes(statusNames[(spec.status || 2) - 1] ?? 'UP')) &&
    (filter.ids.length === 0 || filter.ids.includes(spec.id ?? 'cart-1')) &&
    (spec.endpoints ?? [{ protocol: 'grpc', address: '10.0.0.1', port: 7400 }]).some(
      ({ protocol, address, port }) =>
        (filter.addresses.length === 0 || filter.addresses.includes(address)) &&
        (filter.ports.length === 0 || filter.ports.includes(port)) &&
        (filter.protocols.length === 0 || filter.protocols.includes(protocol)),
    ) &&
    !filter.except.some((exception) => simplyMatches(exception, spec))
  );
}

const word = fc.constantFrom('a', 'b', 'c', 'aa', 'ab', 'ä', 'x'.repeat(127), 'x'.repeat(128), 'y'.repeat(127));
const key = fc.constantFrom('k', 'l', 'kk', 'ü');
const value = fc.constantFrom('', 'a', 'b', 'z'.repeat(200));
const protocol = fc.constantFrom('grpc', 'http', 'tcp');
const address = fc.constantFrom('10.0.0.1', '10.0.0.11', '::1', 'cart.example');
const port = fc.constantFrom(80, 7400, 65_535);
const endpoint = fc.record({ name: fc.constantFrom('main', 'http'), protocol, address, port });
const spec: fc.Arbitrary<Spec> = fc.record(
  {
    id: fc.constantFrom('cart-1', 'cart-2', 'cart-11'),
    endpoints: fc.array(endpoint, { minLength: 1, maxLength: 3 }),
    version: fc.constantFrom('', '1.0.0', '1.2.3', '2.0.0-rc.1', '2.0.0', 'v1.2.3', 'v1', 'latest'),
    tags: fc.uniqueArray(word, { maxLength: 4 }),
    metadata: fc.dictionary(key, value, { noNullPrototype: true }),
    locality: fc.record({ region: word, zone: word }, { requiredKeys: [] }),
    status: fc.integer({ min: 0, max: 4 }),
  },
  { requiredKeys: [] },
);
const condition: fc.Arbitrary<MetadataCondition> = fc.oneof(
  fc.record({ key, operator: fc.constant('equals'), values: fc.tuple(value) }),
  fc.record({ key, operator: fc.constant('in'), values: fc.array(value, { minLength: 1, maxLength: 3 }) }),
  fc.record({ key, operator: fc.constant('exists') }),
);
/** Usually empty; otherwise hardly any instance would match. */
function rarely<T>(nothing: T, something: fc.Arbitrary<T>): fc.Arbitrary<T> {
  return fc.oneof({ weight: 3, arbitrary: fc.constant(nothing) }, { weight: 1, arbitrary: something });
}
const conditions = fc.record({
  tags: rarely<string[]>([], fc.array(word, { minLength: 1, maxLength: 2 })),
  metadata: rarely<MetadataCondition[]>([], fc.array(condition, { minLength: 1, maxLength: 2 })),
  versionRange: rarely('', fc.constantFrom('*', '^1.0.0', '>=2.0.0-0', '1.2.3 || 2.x')),
  zones: rarely<string[]>([], fc.array(word, { minLength: 1, maxLength: 5 })),
  regions: rarely<string[]>([], fc.array(word, { minLength: 1, maxLength: 5 })),
  statuses: rarely<InstanceStatus[]>([], fc.array(fc.constantFrom(...statusNames), { minLength: 1, maxLength: 4 })),
  ids: rarely<string[]>([], fc.array(fc.constantFrom('cart-1', 'cart-2', 'cart'), { minLength: 1, maxLength: 2 })),
  addresses: rarely<string[]>([], fc.array(address, { minLength: 1, maxLength: 2 })),
  ports: rarely<number[]>([], fc.array(port, { minLength: 1, maxLength: 2 })),
  protocols: rarely<string[]>([], fc.array(protocol, { minLength: 1, maxLength: 2 })),
  callable: rarely(false, fc.constant(true)),
  except: fc.constant([]),
});
const filter: fc.Arbitrary<InstanceFilter> = fc
  .tuple(conditions, rarely<InstanceFilter[]>([], fc.array(conditions, { minLength: 1, maxLength: 2 })))
  .map(([one, except]) => ({ ...one, except: except.filter((exception) => compileFilter(exception) !== matchAll) }));

describe('a filter', () => {
  it('agrees with a reference implementation', async () => {
    let matched = 0;
    await fc.assert(
      fc.property(filter, spec, (one, instance) => {
        const expected = simplyMatches(one, instance);
        if (expected) matched++;
        expect(compileFilter(one).matches(viewOf(instance))).toBe(expected);
      }),
      { numRuns: 8_000, seed: 20_261_121 },
    );
    // Both outcomes must be common for the property to mean anything.
    expect(matched).toBeGreaterThan(1_000);
    expect(matched).toBeLessThan(7_000);
  });

  it('matches every instance if it is empty', () => {
    const filters = [
      anyInstance,
      { ...anyInstance, statuses: statusNames },
      { ...anyInstance, statuses: [...statusNames, 'UP' as const] },
    ];
    for (const one of filters) expect(compileFilter(one)).toBe(matchAll);
    expect(matchAll.key).toBe('');
    expect(matchAll.matches(viewOf({}))).toBe(true);
  });

  it('treats an instance without a status as UP', () => {
    expect([0, 1, 2, 3, 4].map((status) => matches({ statuses: ['UP'] }, { status }))).toEqual([
      true,
      false,
      true,
      false,
      false,
    ]);
    expect(matches({ statuses: ['UP'] }, {})).toBe(true);
    expect(matches({ statuses: ['DOWN', 'STARTING'] }, {})).toBe(false);
    expect(matches({ statuses: ['DOWN', 'STARTING'] }, { status: 4 })).toBe(true);
  });

  it('requires an exact match for every tag', () => {
    expect(matches({ tags: ['a', 'b'] }, { tags: ['b', 'x', 'a'] })).toBe(true);
    expect(matches({ tags: ['a', 'b'] }, { tags: ['a', 'x'] })).toBe(false);
    expect(matches({ tags: ['ab'] }, { tags: ['a', 'abc', 'b'] })).toBe(false);
    const sixteen = Array.from({ length: 16 }, (_, i) => `tag-${i}`);
    const all = Array.from({ length: 64 }, (_, i) => `tag-${i}`);
    expect(matches({ tags: sixteen }, { tags: all })).toBe(true);
    expect(matches({ tags: sixteen }, { tags: all.filter((tag) => tag !== 'tag-15') })).toBe(false);
  });

  it('requires every metadata condition, including several on one key', () => {
    const metadata = { team: 'core', canary: '', tier: '1' };
    const equals = (name: string, text: string): MetadataCondition => ({
      key: name,
      operator: 'equals',
      values: [text],
    });
    expect(matches({ metadata: [equals('team', 'core'), equals('tier', '1')] }, { metadata })).toBe(true);
    expect(matches({ metadata: [equals('team', 'core'), equals('team', 'edge')] }, { metadata })).toBe(false);
    expect(matches({ metadata: [{ key: 'canary', operator: 'exists' }] }, { metadata })).toBe(true);
    expect(matches({ metadata: [equals('canary', '')] }, { metadata })).toBe(true);
    expect(matches({ metadata: [equals('canary', '1')] }, { metadata })).toBe(false);
    expect(matches({ metadata: [equals('absent', '')] }, { metadata })).toBe(false);
    expect(matches({ metadata: [{ key: 'tier', operator: 'in', values: ['2', '1'] }] }, { metadata })).toBe(true);
    expect(matches({ metadata: [{ key: 'core', operator: 'exists' }] }, { metadata })).toBe(false);
  });

  it('reads metadata fields in any order, and skips unknown fields', () => {
    const pair = new WireWriter().string(2, 'core').uint(3, 9).string(1, 'team').finish();
    const encoded = new WireWriter().bytesPresent(8, pair).uint(99, 5).bytesPresent(100, new Uint8Array(300)).finish();
    const view = new WireWriter().bytesPresent(1, encoded).finish();
    const one = compileFilter({ ...anyInstance, metadata: [{ key: 'team', operator: 'equals', values: ['core'] }] });
    expect(one.matches(view)).toBe(true);
  });

  it('requires one endpoint to meet all endpoint conditions', () => {
    const endpoints = [
      { name: 'main', protocol: 'grpc', address: '10.0.0.1', port: 7400 },
      { name: 'http', protocol: 'http', address: '10.0.0.2', port: 80 },
    ];
    expect(matches({ addresses: ['10.0.0.2'], ports: [80, 81] }, { endpoints })).toBe(true);
    expect(matches({ addresses: ['10.0.0.1'], ports: [80] }, { endpoints })).toBe(false);
    expect(matches({ protocols: ['http'], ports: [7400] }, { endpoints })).toBe(false);
    expect(matches({ ids: ['cart-1'], protocols: ['grpc'] }, { endpoints })).toBe(true);
    expect(matches({ ids: ['cart'] }, { endpoints })).toBe(false);
  });

  it('excludes instances that match an exception', () => {
    const except = [
      { ...anyInstance, tags: ['canary'] },
      { ...anyInstance, zones: ['a'], statuses: ['DOWN' as const] },
    ];
    expect(matches({ except }, { tags: ['canary'] })).toBe(false);
    expect(matches({ except }, { tags: ['blue'], locality: { zone: 'a' } })).toBe(true);
    expect(matches({ except }, { locality: { zone: 'a' }, status: 4 })).toBe(false);
    expect(matches({ except, tags: ['blue'] }, {})).toBe(false);
  });

  it('matches zone and region', () => {
    const locality = { region: 'eu', zone: 'eu-1' };
    expect(matches({ zones: ['eu-2', 'eu-1'] }, { locality })).toBe(true);
    expect(matches({ zones: ['eu'] }, { locality })).toBe(false);
    expect(matches({ regions: ['eu'], zones: ['eu-1'] }, { locality })).toBe(true);
    expect(matches({ regions: ['us'], zones: ['eu-1'] }, { locality })).toBe(false);
    expect(matches({ zones: ['eu-1'] }, {})).toBe(false);
    expect(matches({ zones: ['eu-1'] }, { locality: { region: 'eu' } })).toBe(false);
  });

  it('matches versions consistently when the cache overflows', () => {
    const one = compileFilter({ ...anyInstance, versionRange: '1.x' });
    for (let i = 0; i < 200; i++) {
      expect(one.matches(viewOf({ version: `1.0.${i}` }))).toBe(true);
      expect(one.matches(viewOf({ version: `2.0.${i}` }))).toBe(false);
      expect(one.matches(viewOf({ version: '1.5.0' }))).toBe(true);
      expect(one.matches(viewOf({ version: 'unknown' }))).toBe(false);
    }
  });

  it('throws on an invalid version range', () => {
    expect(() => compileFilter({ ...anyInstance, versionRange: 'latest' })).toThrow(InvariantError);
  });
});

describe('the key of a filter', () => {
  it("keeps the first release's form if no newer field is used, since page tokens contain it", () => {
    expect(compileFilter({ ...anyInstance, tags: ['a'], versionRange: '1.2.3' }).key).toBe(
      '[["a"],[],[],[],[],"=1.2.3"]',
    );
  });

  it('is equal for equivalent filters', async () => {
    const shuffled = filter.chain((one) =>
      fc
        .tuple(
          fc.shuffledSubarray([...one.tags, ...one.tags], { minLength: 2 * one.tags.length }),
          fc.shuffledSubarray([...one.metadata], { minLength: one.metadata.length }),
          fc.shuffledSubarray([...one.zones], { minLength: one.zones.length }),
          fc.shuffledSubarray([...one.regions, ...one.regions], { minLength: 2 * one.regions.length }),
          fc.shuffledSubarray([...one.statuses], { minLength: one.statuses.length }),
        )
        .map(([tags, metadata, zones, regions, statuses]) => [
          one,
          { ...one, tags, metadata, zones, regions, statuses },
        ]),
    );
    await fc.assert(
      fc.property(shuffled, ([a, b]) => {
        expect(compileFilter(a ?? anyInstance).key).toBe(compileFilter(b ?? anyInstance).key);
      }),
      { numRuns: 2_000, seed: 20_261_121 },
    );
    const equals = compileFilter({ ...anyInstance, metadata: [{ key: 'k', operator: 'equals', values: ['v'] }] });
    const inOne = compileFilter({ ...anyInstance, metadata: [{ key: 'k', operator: 'in', values: ['v', 'v'] }] });
    expect(equals.key).toBe(inOne.key);
    expect(compileFilter({ ...anyInstance, versionRange: '^1.2' }).key).toBe(
      compileFilter({ ...anyInstance, versionRange: '>=1.2.0 <2.0.0-0' }).key,
    );
  });

  it('differs for filters that may match differently', async () => {
    await fc.assert(
      fc.property(filter, filter, fc.array(spec, { minLength: 5, maxLength: 5 }), (a, b, specs) => {
        const [one, other] = [compileFilter(a), compileFilter(b)];
        if (one.key !== other.key) return;
        for (const each of specs) expect(one.matches(viewOf(each))).toBe(other.matches(viewOf(each)));
      }),
      { numRuns: 2_000, seed: 20_261_121 },
    );
    const texts: readonly Partial<InstanceFilter>[] = [
      { tags: ['a'] },
      { zones: ['a'] },
      { regions: ['a'] },
      { tags: ['a', 'b'] },
      { tags: ['a,b'] },
      { tags: ['a","b'] },
      { metadata: [{ key: 'a', operator: 'exists' }] },
      { metadata: [{ key: 'a', operator: 'equals', values: [''] }] },
      { metadata: [{ key: 'a', operator: 'in', values: ['', 'b'] }] },
      { statuses: ['UP'] },
      { versionRange: '*' },
      { ids: ['a'] },
      { addresses: ['a'] },
      { ports: [1] },
      { protocols: ['a'] },
      { except: [{ ...anyInstance, tags: ['a'] }] },
      { except: [{ ...anyInstance, zones: ['a'] }] },
      {},
    ];
    expect(new Set(texts.map((one) => compileFilter({ ...anyInstance, ...one }).key)).size).toBe(texts.length);
  });
});
