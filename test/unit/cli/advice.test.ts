import { fileURLToPath } from 'node:url';
import { afterEach, expect, it, vi } from 'vitest';
import { cliErrorOf, exitCodes } from '../../../src/cli/exit-codes.ts';
import { fileErrorOf } from '../../../src/cli/file-error.ts';
import { ClientError } from '../../../src/client/client-error.ts';
import { cli } from '../../kit/support/cli/run-cli.ts';

afterEach(() => vi.unstubAllEnvs());

it('a command that cannot write its directory says which one, and what to do', async () => {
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
])('%s of %s is a mistake that the user can correct', (code, syscall, why) => {
  const error = Object.assign(new Error(code), { code, syscall, path: '/srv/x' });
  expect(fileErrorOf(error)?.message).toBe(`/srv/x cannot be used: ${why}`);
});

it('the port of members among each other is corrected by --server', () => {
  const error = new ClientError('UNIMPLEMENTED', 'UNRECOGNISED', 'clients connect to 127.0.0.1:7400');
  expect(cliErrorOf(error).hint).toBe('correct --server or ROLLCALL_SERVER');
});

it('a missing file of the program itself is a fault of the program', () => {
  expect(fileErrorOf(Object.assign(new Error(), { code: 'ENOENT', syscall: 'open', path: '/srv/x' }))).toBeUndefined();
});
