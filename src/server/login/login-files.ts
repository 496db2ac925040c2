import { readFile } from 'node:fs/promises';
import { certificatesIn } from '../tls/tls-files.ts';
import type { LoginConfig } from './login-config.ts';

const keyUnitsMin = 32;

/** A file of `auth.oidc` cannot be used. */
export class LoginFileError extends Error {
  readonly field: string;
  readonly problem: string;

  constructor(key: keyof LoginConfig, problem: string) {
    super(`auth.oidc.${key}: ${problem}`);
    this.field = `auth.oidc.${key}`;
    this.problem = problem;
  }
}

export async function readKey(config: LoginConfig): Promise<string> {
  const key = await textOf(config, 'keyFile');
  if (key.length >= keyUnitsMin && !key.includes('\ufffd')) return key;
  const next = 'create it with `openssl rand -base64 32`, and copy it to all members';
  throw new LoginFileError('keyFile', `${config.keyFile} must be text of at least ${keyUnitsMin} characters; ${next}`);
}

/** '': the client is public. */
export async function readClientSecret(config: LoginConfig): Promise<string> {
  if (config.clientSecretFile === '') return '';
  const secret = await textOf(config, 'clientSecretFile');
  if (/^\P{Cc}+$/u.test(secret)) return secret;
  throw new LoginFileError('clientSecretFile', `${config.clientSecretFile} must hold only the secret, on one line`);
}

/** Undefined: the public CAs. */
export async function readAuthorities(config: LoginConfig): Promise<string[] | undefined> {
  if (config.ca === '') return undefined;
  const text = await textOf(config, 'ca');
  try {
    return [...certificatesIn(text, config.ca)];
  } catch (error) {
    throw new LoginFileError('ca', (error as Error).message);
  }
}

/** Reads each file once, and returns what is wrong. */
export async function loginFileErrors(config: LoginConfig): Promise<readonly LoginFileError[]> {
  const results = await Promise.allSettled([readKey(config), readClientSecret(config), readAuthorities(config)]);
  return results.flatMap((result) => (result.status === 'rejected' ? [result.reason as LoginFileError] : []));
}

async function textOf(config: LoginConfig, key: 'ca' | 'clientSecretFile' | 'keyFile'): Promise<string> {
  try {
    // Also removes a byte order mark.
    return (await readFile(config[key], 'utf8')).trim();
  } catch (error) {
    throw new LoginFileError(key, `${config[key]} cannot be read (${(error as NodeJS.ErrnoException).code})`);
  }
}
