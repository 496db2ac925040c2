import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { formatFileProblem } from '../../../src/base/text/file-text.ts';
import { memberConfigOf } from '../../../src/server/config/config.ts';
import { dataLocationOf, noteDataLocation } from '../../../src/server/config/data-location.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

const rest = `memberId: a
initialMembers: [{ id: a, peer: "127.0.0.1:7411", client: "127.0.0.1:7410" }]
listen: { client: "127.0.0.1:7410", peer: "127.0.0.1:7411", http: "127.0.0.1:7412" }
`;

describe('the data directory', () => {
  const home = new Scratch().path;
  const environment = { HOME: home, DATA: '/srv/data' };
  const configWith = (directory: string, workingDirectory = '/srv') =>
    memberConfigOf(`dataDirectory: ${directory}\n${rest}`, 'm.yaml', workingDirectory, environment);

  it.each([
    ['~/data', join(home, 'data')],
    ['"~"', home],
    ['${DATA}/a', '/srv/data/a'],
    ['$DATA/$DATA', '/srv/data/srv/data'],
    ['a~/b', '/srv/a~/b'],
  ])('expands %s like a shell', (written, path) => {
    expect(configWith(written)).toMatchObject({ dataDirectory: path, warnings: [] });
  });

  it('uses the literal path, with a warning, if it already has member data', () => {
    const literal = join(home, '~/data');
    mkdirSync(literal, { recursive: true });
    expect(configWith('~/data', home).dataDirectory).toBe(join(home, 'data'));
    writeFileSync(join(literal, 'identity.json'), '{}');
    const { dataDirectory, warnings } = configWith('~/data', home);
    expect(dataDirectory).toBe(literal);
    expect(warnings.map(formatFileProblem)).toEqual([
      `m.yaml:1: dataDirectory: is read as ${literal}, because this member has its data there; stop it and move ` +
        `the data to ${join(home, 'data')}`,
    ]);
  });

  it('is rejected if it starts with ~user, unless it already has member data', () => {
    expect(() => configWith('~rollcall/data', home)).toThrow(
      /^m\.yaml:1: dataDirectory: begins with the home directory/,
    );
    const literal = join(home, '~rollcall/data');
    mkdirSync(literal, { recursive: true });
    writeFileSync(join(literal, 'identity.json'), '{}');
    expect(configWith('~rollcall/data', home)).toMatchObject({ dataDirectory: literal, warnings: [] });
  });

  it('is rejected if it uses an unset variable', () => {
    expect(() => configWith('${DTA}/a')).toThrow(/^m\.yaml:1: dataDirectory: names the variable DTA, which is not set/);
  });
});

describe('a relative data directory', () => {
  const withData = (path: string): string => {
    mkdirSync(path, { recursive: true });
    writeFileSync(join(path, 'identity.json'), '{}');
    return path;
  };

  it.each([
    ['/srv/member', '/srv/member/data/a'],
    ['/etc/rollcall', '/var/lib/rollcall/data/a'],
    ['/etc/rollcall-2', '/etc/rollcall-2/data/a'],
  ])('of a file in %s does not depend on the working directory', (folder, path) => {
    const { dataDirectory } = memberConfigOf(`dataDirectory: data/a\n${rest}`, `${folder}/m.yaml`, '/elsewhere');
    expect(dataDirectory).toBe(path);
  });

  it('is found below the working directory, and after that from anywhere', () => {
    const scratch = new Scratch();
    const from = (directory: string) => dataLocationOf('data/a', scratch.file('etc'), scratch.file(directory), {});
    const found = { path: withData(scratch.file('former/data/a')), expected: scratch.file('etc/data/a') };
    expect(from('former')).toEqual(found);
    noteDataLocation(found.expected, found.path);
    withData(scratch.file('other/data/a'));
    expect([from('elsewhere'), from('other'), from('etc')]).toEqual([found, found, found]);
  });

  it('is rejected if both places have data', () => {
    const scratch = new Scratch();
    const [own, former] = ['etc', 'former'].map((name) => withData(scratch.file(`${name}/data`)));
    const { problem } = dataLocationOf('data', scratch.file('etc'), scratch.file('former'), {});
    expect(problem).toContain(`has data both in ${own} and in ${former}`);
  });

  it('of an earlier `rollcall init` never becomes a new cluster by itself', async () => {
    const scratch = new Scratch();
    await cli('init', '--members', 'a=127.0.0.1', '--directory', scratch.file('cluster'));
    scratch.write('cluster/a/member.yaml', scratch.read('cluster/a/member.yaml').replace('data/a', '.rollcall/a'));
    const { exitCode, stderr } = await cli('serve', '--config', scratch.file('cluster/a/member.yaml'));
    expect([exitCode, stderr]).toEqual([2, expect.stringContaining('start it once from there')]);
    expect(existsSync(scratch.file('cluster/a/.rollcall'))).toBe(false);
  });
});

it('a home directory is required only if the path starts with ~', () => {
  const homedir = vi.spyOn(os, 'homedir').mockImplementation(() => {
    throw new Error('uv_os_homedir returned ENOENT');
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    homedir.mockRestore();
    syncBuiltinESMExports();
  });
  expect(dataLocationOf('data', '/srv', '/srv', {})).toEqual({ path: '/srv/data' });
  expect(dataLocationOf('~/data', '/srv', '/srv', {}).problem).toContain('names the variable HOME, which is not set');
});
