import { describe, expect, it } from 'vitest';
import { readChanges } from '../../../src/registry/api/registry/changes-page.ts';
import type { Registry } from '../../../src/core/state-machine/interfaces.ts';
import type { ChangeEvent } from '../../../src/core/state-machine/types.ts';
import { RegistryDriver, specOf } from '../../kit/doubles/registry-driver.ts';
import { responseOf } from '../../kit/support/api/methods.ts';

/** The default message size limit of gRPC clients. */
const clientBytesMax = 4 * 1024 * 1024;
const anything = { id: '', consistency: 'linearizable', minRevision: 0, pageSize: 0 } as const;
const query = { namespace: 'default', service: 'web', ...anything };
const header = {
  revision: Number.MAX_SAFE_INTEGER,
  member: 'm'.repeat(140),
  clusterId: 'c'.repeat(32),
  consistency: 'stale',
  ageMs: Number.MAX_SAFE_INTEGER,
} as const;

/** Registers `count` instances of about this many bytes at one revision. */
function registerTogether(driver: RegistryDriver, name: string, count: number, bytes: number): void {
  const items = Array.from({ length: count }, (_, i) => {
    const named = { namespace: 'default', service: 'web', id: `${name}-${i}` };
    return { name: named, spec: specOf(named, 'x'.repeat(bytes)), ifAbsent: false, ifIncarnation: 0, keepEqual: false };
  });
  driver.apply({ kind: 'batch-register', lifetime: { kind: 'persistent' }, items });
}

/** All pages, for a client that hands `next_before_revision` back. */
async function pagesOf({ state }: { readonly state: Registry }, id = ''): Promise<string[][]> {
  const pages: string[][] = [];
  for (let beforeRevision = 0; ;) {
    const page = readChanges(state, { ...query, id, beforeRevision }, () => true);
    const response = await responseOf('ListChanges', {
      registry: { listChanges: async () => ({ header, compactedRevision: 0, oldestTimeMs: 0, ...page }) },
    });
    expect(response.length).toBeLessThanOrEqual(clientBytesMax);
    pages.push(idsOf(page.changes));
    if (page.nextBeforeRevision === 0) return pages;
    beforeRevision = page.nextBeforeRevision;
    expect(pages.length).toBeLessThan(20);
  }
}

const idsOf = (changes: readonly ChangeEvent[]): string[] => changes.map(({ name }) => name.id);
/** The latest first. */
const ids = (name: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${name}-${count - 1 - i}`);

describe('a page of changes', () => {
  it('ends within a revision that is larger than a page, and the next one continues there', async () => {
    const driver = new RegistryDriver();
    driver.raiseLevel(7);
    registerTogether(driver, 'old', 2, 10);
    registerTogether(driver, 'large', 250, 60_000);
    registerTogether(driver, 'new', 2, 10);
    const pages = await pagesOf(driver);
    expect(pages.length).toBeGreaterThan(3);
    expect(pages.flat()).toEqual([...ids('new', 2), ...ids('large', 250), ...ids('old', 2)]);
    expect(await pagesOf(driver, 'large-7')).toEqual([['large-7']]);
  });

  it.each([2027, 2100])('is complete in a cluster that was restored in %i', async (year) => {
    const driver = new RegistryDriver();
    registerTogether(driver, 'old', 2, 10);
    registerTogether(driver, 'large', 1_000, 4_400);
    const first = (Date.UTC(year) / 1_000) * 2 ** 20;
    const state = {
      restored: { revision: first },
      position: { revision: first + driver.revision },
      latestChanges: (namespace: string, service: string, before: number) =>
        Array.from(driver.state.latestChanges(namespace, service, before - first), (event) => ({
          ...event,
          revision: first + event.revision,
        })),
    } as unknown as Registry;
    const pages = await pagesOf({ state });
    expect([pages.length, pages.flat()]).toEqual([2, [...ids('large', 1_000), ...ids('old', 2)]]);
    const before = (beforeRevision: number) => readChanges(state, { ...query, beforeRevision }, () => true).changes;
    expect([5, first, first + 2].map(before).map(idsOf)).toEqual([[], [], ids('old', 2)]);
  });

  it('has whole revisions if they fit', async () => {
    const driver = new RegistryDriver();
    registerTogether(driver, 'old', 60, 50_000);
    registerTogether(driver, 'new', 30, 50_000);
    expect(await pagesOf(driver)).toEqual([ids('new', 30), ids('old', 60)]);
  });

  it('begins before a revision that a user names', () => {
    const driver = new RegistryDriver();
    for (const id of ['a', 'b', 'c']) driver.register('web', id);
    const before = (beforeRevision: number): string[] =>
      idsOf(readChanges(driver.state, { ...query, beforeRevision }, () => true).changes);
    expect([1, 2, 4, 2 ** 52, Number.MAX_SAFE_INTEGER].map(before)).toEqual([
      [],
      ['a'],
      ['c', 'b', 'a'],
      ['c', 'b', 'a'],
      ['c', 'b', 'a'],
    ]);
  });
});
