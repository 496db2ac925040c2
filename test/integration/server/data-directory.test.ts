import { mkdirSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { formatFileProblem } from '../../../src/base/text/file-text.ts';
import { memberConfigOf } from '../../../src/server/config/config.ts';
import { dataDirectoryOf } from '../../../src/daemon/config/data-directory.ts';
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

it('a home directory is required only if the path starts with ~', () => {
  const homedir = vi.spyOn(os, 'homedir').mockImplementation(() => {
    throw new Error('uv_os_homedir returned ENOENT');
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    homedir.mockRestore();
    syncBuiltinESMExports();
  });
  expect(dataDirectoryOf('data', '/srv', {})).toEqual({ path: '/srv/data' });
  expect(dataDirectoryOf('~/data', '/srv', {}).problem).toContain('names the variable HOME, which is not set');
});
