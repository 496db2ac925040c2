import { fileURLToPath } from 'node:url';
import { afterEach, expect, it, vi } from 'vitest';
import { cliErrorOf, exitCodes } from '../../../src/cli/exit-codes.ts';
import { fileErrorOf } from '../../../src/cli/file-error.ts';
import { ClientError } from '../../../src/client/client-error.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';

afterEach(() => vi.unstubAllEnvs());

it('a command names an unwritable directory, with a hint', async () => {
  // Nothing can be made below a file, not even by root.
  const file = fileURLToPath(import.meta.url);
  vi.stubEnv('TMPDIR', file);
  const { exitCode, stderr } = await cli('dev', '--port', '0');
  expect(exitCode).toBe(exitCodes.usage);
  expect(stderr).toMatch(/^error: .+ cannot be used: a part of the path is a file\nnext: set TMPDIR to a directory/);
});

it.each([
  ['EACCES', 'mkdir', 'permission denied'],
  ['EROFS', 'open', 'the disk is read-only'],
  ['ENOENT', 'mkdir', 'the directory cannot be made'],
])('%s from %s is a user error', (code, syscall, why) => {
  const error = Object.assign(new Error(code), { code, syscall, path: '/srv/x' });
  expect(fileErrorOf(error)?.message).toBe(`/srv/x cannot be used: ${why}`);
});

it('connecting to a peer port gives a hint to correct --server', () => {
  const error = new ClientError('UNIMPLEMENTED', 'UNRECOGNISED', 'clients connect to 127.0.0.1:7400');
  expect(cliErrorOf(error).hint).toContain('check that --server names Rollcall members');
});

it('a missing internal file is not a user error', () => {
  expect(fileErrorOf(Object.assign(new Error(), { code: 'ENOENT', syscall: 'open', path: '/srv/x' }))).toBeUndefined();
});
