import fs, { existsSync, readFileSync, renameSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { expect, it, onTestFinished, vi } from 'vitest';
import { removeLogin, readLogin, storeLogin } from '../../../src/cli/access/stored-login.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

it('a user without a home directory is told which variable to set, and can then log in', () => {
  const scratch = new Scratch();
  const homedir = vi.spyOn(os, 'homedir').mockImplementation(() => {
    throw new Error('uv_os_homedir returned ENOENT');
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    homedir.mockRestore();
    syncBuiltinESMExports();
  });
  const login = { servers: ['127.0.0.1:7400'] };
  const rejection = expect.objectContaining({ hint: 'set HOME or XDG_CONFIG_HOME' });
  expect(readLogin({}, 'default')).toBeUndefined();
  expect(() => storeLogin({}, 'default', 'token', login)).toThrow(rejection);
  expect(() => removeLogin({}, 'default')).toThrow(rejection);

  const environment = { XDG_CONFIG_HOME: scratch.path };
  storeLogin(environment, 'default', 'token', login);
  expect(readLogin(environment, 'default')).toMatchObject(login);
});

it.each(['default', 'prod'])('finds the token of %s after its folder has moved', (name) => {
  const scratch = new Scratch();
  storeLogin({ HOME: scratch.file('old') }, name, 'secret', { servers: ['127.0.0.1:7400'] });
  renameSync(scratch.file('old/.config'), scratch.file('new'));
  const { tokenFile = '', tokenLink = '' } = readLogin({ XDG_CONFIG_HOME: scratch.file('new') }, name) ?? {};
  expect([tokenFile, tokenLink].map((path) => readFileSync(path, 'utf8'))).toEqual(['secret\n', 'secret\n']);
});

it('without symbolic links, as on Windows, running programs get new tokens of their cluster only', () => {
  const environment = { XDG_CONFIG_HOME: new Scratch().path };
  const symlink = vi.spyOn(fs, 'symlinkSync').mockImplementation(() => {
    throw Object.assign(new Error('operation not permitted'), { code: 'EPERM' });
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    symlink.mockRestore();
    syncBuiltinESMExports();
  });
  const { tokenLink = '' } = storeLogin(environment, 'default', 'first', { servers: ['127.0.0.1:1'] });
  storeLogin(environment, 'default', 'second', { servers: ['127.0.0.1:1'] });
  expect(readFileSync(tokenLink, 'utf8')).toBe('second\n');
  // A renewal writes to `tokenFile`.
  expect(readLogin(environment, 'default')).toMatchObject({ tokenFile: tokenLink, tokenLink });
  storeLogin(environment, 'default', 'other', { servers: ['127.0.0.1:2'] });
  expect(existsSync(tokenLink)).toBe(false);
});
