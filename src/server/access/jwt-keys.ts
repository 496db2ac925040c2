import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { get as getPlain, type IncomingMessage } from 'node:http';
import { get as getSecure, type RequestOptions } from 'node:https';
import type { JSONWebKeySet } from 'jose';
import * as z from 'zod';
import { JwtVerifier, type JwtIssuer, type KeySource } from '../../registry/auth/jwt-verifier.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { isLoopback } from '../../base/net/loopback.ts';
import { checkServerName } from '../../base/net/server-name.ts';
import { certificatesIn } from '../tls/tls-files.ts';

/** Where the JWK set of an issuer is. */
export interface JwtKeysLocation {
  /** An https URL, an http URL on loopback, or the absolute path of a file. */
  readonly from: string;
  /** Absolute path of the CA file for verifying the server. Defaults to Node's built-in CAs. */
  readonly ca?: string | undefined;
  /** Absolute path of a bearer token for the server. Both files are read for each request, since they are renewed. */
  readonly tokenFile?: string | undefined;
}

export interface JwtKeysOptions extends JwtKeysLocation {
  readonly clock: Clock;
  /** Called once for each cause, until the keys can be read again. The last good ones stay in use. */
  readonly onFailed: (problem: string) => void;
  /** Has the current problem under `from`, while there is one. */
  readonly failures?: Map<string, string> | undefined;
}

export interface ConfiguredIssuer extends Omit<JwtIssuer, 'keys'> {
  readonly keys: JwtKeysLocation;
}

const bytesMax = 256 * 1_024;
const responseMsMax = 5_000;
/** Refresh intervals: for a file, for a server, and after a server failure or an unknown key. */
const fileEveryMs = 5_000;
const serverEveryMs = 3_600_000;
const againAfterMs = 30_000;

/** Creates a verifier for these issuers. Returns undefined, and loads nothing, if there are none. */
export async function openJwtVerifier(
  issuers: readonly ConfiguredIssuer[],
  clock: Clock,
  onFailed: (problem: string) => void,
  failures?: Map<string, string>,
): Promise<JwtVerifier | undefined> {
  if (issuers.length === 0) return undefined;
  const withKeys = issuers.map((each) => ({ ...each, keys: new JwtKeys({ ...each.keys, clock, onFailed, failures }) }));
  return JwtVerifier.open(withKeys, clock);
}

/** Parses a key source as a URL. Returns undefined for a file path. */
export function keysAddress(from: string): URL | undefined {
  return /^[a-z][a-z\d+.-]*:\/\//i.test(from) && URL.canParse(from) ? new URL(from) : undefined;
}

/** Returns why keys must not be fetched from this URL, or undefined if it is safe. */
export function addressProblem({ protocol, hostname, username, password }: URL): string | undefined {
  const isSafe = protocol === 'https:' || (protocol === 'http:' && isLoopback(hostname.replace(/^\[|\]$/g, '')));
  if (!isSafe) return 'is not an https address; others could change the keys in transit';
  return username + password === '' ? undefined : 'has a password in it; write the path of a token as tokenFile';
}

/** The keys of an issuer, out of a file or from a server. */
export class JwtKeys implements KeySource {
  readonly #options: JwtKeysOptions;
  readonly #address: URL | undefined;
  readonly #reported = new Set<string>();
  #current: JSONWebKeySet | undefined;
  #text: string | undefined;
  #reading: Promise<void> | undefined;
  #beganMs = 0;
  #timer: Timer | undefined;

  /** Loads the keys in the background. A member can start without them: only callers with a token need them. */
  constructor(options: JwtKeysOptions) {
    this.#options = options;
    this.#address = keysAddress(options.from);
    this.#begin();
  }

  get current(): JSONWebKeySet | undefined {
    return this.#current;
  }

  async reload(): Promise<void> {
    const isDue = this.#options.clock.monotonicMs() - this.#beganMs >= againAfterMs;
    if (this.#reading === undefined && isDue) this.#begin();
    await this.#reading;
  }

  #begin(): void {
    this.#timer?.cancel();
    this.#beganMs = this.#options.clock.monotonicMs();
    this.#reading = this.#read().then((isGood) => {
      this.#reading = undefined;
      const everyMs = this.#address === undefined ? fileEveryMs : isGood ? serverEveryMs : againAfterMs;
      this.#timer = this.#options.clock.setTimer(everyMs, () => this.#begin(), { unref: true });
    });
  }

  async #read(): Promise<boolean> {
    const { failures, from, onFailed } = this.#options;
    try {
      const text = await (this.#address === undefined ? fileText(from) : this.#fetch(this.#address));
      if (text !== this.#text) this.#current = keySetIn(text);
      this.#text = text;
      this.#reported.clear();
      failures?.delete(from);
      return true;
    } catch (error) {
      const problem = `the keys of ${from} cannot be read: ${causeOf(error)}`;
      if (!this.#reported.has(problem)) onFailed(problem);
      this.#reported.add(problem);
      failures?.set(from, problem);
      return false;
    }
  }

  async #fetch(address: URL): Promise<string> {
    const { ca, tokenFile, clock } = this.#options;
    const problem = addressProblem(address);
    if (problem !== undefined) throw new Error(problem);
    const late = new AbortController();
    const options: RequestOptions = { agent: false, signal: late.signal, checkServerIdentity: checkServerName };
    if (ca !== undefined) options.ca = [...certificatesIn(await fileText(ca), ca)];
    if (tokenFile !== undefined) options.headers = { authorization: `Bearer ${await tokenIn(tokenFile)}` };
    const timer = clock.setTimer(responseMsMax, () => late.abort(), { unref: true });
    try {
      const request = address.protocol === 'http:' ? getPlain(address, options) : getSecure(address, options);
      const [response] = (await once(request, 'response')) as [IncomingMessage];
      // From here on the response emits errors, but the request may emit them too.
      request.on('error', () => undefined);
      if (response.statusCode === 200) return await textOf(response);
      request.destroy();
      throw new Error(`the server answered with status ${response.statusCode}`);
    } catch (error) {
      throw late.signal.aborted ? new Error(`the server took longer than ${responseMsMax / 1_000} s`) : error;
    } finally {
      timer.cancel();
    }
  }
}

function causeOf(error: unknown): string {
  const { message, code } = error as NodeJS.ErrnoException;
  // An address with several IP addresses fails with an error that has no message.
  return message === '' ? String(code) : message;
}

function fileText(path: string): Promise<string> {
  return textOf(createReadStream(path));
}

async function textOf(stream: AsyncIterable<Buffer>): Promise<string> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of stream) {
    bytes += part.length;
    if (bytes > bytesMax) throw new Error(`more than ${bytesMax} bytes`);
    parts.push(part);
  }
  return Buffer.concat(parts).toString('utf8');
}

async function tokenIn(path: string): Promise<string> {
  const token = (await fileText(path)).trim();
  if (!/^[\x21-\x7e]+$/.test(token)) throw new Error(`${path} holds no token`);
  return token;
}

/** Leaves out everything else, such as a private key that somebody put there by mistake. */
const publicKey = z.object({
  kty: z.enum(['RSA', 'EC', 'OKP']),
  kid: z.string().optional(),
  use: z.string().optional(),
  alg: z.string().optional(),
  key_ops: z.array(z.string()).optional(),
  crv: z.string().optional(),
  n: z.string().optional(),
  e: z.string().optional(),
  x: z.string().optional(),
  y: z.string().optional(),
});

function keySetIn(text: string): JSONWebKeySet {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch {
    // The error of JSON.parse repeats the text, which may be a secret of another file.
    throw new Error('this is not JSON');
  }
  const listed = z.object({ keys: z.array(z.unknown()) }).safeParse(parsed).data?.keys ?? [];
  const keys = listed.flatMap((key) => publicKey.safeParse(key).data ?? []);
  if (keys.length === 0) throw new Error('this is not a JWK set with a public key');
  return { keys } as JSONWebKeySet;
}
