import type { Clock } from '../../base/clock.ts';
import { environmentValue } from '../../base/system-environment.ts';
import { ClientError } from '../client-error.ts';
import type { ClientOptions } from '../client-options.ts';
import { IdentityFiles } from './identity-files.ts';

/**
 * The identity files of the options, or else of the environment; undefined: the program has none.
 *
 * @throws ClientError INVALID_FIELD if a path is missing.
 * @internal
 */
export function identityFrom(
  options: Pick<ClientOptions, 'identity' | 'identityKey' | 'identityRoots'>,
  clock: Clock,
  warn: (message: string) => void,
): IdentityFiles | undefined {
  const certificate = options.identity || environmentValue('ROLLCALL_IDENTITY');
  // The key of the environment does not belong to the certificate of an option.
  const key = options.identityKey || (options.identity ? undefined : environmentValue('ROLLCALL_IDENTITY_KEY'));
  const roots = options.identityRoots || environmentValue('ROLLCALL_IDENTITY_ROOTS');
  if ((certificate ?? key ?? roots) === undefined) return undefined;
  if (certificate === undefined) {
    throw ClientError.invalidField('identity', 'is missing; a key or roots need a certificate, in ROLLCALL_IDENTITY');
  }
  if (roots === undefined) {
    throw ClientError.invalidField('identityRoots', 'is missing; an identity needs roots, in ROLLCALL_IDENTITY_ROOTS');
  }
  const paths = { certificate, key: key ?? certificate, roots };
  for (const [field, path] of Object.entries({ identity: certificate, identityKey: key, identityRoots: roots })) {
    if (path?.includes('-----BEGIN')) throw ClientError.invalidField(field, 'is PEM text; give the path of its file');
  }
  return new IdentityFiles({ paths, clock, warn });
}
