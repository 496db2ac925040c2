import { CliError, exitCodes } from './exit-codes.ts';

/** File errors that the user can fix. */
const reasons: ReadonlyMap<string, string> = new Map([
  ['EACCES', 'permission denied'],
  ['EPERM', 'the system does not permit it'],
  ['EROFS', 'the disk is read-only'],
  ['ENOSPC', 'the disk is full'],
  ['EDQUOT', 'your disk quota is exceeded'],
  ['ENOTDIR', 'a part of the path is a file'],
  ['EEXIST', 'a file has this name'],
]);

/** Converts a file access error that the user can fix. Returns undefined for any other error. */
export function fileErrorOf(error: unknown): CliError | undefined {
  if (!(error instanceof Error)) return undefined;
  const { code = '', path, syscall } = error as NodeJS.ErrnoException;
  // On a read-only disk, Node.js reports a directory that it could not make as missing.
  const why = code === 'ENOENT' && syscall === 'mkdir' ? 'the directory cannot be made' : reasons.get(code);
  if (path === undefined || why === undefined) return undefined;
  if (code === 'ENOSPC' || code === 'EDQUOT') {
    return new CliError(exitCodes.usage, `${path} cannot be used: ${why}`, 'free space there, or use another disk');
  }
  const hint =
    syscall === 'mkdtemp'
      ? 'set TMPDIR to a directory that you may write'
      : 'correct the permissions, or run the command in another directory';
  return new CliError(exitCodes.usage, `${path} cannot be used: ${why}`, hint);
}
