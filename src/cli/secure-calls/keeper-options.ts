import { resolve } from 'node:path';
import type { Command } from 'commander';
import type { IdentityPaths } from '../../client/mutual-tls/identity-files.ts';
import { IdentityError } from '../../identity-keeper/identity-directory.ts';
import type { CliContext } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';

/** The files of another issuer. */
export interface ForeignFlags {
  readonly identityCertificate?: string;
  readonly identityKey?: string;
  readonly identityRoots?: string;
}

export function withForeignOptions(command: Command): Command {
  return command
    .option('--identity-certificate <file>', 'use this certificate of SPIRE, Vault or cert-manager, with its chain')
    .option('--identity-key <file>', 'its key; default: in the same file')
    .option('--identity-roots <file>', 'the roots that belong to it');
}

export function foreignPathsOf(flags: ForeignFlags, { io }: CliContext): IdentityPaths | undefined {
  const { identityCertificate: certificate, identityKey: key = certificate, identityRoots: roots } = flags;
  if ((key ?? roots) === undefined) return undefined;
  if (certificate === undefined || key === undefined || roots === undefined) {
    const field = certificate === undefined ? 'identity-certificate' : 'identity-roots';
    throw new CliError(exitCodes.usage, `--${field} is missing`, 'name both the certificate and its roots', { field });
  }
  const absolute = (path: string): string => resolve(io.workingDirectory, path);
  return { certificate: absolute(certificate), key: absolute(key), roots: absolute(roots) };
}

/** Gives the errors of a keeper or relay their exit code. */
export function identityFailure(error: unknown): unknown {
  if (error instanceof IdentityError)
    return new CliError(exitCodes.conflict, error.message, error.hint, { field: 'identity' });
  const { code, message, path } = Object(error) as NodeJS.ErrnoException;
  if (code === undefined || path === undefined) return error;
  return new CliError(exitCodes.other, `cannot write ${path}: ${message}`, 'check its permissions and the free space', {
    reason: 'OUTPUT_FAILED',
  });
}
