import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { filterOf } from '../../../src/frontends/consul/filter.ts';
import { BadRequest } from '../../../src/frontends/consul/parameters.ts';
import { entryOf, sample } from '../../../src/frontends/consul/shapes.ts';

const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port: 80 }];
const metadata = { version: '2', 'a.b': 'c' };
const spec = { service: 'web', id: 'web-1', endpoints, tags: ['v1', 'primary'], metadata };
const entry = entryOf({ spec }, true, { datacenter: 'dc1', at: () => 7 });

describe('?filter', () => {
  it.each([
    'Service.Meta.version == 2',
    'Service.Meta["a.b"] == c',
    '"v1" in Service.Tags',
    'v1 in Service.Tags and "primary" in Service.Tags',
    'Service.Tags contains `v1`',
    '"v9" not in Service.Tags',
    'Service.Tags not contains v9',
    'not (Service.ID == "web-2" or Service.ID == "web-3")',
    'Service.Port == 80 and Checks.Status == passing',
    'Service.Tags is not empty and Node.Meta is empty',
    'Service.Meta.missing != x',
    'Service.ID == nothing or Service.Service == web and Node.Address == 10.0.0.1',
  ])('matches an instance by %s', (text) => {
    expect(filterOf(text, sample)(entry)).toBe(true);
    expect(filterOf(`not (${text})`, sample)(entry)).toBe(false);
  });

  it.each([
    ['Service.Port == 80 and', 'found "the end", expected a name or a value'],
    ['Service.Porte == 80', 'Selector "Service.Porte" is not valid'],
    ['Service.ID', 'expected ==, !=, in, contains, is'],
    ['Service.ID == "web', 'at character 14'],
    ['(Service.ID == web', 'expected )'],
    ['Service.ID == web web', 'expected and, or'],
    [`${'('.repeat(40)}a == b`, 'more than 32 levels'],
    ['x'.repeat(5_000), 'longer than 4096 characters'],
  ])('rejects %s and names the problem', (text, problem) => {
    expect(() => filterOf(text, sample)).toThrow(problem);
  });

  it('rejects any invalid expression as a bad request', () => {
    const words = ['Service.ID', 'Service.Meta.x', 'Checks', '"v1"', '`', '"', '==', '!=', 'in', 'not', 'is', 'empty'];
    const more = ['and', 'or', '(', ')', 'contains', 'web', '[', '\\', '.', ' ', 'Node'];
    const texts = fc.array(fc.constantFrom(...words, ...more), { maxLength: 12 }).map((parts) => parts.join(' '));
    fc.assert(
      fc.property(texts, (text) => {
        try {
          expect(typeof filterOf(text, sample)(entry)).toBe('boolean');
        } catch (error) {
          expect(error).toBeInstanceOf(BadRequest);
        }
      }),
      { seed: 37, numRuns: 2_000 },
    );
  });
});
