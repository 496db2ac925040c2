import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { filterOf } from '../../../src/frontends/consul/filter.ts';
import { InvalidFilter } from '../../../src/frontends/consul/filter-patterns.ts';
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
    'Service.Meta.missing != undefined and Service.Meta.missing is empty',
    'Service.Kind == "" and Service.Connect.Native == false and Service.Proxy.Upstreams is empty',
    'Service.ID matches `^web-\\d{1,3}$` and Service.ID matches "(?i)WEB-\\\\d"',
    'Service.Meta.missing matches x and Service.Meta.missing not matches x',
    'Service.ID not matches "^eb"',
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
    ['Service.ID matches "("', 'Failed to compile regular expression "("'],
    ['Service.ID matches "\\d"', 'write the pattern in backticks'],
    ['Service.Tags matches v1', 'Invalid match operator'],
    ['Service.ID matches "(abc){1000}"', 'more than 2000 characters'],
    ['Service.ID matches "a{1000}" or Service.ID matches "b{1000}"', 'more than 2000 characters'],
    ['x'.repeat(5_000), 'longer than 4096 characters'],
  ])('rejects %s and names the problem', (text, problem) => {
    expect(() => filterOf(text, sample)).toThrow(problem);
  });

  it('applies a negated operator to each element of a list', () => {
    const mixed = { Checks: [{ Status: 'passing' }, { Status: 'warning' }] };
    expect([mixed, entry].map(filterOf('Checks.Status != passing', sample))).toEqual([true, false]);
    expect(filterOf('not Checks.Status == passing', sample)(mixed)).toBe(false);
  });

  it('matches without backtracking, and limits the work for each entry', () => {
    const long = { Service: { ID: `${'a'.repeat(4_000)}!` } };
    expect(filterOf('Service.ID matches "^(a+)+$"', sample)(long)).toBe(false);
    expect([long, long].map(filterOf('Service.ID matches "a{400}"', sample))).toEqual([true, true]);
    expect(() => filterOf('Service.ID matches "a{600}"', sample)(long)).toThrow('too large for a field this long');
  });

  it('rejects any invalid expression without an internal error', async () => {
    const words = ['Service.ID', 'Service.Meta.x', 'Checks', '"v1"', '`', '"', '==', '!=', 'in', 'not', 'is', 'empty'];
    const more = ['and', 'or', '(', ')', 'contains', 'matches', 'web', '[', '\\', '.', ' ', 'Node'];
    const texts = fc.array(fc.constantFrom(...words, ...more), { maxLength: 12 }).map((parts) => parts.join(' '));
    await fc.assert(
      fc.property(texts, (text) => {
        try {
          expect(typeof filterOf(text, sample)(entry)).toBe('boolean');
        } catch (error) {
          expect(error).toBeInstanceOf(InvalidFilter);
        }
      }),
      { seed: 37, numRuns: 2_000 },
    );
  });
});
