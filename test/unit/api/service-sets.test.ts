import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import { ServiceSets, type SetQuery } from '../../../src/registry/routing/service-sets.ts';
import { compileFilter, matchAll } from '../../../src/core/filter/compile-filter.ts';
import { registerBody, RegistryDriver, specOf } from '../../kit/doubles/registry-driver.ts';
import { cases } from '../../kit/project/effort.ts';
import { anyInstance } from '../filter/any-instance.ts';

/** Gives each instance its own port, since instances with the same address count as one. */
class Driver extends RegistryDriver {
  override register(service: string, id: string, text = ''): void {
    const name = { namespace: 'default', service, id };
    this.apply(Object.assign(registerBody(name), { spec: specOf(name, text, 1 + this.revision) }));
  }
}

function query(service: string, changes: Partial<SetQuery> = {}): SetQuery {
  return { namespace: 'default', service, endpoint: '', protocol: '', matcher: matchAll, ...changes };
}

/** Returns the set and its contents; a cached set has the same objects. */
function read(sets: ServiceSets, { state }: RegistryDriver, wanted: SetQuery) {
  const { callable, registered, set } = sets.of(state, wanted);
  return { ids: set.instances.map(({ id }) => id).toSorted(), callable, registered, set };
}

describe('ServiceSets', () => {
  it('matches a fresh read after random changes', async () => {
    const change = fc.record({
      service: fc.constantFrom('web', 'web2', 'db'),
      id: fc.constantFrom('a', 'b', 'c', 'd'),
      kind: fc.constantFrom('register', 'register', 'deregister', 'read', 'replace'),
    });
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 40 }), (changes) => {
        const driver = new Driver(5);
        const sets = new ServiceSets();
        for (const { service, id, kind } of changes) {
          if (kind === 'register') driver.register(service, id, `${driver.revision}`);
          else if (kind === 'deregister') driver.deregister(service, id);
          else if (kind === 'replace') {
            driver.replace();
            sets.clear();
          }
          if (kind === 'register' || kind === 'deregister') continue;
          const found = sets.of(driver.state, query(service));
          const anew = new ServiceSets().of(driver.state, query(service));
          const byId = (one: typeof found) => new Map(one.set.instances.map((instance) => [instance.id, instance]));
          expect(byId(found)).toEqual(byId(anew));
          expect([found.registered, found.callable]).toEqual([anew.registered, anew.callable]);
        }
      }),
      { numRuns: cases(200) },
    );
  });

  it('decodes only changed instances', () => {
    const driver = new Driver();
    const sets = new ServiceSets();
    for (const id of ['a', 'b', 'c']) driver.register('web', id);
    const first = read(sets, driver, query('web'));
    driver.register('db', 'x');
    expect(read(sets, driver, query('web')).set).toBe(first.set);
    driver.register('web', 'b', 'v2');
    const second = read(sets, driver, query('web'));
    expect(second.ids).toEqual(['a', 'b', 'c']);
    const kept = second.set.instances.filter((instance) => first.set.instances.includes(instance));
    expect(kept.map(({ id }) => id)).toEqual(['a', 'c']);
  });

  it('tells apart services, endpoints, protocols and filters', () => {
    const driver = new Driver();
    const sets = new ServiceSets();
    for (const id of ['a', 'b']) driver.register('web', id);
    const matcher = compileFilter({ ...anyInstance, ids: ['b'] });
    for (let i = 0; i < 2; i++) {
      expect(read(sets, driver, query('web')).ids).toEqual(['a', 'b']);
      expect(read(sets, driver, query('web', { matcher }))).toMatchObject({ ids: ['b'], registered: 1, callable: 1 });
      expect(read(sets, driver, query('web', { endpoint: 'main', protocol: 'grpc' })).ids).toEqual(['a', 'b']);
      expect(read(sets, driver, query('web', { endpoint: 'admin' }))).toMatchObject({ ids: [], registered: 0 });
      expect(read(sets, driver, query('web', { protocol: 'http' })).ids).toEqual([]);
      expect(read(sets, driver, query('we')).ids).toEqual([]);
    }
  });

  it(`caches the ${apiLimits.decodedSetsMax} most recently used sets (decodedSetsMax)`, () => {
    const driver = new Driver();
    const sets = new ServiceSets();
    const { decodedSetsMax } = apiLimits;
    driver.register('web', 'a');
    const nth = (i: number) => read(sets, driver, query('web', { prefer: [`p${i}`] })).set;
    const all = Array.from({ length: decodedSetsMax }, (_, i) => nth(i));
    expect(sets.instances).toBe(decodedSetsMax);
    expect(nth(0)).toBe(all[0]);
    nth(decodedSetsMax);
    expect(sets.instances).toBe(decodedSetsMax);
    expect(nth(0)).toBe(all[0]);
    expect(nth(1)).not.toBe(all[1]);
  });

  it('keeps decodedInstancesMax instances of all sets together', () => {
    const driver = new Driver();
    const sets = new ServiceSets();
    for (let i = 0; i < 100; i++) driver.register('web', `i${i}`);
    const nth = (i: number) => read(sets, driver, query('web', { prefer: [`p${i}`] })).set;
    const all = Array.from({ length: apiLimits.decodedInstancesMax / 100 }, (_, i) => nth(i));
    expect(sets.instances).toBe(apiLimits.decodedInstancesMax);
    nth(all.length);
    expect(sets.instances).toBe(apiLimits.decodedInstancesMax);
    expect(nth(1)).toBe(all[1]);
    expect(nth(0)).not.toBe(all[0]);
  });
});
