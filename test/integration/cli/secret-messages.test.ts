// No message quotes a secret, whichever parser rejects it.
import { mkdirSync, writeFileSync } from 'node:fs';
import { inspect } from 'node:util';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { readConfigFiles } from '../../../src/agent/config/config-files.ts';
import { withoutCredentials } from '../../../src/base/text/secret-text.ts';
import { parseDeclarations } from '../../../src/cli/apply/declarations.ts';
import { parseKeys } from '../../../src/cli/config/key-file.ts';
import { schemaFaults } from '../../../src/client/config/schema-check.ts';
import { contextsIn } from '../../../src/sync/registries/kubernetes/kubeconfig.ts';
import { cases, firstSeed } from '../../kit/project/effort.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { cliWith } from '../../kit/fixtures/run-cli.ts';

const scratch = new Scratch();
const leak = /Hunter|31337/;

/** The whole error, with its causes. */
async function errorOf(read: () => unknown): Promise<string> {
  try {
    await read();
    return '';
  } catch (error) {
    return inspect(error, { depth: 5 });
  }
}

const checked = (header: string): string =>
  `service: a\nid: a\nendpoints: [m=http://127.0.0.1:1]\ncheck:\n  kind: http\n  headers:\n    - ${header}\n`;

it('quotes no part of a generated password that a template has put into a file', async () => {
  const signs = fc.string({ unit: fc.constantFrom(...'>|*&!%@`"\'\\#,[]{}?-$= \t\n“”é'.split('')), maxLength: 2 });
  const password = fc.tuple(signs, fc.constantFrom('Hunter', '31337'), signs, fc.constantFrom('', 'Hunter'), signs);
  const property = fc.property(password, async (parts) => {
    const text = parts.join('');
    // Outside quotes, such a line of a .env file is the next key, which an error must name.
    const hasNextKey = /\n\s*\w+\s*=/.test(text);
    const settings = [`a:\n  $value: ${text}\n  $secret: true`, `a: { $secret: true, $value: ${text} }`];
    const files = [
      ...settings.map((each) => `settings:\n${each.replace(/^/gm, '  ')}`),
      `{"settings": {"a": {"$value": "${text}", "$secret": true}}}`,
      checked(`name: X-Key\n      value: ${text}`),
      checked(`{ name: X-Key, value: "${text}" }`),
    ];
    const reads = [
      ...files.map((file) => () => parseDeclarations(file, 'f', { namespace: 'default' })),
      ...settings.map((file) => () => parseKeys(file, 'f', 'yaml', '')),
      ...(hasNextKey && text.includes('"') ? [] : [() => parseKeys(`A="${text}"`, 'f', 'env', '')]),
      ...(hasNextKey ? [] : (['env', 'docker'] as const)).map(
        (format) => () => parseKeys(`A=${text}`, 'f', format, ''),
      ),
    ];
    for (const read of reads) expect(await errorOf(read)).not.toMatch(leak);
  });
  await fc.assert(property, { seed: firstSeed, numRuns: cases(1_000) });
  expect(await errorOf(() => parseKeys('A="\\x\nHunter="', 'f', 'env', ''))).not.toMatch(leak);
});

it.each([
  ['a.hcl', 'token = Hunter2'],
  ['b.hcl', 'acl { token = "a" Hunter2 }'],
  ['c.json', '{"token": Hunter2}'],
])("quotes nothing of an agent's %s", async (name, text) => {
  mkdirSync(scratch.file(name));
  writeFileSync(scratch.file(`${name}/${name}`), text);
  const error = await errorOf(() => readConfigFiles([scratch.file(name)]));
  expect([error, leak.test(error)]).toEqual([expect.stringContaining('invalid'), false]);
});

it('quotes nothing of a kubeconfig', async () => {
  writeFileSync(scratch.file('kubeconfig'), 'users:\n  - user:\n      token: >Hunter2\n');
  const error = await errorOf(() => contextsIn([scratch.file('kubeconfig')]));
  expect([error, leak.test(error)]).toEqual([expect.stringContaining('not a valid kubeconfig'), false]);
});

it.each([
  ['{"properties":{"a":{"type":"integer","maximum":9}}}', 'a: is greater than 9'],
  ['{"const": Hunter2}', 'cannot be used'],
])('quotes no value for the schema %s', async (schema, cause) => {
  const faults = await schemaFaults([{ key: 'a', value: Buffer.from('31337') }], async () => Buffer.from(schema));
  expect([faults, leak.test(faults ?? '')]).toEqual([expect.stringContaining(cause), false]);
});

const url = `https://admin:Hunter2/${'x'.repeat(80)}@example.test`;
const token = `rct_Hunter${'x'.repeat(37)}`;
it.each([
  ['check -', `memberId: a\ndataDirectory: d\njoin: ["${url}"]\ntracing: { endpoint: "x${url}" }`],
  ['check -', `memberId: a\ndataDirectory: d\ntls: { key: "-----BEGIN PRIVATE KEY-----\\n${'Hunter'.repeat(200)}" }`],
  ['check -', `registries:\n  a: { kind: consul, servers: ["${url}"], proxy: "x${url}", passwordFile: 31337 }`],
  ['check -', `registry: { servers: ["${url}"] }\nlisten: "${url}"\nroutes: "${token}"`],
  ['check -', `service: a\nid: a\nendpoints: ["m=${url}"]\ncheck: "${url}"`],
  ['check -', checked('{ name: "Authorization: Hunter2", value: a }')],
  ['apply -f - --dry-run', checked('{ name: X-Key, value: Hunter2 }')],
  [`register a --endpoint m=${url}`, ''],
  [`services --server ${url}`, ''],
  ['services --server admin:Hunter2@127.0.0.1:1', ''],
  [`services --server 127.0.0.1:1 --token-file ${token}`, ''],
  ['services --password=Hunter2', ''],
  ['config set a -Hunter2 --secret', ''],
])('quotes no secret in `%s` %#', async (line, stdin) => {
  for (const format of ['table', 'json']) {
    const { stderr, stdout } = await cliWith(stdin, ...line.split(' '), '--output', format);
    expect([stdout + stderr !== '', stdout + stderr]).toEqual([true, expect.not.stringMatching(leak)]);
  }
});

it.each([
  'jwt:https://issuer.test:alice@example.com has no right',
  'user:alice@example.com: see https://example.com/a@b',
  'http://127.0.0.1:5556/auth?login_hint=a@b.c',
  'http://dex:5556?login_hint=a@b.c',
  'http://[::1]:5556/users/a@b.c',
  'https://login.test/authorize?client_id=a&state=b&code_challenge=c',
])('leaves %s as it is', (text) => {
  expect(withoutCredentials(text)).toBe(text);
});

it.each([
  ['https://u:p@a.test/?hint=a@b.c', 'https://***@a.test/?hint=a@b.c'],
  ['https://u:12/p@ss@a.test', 'https://***@a.test'],
  ['https://u:p?a=b@a.test', 'https://***@a.test'],
  ['https://a.test:1,https://token@b.test', 'https://a.test:1,https://***@b.test'],
  [`https://u:${'p'.repeat(2_000)}@a.test`, 'https://***@a.test'],
])('hides exactly the user and password of a URL %#', (text, shown) => {
  expect(withoutCredentials(text)).toBe(shown);
});
