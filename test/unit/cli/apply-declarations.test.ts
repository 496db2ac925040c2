import { describe, expect, it } from 'vitest';
import { FileError, textOf } from '../../../src/base/text/file-text.ts';
import { othersOf, parseDeclarations } from '../../../src/cli/apply/declarations.ts';
import { guardObstacle, hasSameEffect } from '../../../src/cli/apply/guarded-routes.ts';
import type { Comparing } from '../../../src/cli/apply/comparison.ts';
import { compareRoles, lockOutOf } from '../../../src/cli/apply/roles.ts';
import { objectText } from '../../../src/domain/applied.ts';
import type { Guard } from '../../../src/domain/routing/guarded-route.ts';
import { readText } from '../../kit/project/project.ts';
import { cliWith } from '../../kit/fixtures/run-cli.ts';

const parse = (text: string) => parseDeclarations(text, 'f', { namespace: 'default' });

async function valuesOf(text: string): Promise<Record<string, string>> {
  const { settings } = await parse(text);
  return Object.fromEntries(settings.map(({ key, value }) => [key, Buffer.from(value).toString()]));
}

describe('the files of apply', () => {
  it('keeps scalars as they were written', async () => {
    const texts = ['1.10', 'on', 'no', '007', '0x1F', '1e3', 'true', '1:30', '2024-01-01', '12345678901234567890123'];
    const values = await valuesOf(`settings:\n${texts.map((text) => `  ${text}: ${text}\n`).join('')}`);
    expect(values).toEqual(Object.fromEntries(texts.map((text) => [text, text])));
    const { enforcement, policies } = await parse(
      'policies: [{ service: 007, route: { 1.10: 5%, 1.1: 95 }, failOpen: off }]\nenforcement: on',
    );
    const shares = [
      { version: '1.10', percent: 5 },
      { version: '1.1', percent: 95 },
    ];
    expect(policies).toMatchObject([{ name: '007', value: { route: { shares } } }, { value: { failOpen: 'off' } }]);
    expect(enforcement).toMatchObject([{ mode: 'on' }]);
  });

  const plain = 'settings:\n  web/a: 1.10\n  web/b: |\n    é\n    two\n';
  it.each([
    ['Windows line ends', Buffer.from(plain.replaceAll('\n', '\r\n'))],
    ['a byte-order mark', Buffer.from(`\ufeff${plain}`)],
    ['UTF-16, as PowerShell writes it', Buffer.from(`\ufeff${plain}`, 'utf16le')],
    ['the markers of helm template', Buffer.from(`---\n# Source: a\n---\n# Source: b\n${plain}...\n`)],
    ['JSON with tabs', Buffer.from('{\n\t"settings": {"web": {"a": 1.10, "b": "\\u00e9\\ntwo\\n"}}\n}')],
    ['anchors', Buffer.from('x-web: &w { a: 1.10, b: other }\nsettings:\n  web: { <<: *w, b: "é\\ntwo\\n" }')],
  ])('reads a file with %s', async (_, bytes) => {
    expect(await valuesOf(textOf(bytes, 'f'))).toEqual({ 'web/a': '1.10', 'web/b': 'é\ntwo\n' });
  });

  it("gives a document's namespace to its objects, unless they name one", async () => {
    const text = 'namespace: a\npolicies: [{ service: s, zones: off }, { namespace: b, service: s, zones: off }]';
    expect(othersOf(await parse(`${text}\n---\nsettings: { k: v }`)).map(objectText)).toEqual([
      'zones a/s',
      'zones b/s',
      'setting default/k',
    ]);
  });

  const policy = (fields: string): string => `policies:\n- service: web\n  ${fields}`;
  it.each([
    ['setings: { a: b }', 'f:1: setings: is not a section of a file for `rollcall apply`; did you mean settings?'],
    ['apiVersion: v1\nkind: Service', 'f:2: kind: is not a section'],
    ['namespace: shop', 'declares no instance'],
    ['namespace: Shop\nsettings: { a: b }', 'f:1: namespace: the name: '],
    ['settings:', 'f:1: settings: is empty; write keys'],
    ['settings:\n  a: b\n  c:', 'f:3: settings.c: has no value; write ""'],
    ['settings:\n  a: [1]', 'f:2: settings.a: is a list'],
    ['settings:\n  a: { $base64: "!" }', 'f:2: settings.a: needs either $value'],
    ['settings:\n  a/.next: b', 'belongs to a release'],
    [`settings:\n  a: ${'x'.repeat(512 * 1024 + 1)}`, 'has more than 512 KiB'],
    ['settings:\n  a/b: 1\n  a: { b: 2 }', 'f:3: settings.a.b: setting default/a/b is already declared at f:2'],
    [`settings:\n  .schema: '{"properties": {"a": {"type": "integer"}}}'\n  a: x`, 'a: must be of type integer'],
    [policy('route: { a: 010 }'), 'f:3: policies[0].route.a: is "010"; write a whole number, 0 to 100, without'],
    [policy('route: { a: 60, b: 60 }'), 'f:3: policies[0].route: route.shares: add up to 120'],
    [policy('route: [a=10]'), 'write versions with their percentages'],
    [policy('reviewRouteAfter: 1d'), 'needs a route'],
    [policy('warmup: 90s'), 'f:3: policies[0].warmup: is not a known field; did you mean warmUp?'],
    [policy('warmUp: 90'), 'is "90"; write a duration with its unit'],
    [policy('warmUp: 2h'), 'f:3: policies[0].warmUp: warm_up.duration_ms: '],
    [policy('failOpen: yes'), 'is "yes"; write one of'],
    [policy('callers: { allow: [a] }'), 'f:3: policies[0].callers.mode: is missing'],
    [policy('callers: { mode: open, allow: [A B] }'), 'f:3: policies[0].callers: rule.callers[0]: '],
    [policy('namespace: a'), 'has no policy'],
    ['policies: [{ service: "*", zones: off }]', 'policies[0].zones: service: '],
    [
      'roles: [{ name: a, allow: [read,register=web], for: [] }]',
      'allow[0]: is not a rule; write VERBS=NAME, in quotes',
    ],
    ['roles: [{ name: a, allow: [write=web], for: [] }]', '"write" is not a verb'],
    ['roles: [{ name: a, allow: [], for: [cert: a] }]', 'for[0]: write a text, in quotes'],
    ['roles: [{ name: a, allow: [], for: [alice] }]', 'role.identities[0]: is "alice", must be'],
    ['enforcement: true', 'is "true"; write one of off, trial, on'],
    ['enforcement: on\n---\nenforcement: off', 'f:3: enforcement: enforcement of permissions is already declared'],
  ])('names the cause of mistake %#', async (text, problem) => {
    const error: unknown = await parse(text).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(FileError);
    expect((error as FileError).message).toContain(problem);
  });

  it('accepts the examples of the manual', async () => {
    const examples = [...readText('docs/operating/configuration-in-git.md').matchAll(/```yaml\n([^`]+)```/g)];
    const parsed = await Promise.all(examples.map(([, text = '']) => parse(text)));
    expect(parsed.map((each) => othersOf(each).length)).toEqual([4, 1, 14]);
  });

  it.each([
    ['', ['--prune', '--source', 's'], 'is empty, or has only comments'],
    ['---\n# Source: chart/a.yaml\n', ['--prune', '--source', 's', '--allow-empty'], 'is empty, or has only comments'],
    ['instances: []', ['--prune', '--source', 's', '--force'], 'add --allow-empty'],
    ['settings: { a: b }', ['--prune'], '--prune needs --source'],
    ['settings: { a: b }', ['--source', 'a/b'], '--source is not a valid name'],
    ['settings: { a: b }', ['--prune', '--source', 's', '--dry-run'], 'use --diff'],
  ])('rejects %j with %j before it contacts a member', async (text, flags, message) => {
    const { exitCode, stderr } = await cliWith(text, 'apply', '-f', '-', '--server', '127.0.0.1:1', ...flags);
    expect([exitCode, stderr]).toEqual([2, expect.stringContaining(message)]);
  });
});

describe('a route after its guard has ended', () => {
  const shares = (route: Record<string, number>) =>
    Object.entries(route).map(([version, percent]) => ({ version, percent }));

  it.each<[Guard['state'], object, object, Record<string, number>, boolean]>([
    ['rolled-back', { v1: 100 }, { v2: 0, v1: 100 }, { v1: 90, v2: 10 }, false],
    ['rolled-back', { v1: 100 }, { v2: 0, v1: 100 }, { v3: 10 }, false],
    ['rolled-back', { v1: 100 }, { v2: 0, v1: 100 }, { v0: 100 }, false],
    ['rolled-back', { v1: 100 }, { v2: 0, v1: 100 }, { v1: 90, v3: 10 }, true],
    ['rolled-back', {}, { v2: 0 }, { v2: 0, v3: 10 }, true],
    ['promoted', { v1: 100 }, { v2: 100 }, { v1: 100 }, false],
    ['promoted', { v1: 100 }, { v2: 100 }, { v1: 80, v2: 10, v3: 10 }, false],
    ['promoted', {}, { v2: 100 }, { v2: 10 }, false],
    ['promoted', { v1: 100 }, { v2: 100 }, { v2: 90, v3: 10 }, true],
  ])('%s from %j to %j: a file may set %j: %s', (state, former, present, wanted, isAllowed) => {
    const guard = { state, version: 'v2', former: shares({ ...former }) } as unknown as Guard;
    expect(guardObstacle(guard, shares({ ...present }), shares(wanted)) === undefined).toBe(isAllowed);
  });

  it('agrees with a file that leaves out only needless zeros', () => {
    expect(hasSameEffect(shares({ v2: 0, v1: 100 }), shares({ v1: 100 }))).toBe(true);
    expect(hasSameEffect(shares({ v2: 0, v1: 90 }), shares({ v1: 90 }))).toBe(false);
  });
});

it("counts the caller's groups when it looks for a lock-out", async () => {
  const names = ['user:a@example.com', 'group:Ops, Süd/1'];
  const roles = (identity: string) => parse(`roles: [{ name: ops, allow: [admin=*], for: ["${identity}"] }]`);
  const before = await roles('group:Ops, Süd/1');
  const stored = { roles: before.roles.map(({ role }) => role), enforcement: 'on' } as const;
  const comparing = { dropped: [] } as unknown as Comparing;
  const check = async (identity: string) =>
    lockOutOf(stored, compareRoles(await roles(identity), comparing, stored, names), names, 'you');
  await expect(check('user:a@example.com')).resolves.toBeUndefined();
  await expect(check('group:Ops')).resolves.toContain('this would lock you out');
});
