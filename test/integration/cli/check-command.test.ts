import { copyFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { jsonDocuments } from '../../../src/cli/output/json-documents.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { root } from '../../kit/project/project.ts';
import { cli, cliWith } from '../../kit/fixtures/run-cli.ts';

// Without a registry, a gateway waits for seconds before it reads its certificate.
const { scratch, servers } = await startCluster();
const single = readFileSync(join(root, 'cluster-configs/single.yaml'), 'utf8');
const instance = 'service: db\nid: a\nendpoints: [sql=postgres://10.0.0.9:5432]\n';

async function checked(...files: readonly string[]) {
  const { exitCode, stdout } = await cli('check', ...files, '--output', 'json');
  return { exitCode, ...jsonDocuments['rollcall.check.v1'].parse(JSON.parse(stdout)) };
}

describe('rollcall check', () => {
  it('accepts valid member and instance files, and reports their kind', async () => {
    const files = [scratch.write('member.yaml', single), scratch.write('db.yaml', instance)];
    const { exitCode, stdout } = await cli('check', ...files);
    expect([exitCode, stdout.split('\n')]).toEqual([
      exitCodes.ok,
      [
        expect.stringMatching(/member\.yaml: ok: configuration of member single, data in \/.*\.rollcall\/single$/),
        `${files[1]}: ok: 1 instance for \`rollcall apply\``,
        '',
      ],
    ]);
  });

  it('reads the certificates of a member', async () => {
    const folder = scratch.file('tls');
    await cli('init', '--members', 'a=127.0.0.1,b=127.0.0.1:7410,c=127.0.0.1:7420', '--directory', folder);
    const file = join(folder, 'a/member.yaml');
    expect(await checked(file)).toMatchObject({ exitCode: exitCodes.ok, files: [{ problems: [], warnings: [] }] });
    copyFileSync(join(folder, 'b/member.crt'), join(folder, 'a/member.crt'));
    const message = expect.stringMatching(/a\/member\.crt: belongs to member b; this member needs/);
    expect(await checked(file)).toMatchObject({ exitCode: exitCodes.usage, files: [{ problems: [{ message }] }] });
  });

  it('reports every error with its line and field, and exits with 2', async () => {
    const member = scratch.write(
      'wrong.yaml',
      single.replace('memberId: single', 'memberId: 7').replace('raft:', 'rafd:'),
    );
    const db = scratch.write('wrong-db.yaml', `${instance}weight: heavy\nzones: a\n`);
    const { exitCode, ok, files } = await checked(member, db, scratch.file('none.yaml'));
    expect([exitCode, ok]).toEqual([exitCodes.usage, false]);
    expect(files.map(({ kind, problems }) => [kind, ...problems.map(({ field }) => field)])).toEqual([
      ['member', 'memberId', 'rafd'],
      ['instances', 'weight', 'zones'],
      [null, null],
    ]);
    expect(files[1]?.problems[0]).toEqual({
      line: 4,
      field: 'weight',
      message: 'write a whole number, 0 to 1000000',
    });
    expect(files[2]?.problems[0]?.message).toBe('does not exist; name a file that can be read');
  });

  it('applies server-side validation', async () => {
    const long = scratch.write(
      'long.yaml',
      `instances:\n- ${instance.replaceAll('\n', '\n  ')}tags: [a, ${'t'.repeat(129)}]\n`,
    );
    const { files } = await checked(long);
    expect(files[0]?.problems).toEqual([
      { line: 5, field: 'instances[0].tags[1]', message: 'has 129 bytes, at most 128 are allowed' },
    ]);
  });

  it('reports warnings without failing', async () => {
    const two = single.replace(/^( {2}- id: single\n(?: {4}.*\n)+)/m, (first) => {
      return first + first.replace('single', 'other').replace('7401', '7411').replace('7400', '7410');
    });
    const { exitCode, files } = await checked(scratch.write('two.yaml', two));
    expect([exitCode, files[0]?.warnings]).toMatchObject([exitCodes.ok, [{ field: 'initialMembers' }]]);
  });

  it('warns of an audit log that cannot be written, and creates none', async () => {
    const withAudit = (name: string) => single.replace('  file: ""', `  file: ${name}`);
    const { exitCode, files } = await checked(
      scratch.write('audited.yaml', withAudit('audit.jsonl')),
      scratch.write('unaudited.yaml', withAudit('absent/audit.jsonl')),
    );
    const message = expect.stringMatching(/^the audit log cannot be written: ENOENT/);
    expect([exitCode, ...files.map(({ warnings }) => warnings)]).toMatchObject([exitCodes.ok, [], [{ message }]]);
    expect(existsSync(scratch.file('audit.jsonl'))).toBe(false);
  });

  it('warns if the backup directory cannot be created', async () => {
    const withBackups = (name: string) => single.replace('  directory: ""', `  directory: ${name}`);
    const { exitCode, files } = await checked(
      scratch.write('made.yaml', withBackups('absent/backups')),
      scratch.write('unmade.yaml', withBackups('made.yaml/backups')),
    );
    const warning = {
      field: 'backup.directory',
      message: expect.stringMatching(/^backups cannot be written: ENOTDIR/),
    };
    expect([exitCode, ...files.map(({ warnings }) => warnings)]).toMatchObject([exitCodes.ok, [], [warning]]);
  });

  it('reads standard input, and rejects a file of unknown kind', async () => {
    expect(await cliWith(instance, 'check', '-')).toMatchObject({
      exitCode: 0,
      stdout: expect.stringMatching(/^-: ok/),
    });
    const { exitCode, stdout } = await cliWith('volumes: {}\n', 'check', '-');
    expect([exitCode, stdout]).toEqual([exitCodes.usage, expect.stringMatching(/^-: is for neither/)]);
  });

  it.each([
    ['gateway', 'listen: 127.0.0.1:7404\nservices: {web: {}}\ncallers: {shop: {tokenFile: absent}}\n', 'callers'],
    [
      'sync',
      'metrics: ""\nregistries: {old: {kind: consul, url: "http://127.0.0.1:8500", tokenFile: absent}}\n',
      'registries.old',
    ],
  ])('checks the configuration of a %s', async (kind, text, field) => {
    const warnings = [{ field, message: expect.stringContaining('absent does not exist') }];
    const valid = await checked(scratch.write('valid.yaml', text), join(root, `cluster-configs/${kind}.yaml`));
    expect(valid).toMatchObject({ exitCode: 0, files: [{ kind, warnings }, { kind }] });
    const invalid = await checked(scratch.write('invalid.yaml', `colour: red\n${text}`));
    expect(invalid).toMatchObject({ exitCode: exitCodes.usage, files: [{ kind, problems: [{ line: 1 }] }] });
  });

  it.each([
    ['services: { Web: {} }', 'services.Web: is not a service name'],
    ['services: { "web*": {} }', 'is not a service name'],
    ['services: { web: { namespace: Shop } }', 'services.web.namespace'],
    ['services: { web: { protoFiles: [junk] } }', 'services: '],
    ['services: { web: {} }\ncallers: { shop: { tokenFile: empty } }', 'holds no token'],
    ['services: { web: {} }\nremotes: { us: { tokenFile: junk } }', 'must hold one token'],
    [
      `services: { web: {} }\nregistry: { servers: [${servers}] }\ntls: { certificate: junk, key: junk }`,
      'not a valid certificate',
    ],
    ['services: { web: {} }\nregistry: { ca: junk }', 'registry.ca'],
    ['services: { web: {} }\nregistry: { tokenFile: empty }', 'registry.tokenFile'],
  ])('rejects the invalid file %# with the message of the gateway', async (text, part) => {
    scratch.write('junk', 'not what is wanted');
    scratch.write('empty', '');
    const file = scratch.write('gateway.yaml', `listen: 127.0.0.1:0\nanonymous: true\n${text}\n`);
    const [check, gateway] = [await cli('check', file), await cli('gateway', '--config', file)];
    const [message = ''] = check.stdout.split('\n');
    expect([check.exitCode, gateway.exitCode]).toEqual([exitCodes.usage, exitCodes.usage]);
    expect([message, gateway.stderr]).toEqual([expect.stringContaining(part), expect.stringContaining(message)]);
  });
});

describe('--dry-run', () => {
  it('reports server-side validation errors with their line', async () => {
    const file = scratch.write('any.yaml', instance.replace('10.0.0.9', '224.0.0.1'));
    const applied = await cli('apply', '--dry-run', '-f', file);
    expect([applied.exitCode, applied.stdout]).toEqual([exitCodes.usage, '']);
    expect(applied.stderr).toContain('any.yaml:3: endpoints[0].address: is "224.0.0.1", which nobody can connect to');
    const args = ['--id', 'a', '--endpoint', 'main=http://224.0.0.1:80', '--persistent', '--dry-run'];
    const registered = await cli('register', 'web', ...args);
    expect([registered.exitCode, registered.stdout]).toEqual([exitCodes.usage, '']);
    expect(registered.stderr).toContain('error: instance.endpoints[0].address: is "224.0.0.1", which nobody can');
  });
});

describe('invalid UTF-8', () => {
  it('is rejected in a file, with the line', async () => {
    const file = scratch.write('latin1.yaml', Buffer.from(`${instance}metadata: { o: José }\n`, 'latin1'));
    const { exitCode, stderr } = await cli('apply', '--dry-run', '-f', file);
    expect([exitCode, stderr]).toEqual([exitCodes.usage, expect.stringContaining('latin1.yaml:4: is not in UTF-8')]);
  });
});
