import { readFileSync, statSync } from 'node:fs';
import { isLoopback } from '../../base/net/loopback.ts';
import { environmentValue } from '../../base/system-environment.ts';
import { hostOf } from './addresses.ts';
import { ClientError } from '../client-error.ts';
import type { ClientOptions } from '../client-options.ts';
import type { ClientTls } from './client-tls.ts';

const textVariable = 'ROLLCALL_TOKEN';
const fileVariable = 'ROLLCALL_TOKEN_FILE';

/** A client's token. It never appears in errors or other output. */
export class ClientToken {
  readonly #file: string | undefined;
  #text: string;
  /** Detects changes to the file. */
  #version = '';

  private constructor(text: string, file?: string) {
    this.#text = text;
    this.#file = file;
  }

  /** @param field The option or variable name, for errors. */
  static ofText(field: string, text: string): ClientToken {
    return new ClientToken(checked(field, text));
  }

  static ofFile(field: string, file: string): ClientToken {
    const token = new ClientToken('', file);
    try {
      token.#read(field, file);
    } catch (error) {
      if (error instanceof ClientError) throw error;
      throw ClientError.invalidField(field, `cannot be read: ${(error as Error).message}`);
    }
    return token;
  }

  /** The current token. While its file is missing or invalid, returns the last one read. */
  get text(): string {
    if (this.#file === undefined) return this.#text;
    try {
      this.#read('', this.#file);
    } catch {
      // The file may be in the middle of a rotation, and the last token may still be valid.
    }
    return this.#text;
  }

  /** Runs on every call: a stat costs a few microseconds, a read several times as much. */
  #read(field: string, file: string): void {
    const { ino, ctimeMs, size } = statSync(file);
    const version = `${ino} ${ctimeMs} ${size}`;
    if (version === this.#version) return;
    this.#text = checked(field, readFileSync(file, 'utf8').replace(/[\r\n]+$/, ''));
    this.#version = version;
  }
}

function checked(field: string, text: string): string {
  if (text === '') throw ClientError.invalidField(field, 'holds no token');
  if (/^[!-~]+$/.test(text)) return text;
  const problem = 'holds a space, a line break or another character that no token has; give the token alone';
  throw ClientError.invalidField(field, problem);
}

/** The token of the options, or else of the environment; undefined: none. */
export function tokenFrom({ token, tokenFile }: Pick<ClientOptions, 'token' | 'tokenFile'>): ClientToken | undefined {
  const [text, file] = [token ?? undefined, tokenFile ?? undefined];
  if (text !== undefined && file !== undefined) {
    throw ClientError.invalidField('tokenFile', 'must not be given together with token');
  }
  if (file !== undefined) return ClientToken.ofFile('tokenFile', file);
  if (text !== undefined) return ClientToken.ofText('token', text);
  const [ownText = '', ownFile = ''] = [environmentValue(textVariable), environmentValue(fileVariable)];
  // The file takes precedence: a command started by `rollcall run --token-file` may also inherit ROLLCALL_TOKEN.
  if (ownFile !== '') return ClientToken.ofFile(fileVariable, ownFile);
  return ownText === '' ? undefined : ClientToken.ofText(textVariable, ownText);
}

/**
 * Prevents sending a token in plaintext, where anyone on the network path could steal it.
 *
 * @param address `host:port`
 * @throws ClientError INVALID_FIELD if a token must not go there.
 */
export function checkTokenIsSafe(address: string, tls: ClientTls | undefined): void {
  if (tls !== undefined || isLoopback(hostOf(address))) return;
  const next = 'use TLS (tls.ca or ROLLCALL_CA), or connect without a token';
  throw ClientError.invalidField('servers', `${address} would get the token in plaintext; ${next}`);
}
