import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { JwtKeys, type JwtKeysLocation, openJwtVerifier } from '../../../src/server/access/jwt-keys.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { type KeysServer, keysServer } from './keys-server.ts';
import { issuerName, newKey, setOf, signed } from '../../kit/support/auth/tokens.ts';

const first = await newKey('first');
const second = await newKey('second');
const secret = 'planted-secret';
const keysMax = 256 * 1_024;

let folder = '';
let server: KeysServer;
let clock = new ManualClock();
let problems: string[] = [];
let asked: (string | undefined)[] = [];
/** The server's default response body. */
let body = '';

beforeAll(async () => {
  folder = new Scratch().path;
  server = await keysServer(() => undefined);
  await writeFile(join(folder, 'ca.crt'), server.authority);
  await writeFile(join(folder, 'token'), `${secret}\n`);
});
beforeEach(() => {
  clock = new ManualClock();
  problems = [];
  asked = [];
  body = JSON.stringify(setOf(first));
  server.answer = ({ headers }, response) => {
    asked.push(headers.authorization);
    response.end(body);
  };
});
afterEach(() => {
  if (problems.join().includes(secret)) throw new Error('a secret was told');
});

const onFailed = (problem: string): void => void problems.push(problem);

async function keysOf(place: Partial<JwtKeysLocation> = {}): Promise<JwtKeys> {
  const keys = new JwtKeys({ from: server.url, ca: join(folder, 'ca.crt'), ...place, clock, onFailed });
  await keys.reload();
  return keys;
}

/** Advances the clock, and waits for any reload that this triggers. */
async function later(keys: JwtKeys, ms: number): Promise<JwtKeys> {
  clock.advance(ms);
  await keys.reload();
  return keys;
}

const idsIn = ({ current }: JwtKeys): unknown => current?.keys.map(({ kid }) => kid);

describe('keys in a file', () => {
  it('are reloaded when it changes, and kept while it is unusable', async () => {
    const from = join(folder, 'keys.json');
    await writeFile(
      from,
      JSON.stringify({
        keys: [
          { ...first.jwk, d: secret },
          { kty: 'oct', k: secret },
        ],
      }),
    );
    const keys = await keysOf({ from });
    const { current } = keys;
    expect(current).toEqual(setOf(first));
    expect((await later(keys, 5_000)).current).toBe(current);
    await writeFile(from, JSON.stringify(setOf(second)));
    expect(idsIn(await later(keys, 5_000))).toEqual(['second']);
    for (const broken of [
      '',
      secret,
      `{"keys": "${secret}"}`,
      '{"keys": []}',
      JSON.stringify(setOf(first)).slice(0, -9),
    ]) {
      await writeFile(from, broken);
      expect(idsIn(await later(keys, 5_000))).toEqual(['second']);
    }
    expect(problems).toEqual([
      `the keys of ${from} cannot be read: this is not JSON`,
      `the keys of ${from} cannot be read: this is not a JWK set with a public key`,
    ]);
    await writeFile(from, JSON.stringify(setOf(first)));
    expect(idsIn(await later(keys, 5_000))).toEqual(['first']);
  });

  it('cause one report while the file is missing, and load once it exists', async () => {
    const from = join(folder, 'late.json');
    const keys = await keysOf({ from });
    await later(keys, 5_000);
    expect([keys.current, problems]).toEqual([undefined, [expect.stringMatching(/late\.json cannot be read: ENOENT/)]]);
    await writeFile(from, JSON.stringify(setOf(first)));
    expect(idsIn(await later(keys, 5_000))).toEqual(['first']);
  });
});

describe('keys of a server', () => {
  it('are fetched with CA and token: at startup, hourly, and on demand every 30 s', async () => {
    const keys = await keysOf({ tokenFile: join(folder, 'token') });
    expect(idsIn(keys)).toEqual(['first']);
    await later(keys, 29_999);
    expect(asked).toEqual([`Bearer ${secret}`]);
    body = JSON.stringify(setOf(second));
    expect(idsIn(await later(keys, 1))).toEqual(['second']);
    await Promise.all([keys.reload(), keys.reload()]);
    expect(asked).toHaveLength(2);
    clock.advance(3_599_999);
    expect(asked).toHaveLength(2);
    await later(keys, 1);
    expect(asked).toHaveLength(3);
    expect(problems).toEqual([]);
  });

  it('are limited to 256 KiB', async () => {
    body = body.padEnd(keysMax);
    const keys = await keysOf();
    expect(idsIn(keys)).toEqual(['first']);
    body = JSON.stringify(setOf(second)).padEnd(keysMax + 1);
    expect(idsIn(await later(keys, 30_000))).toEqual(['first']);
    expect(problems).toEqual([expect.stringMatching(/more than 262144 bytes$/)]);
  });

  it.each<readonly [string, KeysServer['answer'], RegExp]>([
    ['sends others elsewhere', (_, response) => response.writeHead(302, { location: server.url }).end(), /status 302$/],
    ['refuses', (_, response) => response.writeHead(403).end(secret), /status 403$/],
    [
      'breaks off',
      (_, response) => {
        response.writeHead(200, { 'content-length': 1_000 });
        response.write('{"keys":', () => response.destroy());
      },
      /aborted$/,
    ],
    ['says nothing', () => clock.advance(5_000), /longer than 5 s$/],
    [
      'stops in the middle',
      (_, response) => {
        response.write('{"keys":', () => setImmediate(() => clock.advance(5_000)));
      },
      /longer than 5 s$/,
    ],
  ])('are kept when it %s, which is reported once', async (_name, respond, problem) => {
    const keys = await keysOf();
    let responses = 0;
    server.answer = (request, response) => {
      responses += 1;
      respond(request, response);
    };
    await later(keys, 30_000);
    await later(keys, 30_000);
    expect([responses, idsIn(keys)]).toEqual([2, ['first']]);
    expect(problems).toEqual([expect.stringMatching(problem)]);
  });

  it('are kept when it is down or has an untrusted certificate', async () => {
    const gone = await keysServer((_, response) => response.end(body));
    const ca = join(folder, 'gone.crt');
    await writeFile(ca, gone.authority);
    const keys = await keysOf({ from: gone.url, ca });
    await gone.close();
    expect(idsIn(await later(keys, 30_000))).toEqual(['first']);
    expect(problems).toEqual([expect.stringMatching(/ECONNREFUSED/)]);
    const stranger = join(folder, 'stranger.crt');
    await writeFile(stranger, gone.authority);
    const strangers = await keysOf({ ca: stranger });
    expect([strangers.current, asked]).toEqual([undefined, []]);
    await writeFile(stranger, '');
    await later(strangers, 30_000);
    expect(problems.slice(1)).toEqual([
      expect.stringMatching(/certificate|signature/),
      expect.stringMatching(/stranger\.crt: holds no certificate/),
    ]);
  });
});

describe('the verifier of the configured issuers', () => {
  const issuer = { issuer: issuerName, audience: 'rollcall', algorithms: ['ES256'] };

  it('accepts tokens signed with a new key, and refetches at most every 30 s', async () => {
    const place = { from: server.url, ca: join(folder, 'ca.crt') };
    const verifier = await openJwtVerifier([{ ...issuer, keys: place }], clock, onFailed);
    expect(await verifier?.verify(await signed(clock, first))).toMatchObject({ subject: 'web' });
    body = JSON.stringify(setOf(first, second));
    const tokens = await Promise.all(['a', 'b', 'c'].map((sub) => signed(clock, second, { sub })));
    const results = async () =>
      (await Promise.allSettled(tokens.map((each) => must(verifier, 'verifier').verify(each)))).map((r) => r.status);
    expect(await results()).toEqual(['rejected', 'rejected', 'rejected']);
    clock.advance(30_000);
    expect(await results()).toEqual(['fulfilled', 'fulfilled', 'fulfilled']);
    expect(asked).toHaveLength(2);
  });

  it('does not exist without an issuer', async () => {
    expect(await openJwtVerifier([], clock, onFailed)).toBeUndefined();
  });
});
