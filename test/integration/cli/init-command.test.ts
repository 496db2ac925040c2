import { X509Certificate } from 'node:crypto';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { memberUri } from '../../../src/domain/security/certificate-names.ts';
import { caDays, issue, createCa } from '../../../src/server/tls/certificate-authority.ts';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { loadConfig } from '../../../src/server/config/config.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';

const scratch = new Scratch();

describe('rollcall init', () => {
  it.each([
    ['a', 'is not ID=HOST'],
    ['a-=h', 'is not ID=HOST'],
    ['a=h,a=i', 'named twice'],
    ['a=h:65534', 'the port of a must be 1 to 65533'],
    ['a=h:0', 'the port of a must be 1 to 65533'],
    ['a=h,b=h', 'a and b need ports that are 3 apart'],
    ['a=h:7410,b=h:7412', 'a and b need ports that are 3 apart'],
  ])('rejects --members %s', async (members, problem) => {
    const { exitCode, stderr } = await cli('init', '--members', members, '--directory', scratch.file('none'));
    expect([exitCode, stderr]).toEqual([exitCodes.usage, expect.stringContaining(problem)]);
  });
});

describe('rollcall certs', () => {
  const folder = scratch.file('cluster');
  const directory = ['--directory', folder];

  it('rejects an invalid --join address', async () => {
    const { exitCode, stderr } = await cli('certs', 'member', 'd=h', '--join', '10.0.0.1:x', ...directory);
    expect([exitCode, stderr]).toEqual([exitCodes.usage, expect.stringContaining('10.0.0.1:x')]);
  });

  it('fails with a hint if the CA folder was moved away', async () => {
    await cli('init', '--members', 'a=127.0.0.1', ...directory);
    renameSync(join(folder, 'authority'), scratch.file('safe'));
    const { exitCode, stderr } = await cli('certs', 'renew', ...directory);
    expect([exitCode, stderr]).toEqual([exitCodes.usage, expect.stringContaining('restore the folder "authority"')]);
  });

  it('warns of members whose folders were moved away, and fails if nothing is left to renew', async () => {
    const moved = ['--directory', scratch.file('moved')];
    await cli('init', '--members', 'a=127.0.0.1:7410,b=127.0.0.1:7420', ...moved);
    expect((await cli('certs', 'renew', ...moved)).stderr).toBe('');
    renameSync(scratch.file('moved/b'), scratch.file('moved-b'));
    for (const command of ['renew', 'rotate']) {
      expect((await cli('certs', command, ...moved)).stderr).toContain('names 2 members, but the folder has 1');
    }
    for (const name of ['a', 'clients']) renameSync(scratch.file(`moved/${name}`), scratch.file(`moved-${name}`));
    expect((await cli('certs', 'renew', ...moved)).exitCode).toBe(exitCodes.notFound);
  });

  it('fails to renew in the wrong folder', async () => {
    const { exitCode, stderr } = await cli('certs', 'renew', '--directory', scratch.file('elsewhere'));
    expect([exitCode, stderr]).toEqual([exitCodes.usage, expect.stringContaining('with --directory')]);
  });
});

describe('the configuration of a member with an IPv6 address', () => {
  const file = scratch.file('six/a/member.yaml');
  beforeAll(() => cli('init', '--members', 'a=[fd00::1]', '--directory', scratch.file('six')));

  it('listens on all addresses, including IPv6', async () => {
    expect(readFileSync(file, 'utf8')).toContain('client: "[::]:7400"\n  peer: "[::]:7401"\n');
    const { exitCode, stderr, stdout } = await cli('check', file);
    expect([exitCode, stdout + stderr]).toEqual([exitCodes.ok, expect.not.stringContaining('IPv4')]);
  });

  it('gets a warning if it listens on IPv4', async () => {
    const text = readFileSync(file, 'utf8').replace('peer: "[::]:7401"', 'peer: 0.0.0.0:7401');
    writeFileSync(file, text);
    const { stderr, stdout } = await cli('check', file);
    expect(stdout + stderr).toContain('listen.peer: is 0.0.0.0:7401, which is IPv4 only');
  });
});

it('certificate host names are in ASCII, without a trailing dot', async () => {
  await cli('init', '--members', 'a=münchen.example.', '--directory', scratch.file('named'));
  const { subjectAltName } = new X509Certificate(readFileSync(scratch.file('named/a/member.crt')));
  expect(subjectAltName).toContain('DNS:xn--mnchen-3ya.example,');
});

it('`rollcall check` reports missing files of a JWT issuer', async () => {
  await cli('init', '--members', 'a=127.0.0.1', '--directory', scratch.file('issuer'));
  const file = scratch.file('issuer/a/member.yaml');
  const issuer = {
    issuer: 'https://k',
    audience: 'rollcall',
    algorithms: ['RS256'],
    keys: 'https://k/jwks',
    ca: 'no.crt',
  };
  writeFileSync(file, readFileSync(file, 'utf8').replace('auth:\n', `auth:\n  jwt: ${JSON.stringify([issuer])}\n`));
  const { stderr, stdout } = await cli('check', file);
  expect(stdout + stderr).toMatch(/auth\.jwt: .*no\.crt does not exist/);
});

it('adding a member adds its address to client.env', async () => {
  const folder = scratch.file('grown');
  await cli('init', '--members', 'a=10.0.0.1', '--directory', folder);
  await cli('certs', 'member', 'b=[fd00::2]', '--join', '10.0.0.1:7400', '--directory', folder);
  const variables = readFileSync(join(folder, 'clients/operator/client.env'), 'utf8');
  expect(variables).toContain('ROLLCALL_SERVER=10.0.0.1:7400,[fd00::2]:7400\n');
});

describe('`certs client`', () => {
  it('names the members of the folder, unless --server names others', async () => {
    const directory = ['--directory', scratch.file('addresses')];
    const serversOf = async (name: string, ...flags: string[]): Promise<string | undefined> => {
      await cli('certs', 'client', name, ...directory, ...flags);
      return /^ROLLCALL_SERVER=(.*)$/m.exec(scratch.read(`addresses/clients/${name}/client.env`))?.[1];
    };
    await cli('init', '--members', 'a=10.0.0.1:8400,b=[fd00::2]', ...directory);
    await cli('certs', 'member', 'c=10.0.0.3', '--join', '10.0.0.1:8400', ...directory);
    const all = '10.0.0.1:8400,[fd00::2]:7400,10.0.0.3:7400';
    expect(await serversOf('web')).toBe(all);
    expect(await serversOf('far', '--server', 'registry.test:443')).toBe('registry.test:443');
    renameSync(scratch.file('addresses/clients/operator'), scratch.file('operator'));
    expect(await serversOf('late')).toBe(all);
  });
});

describe('`certs member`', () => {
  it('copies the keys and files that most members share, and reports differences', async () => {
    const folder = scratch.file('shared');
    const edit = (id: string, change: (text: string) => string): void =>
      writeFileSync(join(folder, id, 'member.yaml'), change(scratch.read(`shared/${id}/member.yaml`)));
    await cli('init', '--enforce', '--members', 'a=10.0.0.1,b=10.0.0.2,c=10.0.0.3', '--directory', folder);
    const jwt = '  jwt: [{ issuer: "https://k", audience: rollcall, algorithms: [RS256], keys: keys.json }]\n';
    for (const id of ['a', 'b']) {
      edit(id, (text) => `${text.replace('# web:', 'web:')}${jwt}clusterName: eu\naudit: { file: audit.jsonl }\n`);
      writeFileSync(join(folder, id, 'keys.json'), '{"keys":[]}');
    }
    edit('c', (text) => `${text}insecure: true\nrejoin: true\n`);
    const added = await cli('certs', 'member', 'd=10.0.0.4:8400', '--join', '10.0.0.1:7400', '--directory', folder);
    expect(added.stderr).toContain('note: the members differ in insecure; d follows a\n');
    expect(await loadConfig(join(folder, 'd/member.yaml'), folder)).toMatchObject({
      memberId: 'd',
      join: ['10.0.0.1:7400'],
      clusterName: 'eu',
      alwaysEnforces: true,
      issuers: [{ issuer: 'https://k', keys: { from: join(folder, 'd/keys.json') } }],
      audit: { file: expect.stringMatching(/\/d\/audit\.jsonl$/) as string },
      listen: { web: { host: '0.0.0.0', port: 8_403 } },
      insecure: false,
      rejoin: false,
    });
    expect(scratch.read('shared/d/keys.json')).toBe('{"keys":[]}');
  });

  it('does not make the new member enforce permissions unless the others do', async () => {
    const folder = scratch.file('open');
    await cli('init', '--members', 'a=10.0.0.1', '--directory', folder);
    scratch.write('open/a/member.yaml', scratch.read('open/a/member.yaml').replace('  enforce: true\n', ''));
    await cli('certs', 'member', 'd=10.0.0.4', '--join', '10.0.0.1:7400', '--directory', folder);
    expect(await loadConfig('d/member.yaml', folder)).toMatchObject({ alwaysEnforces: false });
  });

  it("writes nothing if a member's file is not YAML", async () => {
    const directory = ['--directory', scratch.file('broken')];
    await cli('init', '--members', 'a=10.0.0.1', ...directory);
    writeFileSync(scratch.file('broken/a/member.yaml'), 'auth: [');
    const { exitCode, stderr } = await cli('certs', 'member', 'd=10.0.0.4', '--join', '10.0.0.1:7400', ...directory);
    expect([exitCode, stderr]).toEqual([exitCodes.usage, expect.stringContaining('broken/a/member.yaml:1: ')]);
    expect(scratch.read('broken/d/member.crt')).toBe('');
  });
});

it('a certificate never outlives its CA', async () => {
  const nowMs = Date.now();
  const authority = await createCa('old', nowMs - (caDays - 10) * 86_400_000);
  const { certificate } = await issue(authority, { name: 'a', uri: memberUri('a'), hosts: [], nowMs });
  expect(new X509Certificate(certificate).validTo).toBe(new X509Certificate(authority.certificate).validTo);
});

describe('rollcall certs rotate', () => {
  const folder = scratch.file('rotated');
  const certs = (...args: readonly string[]) => cli('certs', ...args, '--directory', folder);
  const text = (path: string): string => readFileSync(join(folder, path), 'utf8');
  const authoritiesIn = (path: string): number => text(path).split('BEGIN CERTIFICATE').length - 1;
  const trusted = ['a/members-ca.crt', 'a/clients-ca.crt', 'clients/operator/ca.crt'];
  const isOf = (certificate: string, authority: string): boolean =>
    new X509Certificate(text(certificate)).verify(new X509Certificate(text(authority)).publicKey);
  beforeAll(() => cli('init', '--members', 'a=127.0.0.1', '--directory', folder));

  it('rotates both CAs in three steps, and rejects out-of-order steps without changes', async () => {
    const before = text('a/members-ca.crt');
    const refused = async (args: readonly string[], problem: string): Promise<void> => {
      const files = trusted.map(text).join('');
      const { exitCode, stderr } = await certs('rotate', ...args);
      expect([exitCode, stderr]).toEqual([exitCodes.conflict, expect.stringContaining(problem)]);
      expect(trusted.map(text).join('')).toBe(files);
    };
    await refused(['--renew'], 'no CA rotation is in progress');
    await refused(['--finish'], 'no CA rotation is in progress');

    expect((await certs('rotate')).stdout).toContain('rollcall certs rotate --renew');
    expect(trusted.map(authoritiesIn)).toEqual([2, 2, 2]);
    await refused([], 'rotation is already in progress');
    // Some members and clients may not trust the new CAs yet.
    await certs('renew');
    expect((await certs('client', 'web')).stdout).toMatch(/web +client +\S+ +old/);
    expect(authoritiesIn('clients/web/ca.crt')).toBe(2);
    await refused(['--finish'], 'member a, client operator, client web');

    expect((await certs('rotate', '--renew')).stdout).toContain('rollcall certs rotate --finish');
    const { stdout } = await certs('list');
    expect(stdout).toMatch(
      /^NAME +KIND +EXPIRES +AUTHORITY +FOLDER\na +member +\S+ +new .+\noperator +client +\S+ +new/,
    );
    await refused([], 'rotation is already in progress');

    expect((await certs('rotate', '--finish')).exitCode).toBe(exitCodes.ok);
    expect(trusted.map(authoritiesIn)).toEqual([1, 1, 1]);
    expect(before).not.toContain(text('a/members-ca.crt'));
    expect([isOf('a/member.crt', 'a/members-ca.crt'), isOf('clients/web/client.crt', 'a/clients-ca.crt')]).toEqual([
      true,
      true,
    ]);
    expect((await certs('list')).stdout).not.toContain('AUTHORITY');
    await refused(['--finish'], 'no CA rotation is in progress\nnext: if you have just finished, all is done;');
  });

  it('finishes only when every certificate from an old CA is renewed', async () => {
    await certs('rotate');
    const old = text('a/member.crt');
    await certs('rotate', '--renew');
    writeFileSync(join(folder, 'a/member.crt'), old);
    const { stderr } = await certs('rotate', '--finish');
    expect(stderr).toContain('still in use: member a\n');
    await certs('renew');
    expect((await certs('rotate', '--finish')).exitCode).toBe(exitCodes.ok);
  });
});
