import * as fc from 'fast-check';
import { type CryptoKey, exportSPKI, importJWK, SignJWT, UnsecuredJWT } from 'jose';
import { describe, expect, it, vi } from 'vitest';
import { jwtAlgorithms, jwtLimits, JwtVerifier } from '../../../src/registry/auth/jwt-verifier.ts';
import { RollcallError } from '../../../src/domain/errors.ts';
import { cases, firstSeed } from '../../kit/project/effort.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { inSeconds, issuerName, issuerWith, KeysDouble, newKey, setOf, signed } from '../../kit/support/auth/tokens.ts';

const clock = new ManualClock();
const key = await newKey('first');
const other = await newKey('second');
const secret = 'planted-secret';

async function verifierWith(keys: KeysDouble, limits: Partial<typeof jwtLimits> = {}): Promise<JwtVerifier> {
  return JwtVerifier.open([issuerWith(keys)], clock, { ...jwtLimits, ...limits });
}

async function rejectionOf(verifier: JwtVerifier, token: string): Promise<RollcallError> {
  const error: unknown = await verifier.verify(token).then(
    () => undefined,
    (reason: unknown) => reason,
  );
  if (error instanceof RollcallError) return error;
  throw new Error('the token was not refused', { cause: error });
}

/** How often a signature is checked, and how many are checked at a time. */
function watchedSignatures(): { count: number; most: number } {
  const seen = { count: 0, most: 0 };
  const { subtle } = globalThis.crypto;
  const verify = subtle.verify.bind(subtle);
  let now = 0;
  vi.spyOn(subtle, 'verify').mockImplementation(async (...given) => {
    seen.count += 1;
    seen.most = Math.max(seen.most, (now += 1));
    return verify(...given).finally(() => (now -= 1));
  });
  return seen;
}

describe('a valid token', () => {
  it.each(jwtAlgorithms)('signed with %s gives issuer, subject and expiry', async (alg) => {
    const one = await newKey('one', alg);
    const verifier = await JwtVerifier.open([issuerWith(new KeysDouble(one), [alg])], clock);
    const expiresMs = inSeconds(clock, 3_600) * 1_000;
    const token = await signed(clock, one);
    expect(await verifier.verify(token)).toEqual({ issuer: issuerName, subject: 'web', expiresMs });
  });

  it('may be up to 30 s ahead of this clock, and for several audiences', async () => {
    const verifier = await verifierWith(new KeysDouble(key));
    const token = await signed(clock, key, { nbf: inSeconds(clock, 30), aud: ['vault', 'rollcall'] });
    expect(await verifier.verify(token)).toMatchObject({ subject: 'web' });
  });
});

const rejections: readonly (readonly [string, () => Promise<string>, RegExp])[] = [
  ['for another audience', () => signed(clock, key, { aud: 'vault' }), /not for the audience "rollcall"/],
  ['for no audience', () => signed(clock, key, { aud: undefined }), /no claim "aud"/],
  ['that expires now', () => signed(clock, key, { exp: inSeconds(clock, 0) }), /has expired/],
  ['without exp', () => signed(clock, key, { exp: undefined }), /no claim "exp"/],
  ['without sub', () => signed(clock, key, { sub: undefined }), /no claim "sub"/],
  ['with an empty sub', () => signed(clock, key, { sub: '' }), /empty or non-string subject/],
  ['of another issuer', () => signed(clock, key, { iss: 'https://other.example' }), /issuer that is not configured/],
  ['without issuer', () => signed(clock, key, { iss: undefined }), /issuer that is not configured/],
  ['that is valid in 31 s', () => signed(clock, key, { nbf: inSeconds(clock, 31) }), /not valid yet/],
  ['of a key that is not published', () => signed(clock, other), /a key that its issuer does not publish/],
  ['of another key under a published id', () => signed(clock, { ...other, kid: 'first' }), /invalid signature/],
  ['signed with another algorithm', async () => signed(clock, await newKey('first', 'ES384')), /not signed with ES256/],
  [
    'without a signature',
    async () =>
      new UnsecuredJWT({ secret, exp: inSeconds(clock, 60), sub: 'web' })
        .setIssuer(issuerName)
        .setAudience('rollcall')
        .encode(),
    /not signed with ES256/,
  ],
  [
    'signed with the public key as if it were a shared secret',
    async () => {
      const shared = await exportSPKI((await importJWK(key.jwk, 'ES256', { extractable: true })) as CryptoKey);
      const claims = { iss: issuerName, aud: 'rollcall', sub: 'web', exp: inSeconds(clock, 60) };
      const token = new SignJWT(claims).setProtectedHeader({ alg: 'HS256', kid: 'first' });
      return token.sign(new TextEncoder().encode(shared));
    },
    /not signed with ES256/,
  ],
  ['that is none', () => Promise.resolve(secret), /not a JWT/],
];

describe('a token is rejected', () => {
  it.each(rejections)('%s, without revealing the token', async (_name, make, problem) => {
    const token = await make();
    const error = await rejectionOf(await verifierWith(new KeysDouble(key)), token);
    expect([error.reason, error.cause]).toEqual(['UNAUTHENTICATED', undefined]);
    expect(error.message).toMatch(problem);
    for (const part of [...token.split('.'), secret].filter((text) => text !== '')) {
      expect(`${error.stack} ${JSON.stringify(error)}`).not.toContain(part);
    }
  });

  it('if it is longer than the limit', async () => {
    const verifier = await verifierWith(new KeysDouble(key));
    expect((await rejectionOf(verifier, 'x'.repeat(jwtLimits.tokenUnitsMax))).message).toMatch(/not a JWT/);
    expect((await rejectionOf(verifier, 'x'.repeat(jwtLimits.tokenUnitsMax + 1))).message).toMatch(/more than 8192/);
  });

  it('after any change of one character that alters its meaning', async () => {
    const verifier = await verifierWith(new KeysDouble(key));
    const token = await signed(clock, key);
    const change = fc.tuple(
      fc.nat(token.length - 1),
      fc.constantFrom('a', 'B', '3', '-', '_', '.', '=', '+', ' ', '\0', '\u00e9'),
    );
    await fc.assert(
      fc.property(change, async ([at, character]) => {
        const changed = token.slice(0, at) + character + token.slice(at + 1);
        const result = await verifier.verify(changed).catch((error: unknown) => error);
        if (result instanceof RollcallError) expect(result.reason).toBe('UNAUTHENTICATED');
        else expect(result).toMatchObject({ issuer: issuerName, subject: 'web' });
      }),
      { numRuns: cases(1_000), seed: firstSeed },
    );
  });
});

describe('a verified token', () => {
  it('is not verified again until it expires', async () => {
    const own = new ManualClock();
    const verifier = await JwtVerifier.open([issuerWith(new KeysDouble(key))], own);
    const token = await signed(own, key, { exp: inSeconds(own, 60) });
    const signatures = watchedSignatures();
    await Promise.all([verifier.verify(token), verifier.verify(token)]);
    own.advance(59_999);
    await verifier.verify(token);
    expect(signatures.count).toBe(1);
    own.advance(1);
    expect((await rejectionOf(verifier, token)).message).toMatch(/has expired/);
  });

  it('is rejected after its key was withdrawn', async () => {
    const keys = new KeysDouble(key, other);
    const verifier = await verifierWith(keys);
    const token = await signed(clock, key);
    await verifier.verify(token);
    keys.current = keys.next = setOf(other);
    expect((await rejectionOf(verifier, token)).message).toMatch(/does not publish/);
  });

  it('is evicted from a full cache by newer ones', async () => {
    const verifier = await verifierWith(new KeysDouble(key), { verifiedMax: 2 });
    const tokens = await Promise.all(['a', 'b', 'c'].map((sub) => signed(clock, key, { sub })));
    for (const token of tokens) await verifier.verify(token);
    const signatures = watchedSignatures();
    for (const token of tokens.slice(1)) await verifier.verify(token);
    expect(signatures.count).toBe(0);
    await verifier.verify(tokens[0] ?? '');
    expect(signatures.count).toBe(1);
  });
});

describe('many tokens at once', () => {
  it('are verified a few at a time', async () => {
    const verifier = await verifierWith(new KeysDouble(key));
    const tokens = await Promise.all(Array.from({ length: 40 }, (_, i) => signed(clock, other, { sub: `${i}` })));
    const forged = await Promise.all(tokens.map((_, i) => signed(clock, { ...other, kid: 'first' }, { sub: `${i}` })));
    const signatures = watchedSignatures();
    const all = await Promise.all(forged.map((token) => rejectionOf(verifier, token)));
    expect(new Set(all.map(({ message }) => message))).toEqual(new Set(['the token has an invalid signature']));
    expect(signatures).toEqual({ count: 40, most: jwtLimits.atOnceMax });
    expect(await verifier.verify(await signed(clock, key))).toMatchObject({ subject: 'web' });
  });

  it('are rejected beyond the limit, with a hint to retry', async () => {
    const verifier = await verifierWith(new KeysDouble(key), { inFlightMax: 2 });
    const tokens = await Promise.all(['a', 'b', 'c'].map((sub) => signed(clock, key, { sub })));
    const results = await Promise.allSettled(tokens.map((token) => verifier.verify(token)));
    expect(results.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'rejected']);
    expect(results[2]).toMatchObject({ reason: { reason: 'OVERLOADED', retryable: true } });
    expect(await verifier.verify(tokens[2] ?? '')).toMatchObject({ subject: 'c' });
  });
});

describe('the keys of an issuer', () => {
  it('are read again for an unknown key id', async () => {
    const keys = new KeysDouble(key);
    keys.next = setOf(key, other);
    const verifier = await verifierWith(keys);
    await verifier.verify(await signed(clock, key));
    expect(keys.reloads).toBe(0);
    expect(await verifier.verify(await signed(clock, other))).toMatchObject({ subject: 'web' });
    expect(keys.reloads).toBe(1);
  });

  it('are read again for an invalid signature, since a new key may have the old id or none', async () => {
    const keys = new KeysDouble(key);
    const verifier = await verifierWith(keys);
    await verifier.verify(await signed(clock, key));
    const renewed = { ...other, kid: key.kid, jwk: { ...other.jwk, kid: key.kid } };
    keys.next = setOf(renewed);
    expect(await verifier.verify(await signed(clock, renewed))).toMatchObject({ subject: 'web' });
  });

  it('cause a retryable error if they were never loaded', async () => {
    const verifier = await verifierWith(new KeysDouble());
    expect(await rejectionOf(verifier, await signed(clock, key))).toMatchObject({
      reason: 'NOT_SERVING',
      retryable: true,
    });
  });
});
