import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { spelledOut } from '../../../src/cli/habits/spellings.ts';
import { yamlText } from '../../../src/cli/output/yaml-text.ts';
import { buildProgram } from '../../../src/cli/program.ts';
import { cli, testIo } from '../../kit/fixtures/run-cli.ts';

const program = buildProgram(testIo(), { command: undefined, quietErrors: true, done: () => {} });

function spelled(line: string, startsCommand = false): string {
  return spelledOut(program, line.split(' '), startsCommand).args.join(' ');
}

describe('spellings', () => {
  it.each([
    ['-n a services -o json', '--namespace a services --output json'],
    ['-na services -ojson', '--namespace a services --output json'],
    ['services -n=a -o=json', 'services --namespace a --output json'],
    ['-A config list', 'config list --all-namespaces'],
    ['services -Aowide', 'services --all-namespaces --output wide'],
    ['drain web --all --reason -now', 'drain web --all --reason=-now'],
    ['apply -f -old.yaml', 'apply --file=-old.yaml'],
    ['ns ls', 'namespaces'],
    ['drain list -A', 'drains --all-namespaces'],
    ['lock list', 'locks'],
    ['route rm web', 'route --remove web'],
    ['drain remove web --id a', 'drain --undo web --id a'],
    ['route list web', 'route web'],
    ['resolve shop/web', 'resolve shop/web --namespace shop'],
    ['route rm shop/web', 'route --remove shop/web --namespace shop'],
    ['export istio shop/web', 'export istio shop/web --namespace shop'],
    ['drain shop/web/a --for 1m', 'drain shop/web --namespace shop --id=a --for 1m'],
    ['deregister shop/web --id a', 'deregister shop/web --namespace shop --id a'],
    ['deregister shop/web', 'deregister shop/web --namespace shop'],
    ['drain web --qualified --id shop/a', 'drain web --id a --namespace shop'],
    ['config get --qualified shop/web/timeout', 'config get shop/web/timeout --namespace shop'],
    ['lock jobs/nightly --qualified', 'lock jobs/nightly --namespace jobs'],
  ])('`%s` means `%s`', (typed, meant) => {
    expect(spelled(typed)).toBe(meant);
  });

  it.each([
    'route remove v2=10',
    'route remove --guard v2',
    'route remove --reason web',
    'fail-open remove off',
    'drain remove --id web',
    'drain list --all',
    'drain web --all --reason -A',
    'policy list web --zones off',
    'config set ns list',
    'config get web/timeout',
    'resolve shop/web --namespace other',
    'resolve shop/web/a',
    'trace web --id eu/a',
    'drain shop/web/a --id b',
    'drain web --all --reason shop/web',
  ])('`%s` stays as it is', (typed) => {
    expect(spelled(typed)).toBe(typed);
  });

  it('leave a lock named list alone', () => {
    expect(spelled('lock list', true)).toBe('lock list');
  });
});

describe('a command of another tool', () => {
  it.each([
    ['members', 'rollcall cluster members'],
    ['kv put a 1', 'rollcall config set KEY VALUE'],
    ['kv get -recurse a', 'rollcall config list PREFIX'],
    ['get', 'rollcall services'],
    ['get svc -A', 'rollcall services'],
    ['get pods -o wide', 'rollcall discover SERVICE'],
    ['get cm timeout', 'rollcall config get KEY'],
    ['describe service/web', 'rollcall explain SERVICE'],
    ['delete pod web-1', 'rollcall deregister SERVICE --id ID'],
    ['delete role ci', 'rollcall role remove NAME'],
    ['diff -f a.yaml', 'rollcall apply --diff -f FILE'],
    ['logs -f web', 'rollcall history SERVICE'],
    ['config use-context prod', 'rollcall context use NAME'],
    ['config get-contexts', 'rollcall context list'],
    ['version --client', 'rollcall --version'],
    ['nodes', 'rollcall hosts'],
    ['drain web a', '--id web-1'],
    ['rollback web', 'rollcall route SERVICE VERSION=0'],
    ['join 127.0.0.1', 'rollcall cluster add'],
    ['start', 'rollcall dev'],
  ])('`%s` suggests `%s`', async (typed, suggested) => {
    const { exitCode, stderr } = await cli(...typed.split(' '));
    expect([exitCode, stderr]).toEqual([2, expect.stringContaining(`\`${suggested}\``)]);
    expect(stderr).not.toContain('Did you mean');
  });

  it.each([
    ['status -A', '-A is for services, discover'],
    ['deregister web --id a -o name', 'these commands print names: services'],
    ['services -o jsonpath={.a}', 'jq'],
    ['services -o xml', 'table, wide, json, yaml, name'],
  ])('`%s` says what exists', async (typed, text) => {
    const { exitCode, stderr } = await cli(...typed.split(' '));
    expect([exitCode, stderr]).toEqual([2, expect.stringContaining(text)]);
  });
});

describe('YAML', () => {
  const texts = [
    'on',
    'No',
    'y',
    'null',
    '~',
    '',
    ' a',
    '1.10',
    '0o17',
    '1:30',
    '1_000',
    'e3',
    '2031-05-17',
    '<<',
    '=',
  ];
  const unusual = [
    'a: b',
    '- a',
    '#a',
    'a\nb\n',
    '---',
    '\u001b[2J\u0085\u2028\ufeff\uffff',
    '\u{e0001}😀',
    'k'.repeat(2_000),
  ];

  it.each(['1.1', '1.2'] as const)('is read back as the same data in version %s', (version) => {
    const all = [...texts, ...unusual];
    const byText = Object.fromEntries(all.map((text) => [text, [text]]));
    const data = { all, byText, others: [1e-7, 1e21, 0.5, -3, true, null, [], {}, [[1, 2]], { a: { b: 1 }, c: [{}] }] };
    const text = yamlText(JSON.stringify(data));
    expect(parse(text, { version })).toEqual(data);
    expect(text).toMatch(/^[ -~\n😀]*$/u);
  });

  it('is the format of errors too', async () => {
    const { stderr } = await cli('discover', '-oyaml');
    expect(stderr).toMatch(/^---\nschema: rollcall.error.v1\n/);
    expect(parse(stderr)).toMatchObject({ exitCode: 2, field: 'service' });
  });
});
