import { expect, it } from 'vitest';
import { type Finding, finding, problemLimits } from '../../../src/registry/problems/finding.ts';
import { problemsOf } from '../../../src/registry/problems/grouping.ts';
import { listMessage } from '../../../src/registry/problems/messages.ts';
import { mostImportant, Tracker } from '../../../src/registry/problems/tracker.ts';

const down = (target: string, instance: string): Finding => finding('instances-down', { target, instance });

it('lists a condition once it has lasted, and one that returns as the same problem', () => {
  const tracker = new Tracker();
  let listed: Finding[] = [];
  const see = (seconds: number, holds: boolean): Finding[] =>
    (listed = tracker.next(listed, holds ? [down('default/web', 'a')] : [], () => true, seconds * 1_000));
  expect([see(1, true), see(6, false), see(11, true), see(16, true)].flat()).toEqual([]);
  expect(see(21, true)).toMatchObject([{ sinceMs: 11_000, endedMs: 0 }]);
  expect(see(26, false)).toMatchObject([{ endedMs: 26_000 }]);
  see(31, true);
  expect(see(41, true)).toMatchObject([{ sinceMs: 11_000, endedMs: 0, recurrences: 1 }]);
});

it.each([1, 256])('one namespace cannot crowd out another with ids of %d characters', (length) => {
  const { findingBytesMax, findingsMax } = problemLimits;
  const many = Array.from({ length: 2 * findingsMax }, (_, i) => down('a/web', String(i).padEnd(length, 'x')));
  const important = [finding('service-down', { target: 'a/db' }), down('z/web', '1')];
  const findings = mostImportant([...many, ...important], findingsMax);
  expect(findings.slice(0, 2)).toEqual(important);
  const bytes = listMessage.encode({
    findings,
    gaps: [],
    truncatedNamespaces: [],
    members: [],
    trend: [],
    uses: [],
    usuals: [],
    computedMs: 1,
    accessRevision: 0,
  });
  expect(bytes.length).toBeLessThan(findingBytesMax);
  expect(listMessage.decode(bytes).findings).toHaveLength(findings.length);
});

it('lets no name of a zone look like a command', () => {
  const fields = { target: 'default/web', zone: 'b `rollcall status`', suspectsZone: true };
  const [problem] = problemsOf(
    ['1', '2'].map((id) => finding('instances-down', { instance: id, host: id, ...fields })),
  );
  expect(problem?.next).toMatch(/^[^`]*`rollcall hosts --zone '/);
});

it('quotes the names in a suggested command', () => {
  const [problem] = problemsOf([finding('instances-slow', { target: 'shop/web', instance: '$(SERVICE)' })]);
  expect(problem?.next).toContain("`rollcall drain web --namespace shop --id '$(SERVICE)'`");
});
