import { describe, expect, it } from 'vitest';
import { applyLimits } from '../../../src/cli/apply/apply-limits.ts';
import { batchesOf } from '../../../src/cli/apply/apply-command.ts';
import { parseDeclarations } from '../../../src/cli/apply/declarations.ts';
import { checkUnique } from '../../../src/cli/apply/apply-file.ts';
import { FileError, formatFileProblem } from '../../../src/base/text/file-text.ts';
import { cli, cliWith } from '../../kit/fixtures/run-cli.ts';

const one = 'service: db\nid: a\nendpoints: [sql=postgres://10.0.0.9:5432]\n';

async function parseDeclared(text: string, file: string, namespace: string) {
  return (await parseDeclarations(text, file, { namespace })).instances;
}

async function problemsOf(text: string): Promise<string[]> {
  try {
    await parseDeclared(text, 'f.yaml', 'default');
  } catch (error) {
    if (error instanceof FileError) return error.problems.map(formatFileProblem);
    throw error;
  }
  return [];
}

describe('instance files', () => {
  it('keeps a metadata key that JavaScript treats specially', async () => {
    const [declared] = await parseDeclared(`${one}metadata: { __proto__: p, k: v }\n`, 'f.yaml', 'default');
    expect(Object.entries(declared?.instance.metadata ?? {})).toEqual([
      ['__proto__', 'p'],
      ['k', 'v'],
    ]);
  });

  it('reads one instance, many documents, lists, and JSON', async () => {
    const item = `- ${one.trim().replaceAll('\n', '\n  ')}\n  namespace: other\n`;
    const list = `---\n# nothing but a comment\n---\ninstances:\n${item}`;
    const json = JSON.stringify({
      service: 'q',
      id: 'b',
      endpoints: [{ name: 'm', protocol: 'p', address: 'h', port: 1 }],
    });
    const declared = await parseDeclared(`${one}${list}---\n${json}`, 'f.yaml', 'default');
    expect(declared.map(({ instance, line, path }) => [instance.namespace, instance.service, line, path])).toEqual([
      ['default', 'db', 1, ''],
      ['other', 'db', 8, 'instances[0]'],
      ['default', 'q', 13, ''],
    ]);
    expect(declared[0]?.instance).toEqual({
      namespace: 'default',
      service: 'db',
      id: 'a',
      endpoints: [{ name: 'sql', protocol: 'postgres', address: '10.0.0.9', port: 5432 }],
    });
  });

  it('reads concatenated JSON objects, as jq and --output json print them', async () => {
    const objects = ['a', 'b', 'c'].map((id) => ({ service: 's', id, endpoints: ['m=p://h:1'] }));
    const lines = objects.map((each) => JSON.stringify(each)).join('\n');
    const pretty = objects.map((each) => JSON.stringify(each, null, 2)).join('\n\n');
    const read = async (text: string) =>
      (await parseDeclared(text, 'f', 'n')).map(({ instance, line }) => [instance.id, line]);
    expect(await read(`${lines}\n`)).toEqual([
      ['a', 1],
      ['b', 2],
      ['c', 3],
    ]);
    expect((await read(pretty)).map(([id]) => id)).toEqual(['a', 'b', 'c']);
    expect((await read(`# All\n${lines}`)).map(([, line]) => line)).toEqual([2, 3, 4]);
    expect((await read(JSON.stringify(objects))).map(([id]) => id)).toEqual(['a', 'b', 'c']);
  });

  it('accepts "_" in a service name', async () => {
    const declared = await parseDeclared(one.replace('service: db', 'service: billing_db'), 'f', 'default');
    expect(declared.map(({ instance }) => instance.service)).toEqual(['billing_db']);
  });

  it('reads the output of `discover --output json`, ignoring server-assigned fields', async () => {
    const endpoints = [{ name: 'm', protocol: 'p', address: 'h', port: 1 }];
    const instance = { namespace: 'n', service: 's', id: 'a', endpoints, version: '', weight: 5, status: 'up' };
    const found = { ...instance, callable: true, incarnation: 3, leaseId: 0 };
    const text = JSON.stringify({ schema: 'rollcall.discover.v1', service: 's', revision: 3, instances: [found] });
    expect((await parseDeclared(text, 'f', 'default')).map((each) => each.instance)).toEqual([instance]);
  });

  it.each([
    ['', /^f\.yaml: declares no instance; write/],
    ['a: [', /^f\.yaml:1: is not valid YAML: /],
    ['service: a\nservice: b', /^f\.yaml:2: service: is a duplicate key/],
    ['text', /^f\.yaml:1: write an instance, or a list/],
    [`${one}prot: 1`, /^f\.yaml:4: prot: is not a field of an instance; write one of namespace, service/],
    [`${one}tag: [x]`, /^f\.yaml:4: tag: is not a field of an instance; did you mean tags\?$/],
    [one.replace('id: a', 'id: 007'), /^f\.yaml:2: id: is 007; write "007", because/],
    [one.replace('id: a', 'id: a/b'), /^f\.yaml:2: id: is "a\/b", must have/],
    [one.replace('id: a\n', ''), /^f\.yaml:1: id: is missing; write a text/],
    [one.replace('service: db', 'service: Db'), /^f\.yaml:1: service: is "Db"; write 1 to 128 of/],
    [`${one}namespace: a_b`, /^f\.yaml:4: namespace: is "a_b"; write 1 to 128 of a-z, 0-9, "-" and "\."$/],
    [
      one.replace(':5432', ''),
      /^f\.yaml:3: endpoints\[0\]: "sql=postgres:\/\/10\.0\.0\.9" is not a valid endpoint: it has no port; write/,
    ],
    [
      'service: a\nid: a\nendpoints:\n- name: m\n  protocol: p\n  address: h\n  port: 70000',
      /^f\.yaml:7: endpoints\[0\]\.port: write a whole number, 1 to 65535$/,
    ],
    ['service: a\nid: a\nendpoints: []', /^f\.yaml:3: endpoints: is empty/],
    [one.replace(/\[(.*)\]/, '$1'), /^f\.yaml:3: endpoints: write a list, such as/],
    [
      one.replace(/\[.*\]/, '[{ main: http://h }]'),
      /endpoints\[0\]: "main:http:\/\/h" is not a valid endpoint: .*write main=/,
    ],
    [`${one}metadata: { a: 1.10 }`, /^f\.yaml:4: metadata\.a: is 1\.10; write "1\.10"/],
    [`${one}metadata: { a: }`, /^f\.yaml:4: metadata\.a: is empty; write a text$/],
    [`${one}zone: !env ZONE`, /^f\.yaml:4: a word after "!" is not a supported tag;/],
    [`${one}weight: 1.5`, /^f\.yaml:4: weight: write a whole number/],
    [`${one}status: gone`, /^f\.yaml:4: status: write starting, up,/],
    [`${one}---\n${one}`, /^f\.yaml:5: default\/db\/a is already declared at f\.yaml:1; use another id/],
    [`instances: [1]\nmore: 1`, /^f\.yaml:2: more: is not a section of a file for `rollcall apply`; /],
    ['instances: [1]', /^f\.yaml:1: instances\[0\]: write an instance, with service, id and endpoints$/],
    ['instances: 1', /^f\.yaml:1: instances: write a list$/],
    [`${one}check: http://h/`, /^f\.yaml:4: check: "http:\/\/h\/" is not a health check; write .+ from the endpoint/],
    [`${one}check: { kind: icmp }`, /^f\.yaml:4: check\.kind: write tcp, http, grpc, ttl or host$/],
    [`${one}moreChecks: [tcp, { kind: icmp }]`, /^f\.yaml:4: moreChecks\[1\]\.kind: write tcp/],
    [
      `${one}moreChecks: [{ kind: tcp, paht: / }]`,
      /^f\.yaml:4: moreChecks\[0\]\.paht: is not a field of a check; did you mean path\?$/,
    ],
    [`${one}check: { kind: http, headers: [{ nam: a }] }`, /headers\[0\]\.nam: is not a field of a header; write name/],
    [`${one}check: { kind: tcp, paht: / }`, /^f\.yaml:4: check\.paht: is not a field of a check; did you mean path\?$/],
    [`${one}check: 7`, /^f\.yaml:4: check: write e\.g\. http:\/healthz, or/],
  ])('rejects %j with file, line and field', async (text, problem) => {
    expect((await problemsOf(text)).filter((line) => problem.test(line))).toHaveLength(1);
  });

  it('reads a check as a string or a mapping', async () => {
    const headers = [{ name: 'X-Token', value: 'abc' }];
    const parts = { kind: 'http', path: '/healthz', intervalMs: 5_000, port: 81, method: 'HEAD', headers };
    const texts = ['check: sql=http:/healthz', `check: ${JSON.stringify(parts)}`, ''];
    const checks = await Promise.all(
      texts.map(async (text) => (await parseDeclared(`${one}${text}`, 'f', 'n'))[0]?.instance),
    );
    expect(checks.map((instance) => instance?.check)).toEqual([
      { kind: 'http', endpoint: 'sql', path: '/healthz' },
      parts,
      undefined,
    ]);
    expect(checks[2]).not.toHaveProperty('check');
    const [several] = await parseDeclared(`${one}check: ttl\nmoreChecks: [host, sql=tcp]`, 'f', 'n');
    expect(several?.instance.moreChecks).toEqual([{ kind: 'host' }, { kind: 'tcp', endpoint: 'sql' }]);
  });

  it('accepts the example in the help', async () => {
    const { stdout } = await cli('apply', '--help');
    const [example = ''] = /^ {2}instances:\n(?: {4,}.+\n)+/m.exec(stdout) ?? [];
    const declared = (await parseDeclared(example, 'help', 'default')).map(({ instance }) => instance);
    expect(declared).toMatchObject([
      { id: 'db-1', metadata: { role: 'primary' } },
      { id: 'db-2', version: '16.4.0', check: { kind: 'tcp' } },
    ]);
  });

  it('lists all errors, up to a limit', async () => {
    const wrong = Array.from(
      { length: applyLimits.problemsShown + 5 },
      () => '- { service: a, id: a/b, endpoints: [x=y://h:1] }',
    );
    const { stderr } = await cliWith(`instances:\n${wrong.join('\n')}`, 'apply', '-f', '-');
    const problems = stderr.split('\n');
    expect(problems.filter((line) => line.includes('is "a/b"'))).toHaveLength(applyLimits.problemsShown);
    expect(problems[applyLimits.problemsShown]).toBe('and 5 more');
  });

  it('limits batches to 1,000 instances, or fewer if they are large', () => {
    const declared = (count: number, tag: string) =>
      Array.from({ length: count }, (_, i) => ({
        instance: { namespace: 'default', service: 'a', id: `${i}`, endpoints: [], tags: [tag] },
        file: 'f',
        line: 1,
        lineOf: () => 1,
        path: '',
      }));
    const sizes = (count: number, tag: string): number[] => batchesOf(declared(count, tag)).map(({ length }) => length);
    expect(sizes(0, '')).toEqual([]);
    expect(sizes(applyLimits.batchInstancesMax, '')).toEqual([1_000]);
    expect(sizes(applyLimits.batchInstancesMax + 1, '')).toEqual([1_000, 1]);
    const large = batchesOf(declared(40, 'x'.repeat(60_000)));
    expect(large.flat()).toHaveLength(40);
    for (const batch of large) {
      const bytes = batch.reduce((sum, { instance }) => sum + JSON.stringify(instance).length, 0);
      expect(bytes).toBeLessThanOrEqual(applyLimits.batchBytesMax);
    }
    expect(large.length).toBe(3);
  });

  it('rejects more instances than the limit', () => {
    const declared = Array.from({ length: applyLimits.instancesMax + 1 }, (_, i) => ({
      instance: { namespace: 'n', service: 's', id: `${i}`, endpoints: [] },
      file: 'f',
      line: 1,
      lineOf: () => 1,
      path: '',
    }));
    expect(() => checkUnique(declared)).toThrow(/100001 instances are declared, at most 100000 are allowed/);
    expect(() => checkUnique(declared.slice(1))).not.toThrow();
  });
});
