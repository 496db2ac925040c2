import {
  type CryptoKey,
  exportJWK,
  generateKeyPair,
  importJWK,
  type JSONWebKeySet,
  type JWTPayload,
  SignJWT,
} from 'jose';
import type { JwtIssuer, KeySource } from '../../../../src/registry/auth/jwt-verifier.ts';
import type { Clock } from '../../../../src/base/clock.ts';

export const issuerName = 'https://issuer.example';

/** A key of an issuer: it signs tokens, and its public half is for a JWK set. */
export interface SigningKey {
  readonly kid: string;
  readonly alg: string;
  readonly jwk: JSONWebKeySet['keys'][number];
  readonly privateKey: CryptoKey;
}

/** An RSA key takes a second to make, and serves all its algorithms. */
let rsa: Promise<JSONWebKeySet['keys'][number]> | undefined;

async function newJwk(alg: string): Promise<JSONWebKeySet['keys'][number]> {
  return exportJWK((await generateKeyPair(alg, { extractable: true })).privateKey);
}

export async function newKey(kid: string, alg = 'ES256'): Promise<SigningKey> {
  const secret = await (/^[RP]S/.test(alg) ? (rsa ??= newJwk(alg)) : newJwk(alg));
  const publicPart = Object.fromEntries(Object.entries(secret).filter(([name]) => /^(?:kty|crv|x|y|n|e)$/.test(name)));
  const jwk = { ...publicPart, kid, alg, use: 'sig' } as JSONWebKeySet['keys'][number];
  return { kid, alg, jwk, privateKey: (await importJWK(secret, alg)) as CryptoKey };
}

/** A claim timestamp that is `seconds` from now. */
export function inSeconds(clock: Clock, seconds: number): number {
  return Math.floor(clock.wallMs() / 1_000) + seconds;
}

/** A token that is valid for an hour. @param claims Take precedence; undefined leaves a claim out. */
export function signed(
  clock: Clock,
  { kid, alg, privateKey }: SigningKey,
  claims: Readonly<Record<string, unknown>> = {},
): Promise<string> {
  const usual = { iss: issuerName, aud: 'rollcall', sub: 'web', exp: inSeconds(clock, 3_600) };
  const payload = JSON.parse(JSON.stringify({ ...usual, ...claims })) as JWTPayload;
  return new SignJWT(payload).setProtectedHeader({ alg, kid }).sign(privateKey);
}

/** Keys that a test changes. The changes are seen after the next reload. */
export class KeysDouble implements KeySource {
  current: JSONWebKeySet | undefined;
  next: JSONWebKeySet | undefined;
  reloads = 0;

  constructor(...keys: readonly SigningKey[]) {
    this.current = keys.length === 0 ? undefined : setOf(...keys);
    this.next = this.current;
  }

  reload(): Promise<void> {
    this.reloads += 1;
    this.current = this.next;
    return Promise.resolve();
  }
}

export function setOf(...keys: readonly SigningKey[]): JSONWebKeySet {
  return { keys: keys.map(({ jwk }) => jwk) };
}

export function issuerWith(keys: KeySource, algorithms: readonly string[] = ['ES256']): JwtIssuer {
  return { issuer: issuerName, audience: 'rollcall', algorithms, keys };
}
