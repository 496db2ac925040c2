import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { status } from '@grpc/grpc-js';
import { beforeEach, describe, expect, it } from 'vitest';
import type { ClientOptions } from '../../../src/client/client-options.ts';
import { checkTokenIsSafe } from '../../../src/client/connection/client-token.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import { ClientError } from '../../../src/client/client-error.ts';
import { type BareStatus, FakeMember, type Stream, v1 } from '../../kit/doubles/fake-member.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { newClient } from '../../kit/support/client/new-client.ts';

const old = `rct_${'o'.repeat(43)}`;
const fresh = 'eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJ3ZWIifQ.c2lnbmF0dXJl';
const header = { revision: 7, member: 'a' };

let folder: string;
let tokenFile: string;
let member: FakeMember;
/** The `authorization` headers received, in order. */
let sent: (string | undefined)[];
/** The tokens that the member accepts. */
let accepted: string[];
let rejection: BareStatus;
/** Called before the member authenticates a caller. */
let onCaller: () => void;

beforeEach(async () => {
  folder = new Scratch().path;
  tokenFile = join(folder, 'token');
  writeFileSync(tokenFile, `${old}\n`);
  sent = [];
  accepted = [old];
  rejection = { code: status.UNAUTHENTICATED, details: 'the token is not accepted' };
  onCaller = () => undefined;
  member = await FakeMember.start({
    admit: (authorization) => {
      sent.push(authorization);
      onCaller();
      return accepted.some((token) => authorization === `Bearer ${token}`) ? undefined : rejection;
    },
    unary: () => v1.ListServicesResponse.encode({ header }),
    watch: (stream) => {
      stream.on('data', (bytes: Buffer) => {
        const { create } = v1.WatchRequest.decode(bytes);
        const snapshot = { watchId: create?.watchId ?? 0, kind: 1, toRevision: 5 };
        if (create) stream.write(Buffer.from(v1.WatchResponse.encode(snapshot).finish()));
      });
    },
    keepAlive: () => undefined,
    session: openSession,
  });
});

function openSession(stream: Stream): void {
  const opened = { header, sessionId: 3, ttlMs: 10_000 };
  stream.once('data', () => stream.write(Buffer.from(v1.SessionResponse.encode({ opened }).finish())));
}

function clientWith(options: ClientOptions): RollcallClient {
  return newClient({ servers: member.address, ...options });
}

function failureOf(options: ClientOptions): unknown {
  try {
    return clientWith(options);
  } catch (error) {
    return error;
  }
}

/** Replaces the file atomically, as Kubernetes does. */
function renew(token: string): void {
  writeFileSync(`${tokenFile}.new`, token);
  renameSync(`${tokenFile}.new`, tokenFile);
}

describe('a client token', () => {
  it.each(['token', 'tokenFile'])('from the option %s is sent with each call and stream', async (option) => {
    const client = clientWith(option === 'token' ? { token: old } : { tokenFile });
    await client.listServices();
    await client.statusOf(member.address);
    await client.watch().next();
    client.keepAlive({ leaseIds: [1] });
    client.openSession();
    await until(() => sent.length === 5, 'every call and stream');
    expect(sent).toEqual(Array.from({ length: 5 }, () => `Bearer ${old}`));
  });

  it('is not sent by default', async () => {
    await expect(clientWith({}).listServices()).rejects.toMatchObject({ reason: 'UNAUTHENTICATED' });
    expect(sent).toEqual([undefined]);
  });

  it.each([
    ['', 'holds no token'],
    [`${old}\n`, 'line break'],
    [`${old} `, 'space'],
    [`${old}\n${old}`, 'line break'],
    [`${old}ü`, 'another character'],
  ])('is rejected by the constructor if malformed: %j', (token, problem) => {
    const error = failureOf({ token });
    expect(error).toMatchObject({ reason: 'INVALID_FIELD', field: 'token', message: expect.stringContaining(problem) });
    expect(inspect(error)).not.toContain(old);
  });

  it('is rejected by the constructor if its file is missing or invalid, or both options are set', () => {
    const field = 'tokenFile';
    expect(failureOf({ token: old, tokenFile })).toMatchObject({ field, message: expect.stringContaining('together') });
    writeFileSync(tokenFile, `${old}\r\n\n${old}`);
    const error = failureOf({ tokenFile });
    expect(error).toMatchObject({ field, message: expect.stringContaining('line break') });
    expect(inspect(error)).not.toContain(old);
    rmSync(tokenFile);
    expect(failureOf({ tokenFile })).toMatchObject({ field, message: expect.stringContaining('ENOENT') });
  });

  it('appears neither in the client nor in its errors', async () => {
    accepted = [];
    const client = clientWith({ token: old });
    const error: unknown = await client.listServices().catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(ClientError);
    const shown = [client, error, failureOf({ token: [old] as unknown as string })];
    expect(inspect(shown, { depth: 20, showHidden: true })).not.toContain(old);
  });
});

describe('a token is sent', () => {
  it.each(['127.0.0.1:7400', '127.8.9.1:7400', '[::1]:7400', 'localhost:7400'])('in plaintext to %s', (address) => {
    expect(() => checkTokenIsSafe(address, undefined)).not.toThrow();
  });

  it.each(['10.0.0.1:7400', 'db.example:7400', '127.0.0.1.example:7400', '[fd00::1]:7400', '0.0.0.0:7400'])(
    'only over TLS to %s',
    (address) => {
      expect(() => checkTokenIsSafe(address, {})).not.toThrow();
      expect(() => checkTokenIsSafe(address, undefined)).toThrow(
        `${address} would get the token in plaintext; use TLS`,
      );
    },
  );

  it('to no server if any of them is unsafe', async () => {
    // This is ::1 in a form that the check does not know: if the check failed, nothing would leave this machine.
    const other = `[0:0:0:0:0:0:0:1]:${member.port}`;
    const servers = [member.address, other];
    expect(failureOf({ token: old, servers })).toMatchObject({ reason: 'INVALID_FIELD', field: 'servers' });
    const elsewhere = clientWith({ token: old }).statusOf(other);
    await expect(elsewhere).rejects.toMatchObject({ reason: 'INVALID_FIELD', field: 'servers' });
    expect(sent).toEqual([]);
  });
});

describe('a rotated token file', () => {
  it('takes effect on the next call; the last token is used while the file is missing', async () => {
    accepted = [old, fresh];
    const client = clientWith({ tokenFile });
    await client.listServices();
    renew(fresh);
    await client.listServices();
    writeFileSync(tokenFile, '');
    await client.listServices();
    rmSync(tokenFile);
    await client.listServices();
    renew(old);
    await client.listServices();
    expect(sent).toEqual([old, fresh, fresh, fresh, old].map((token) => `Bearer ${token}`));
  });

  it.each(['UNAUTHENTICATED', 'PERMISSION_DENIED'] as const)(
    'causes one retry of a call that failed with %s',
    async (code) => {
      rejection = { code: status[code], details: 'no' };
      accepted = [fresh];
      const client = clientWith({ tokenFile });
      const denied = { reason: code, code, message: `${member.address}: no` };
      await expect(client.listServices()).rejects.toMatchObject(denied);
      expect(sent).toHaveLength(1);
      onCaller = () => renew(fresh);
      await client.listServices();
      expect(sent.slice(1)).toEqual([`Bearer ${old}`, `Bearer ${fresh}`]);
      // Only one retry, however often the token is rotated.
      accepted = [];
      onCaller = () => renew(`${fresh}${sent.length}`);
      await expect(client.listServices()).rejects.toMatchObject(denied);
      expect(sent).toHaveLength(5);
    },
  );

  it('lets a watch and a session resume after the member ends their streams', async () => {
    const client = clientWith({ tokenFile });
    const watch = client.watch();
    await watch.next();
    const states: string[] = [];
    client.openSession({ onState: (state) => states.push(state) });
    await until(() => states.includes('live'), 'a session');
    renew(fresh);
    accepted = [fresh];
    // UNAVAILABLE, as when a credential has expired.
    member.endStreams({ reason: 'NOT_SERVING' });
    await until(() => member.openStreams === 2, 'both streams again');
    expect(sent).toEqual([old, old, fresh, fresh].map((token) => `Bearer ${token}`));
    expect((await watch.next()).value?.to).toBe(5);
  });

  it('lets a watch resume after its old token was rejected', async () => {
    accepted = [fresh];
    onCaller = () => renew(fresh);
    expect((await clientWith({ tokenFile }).watch().next()).value?.to).toBe(5);
    expect(sent).toEqual([`Bearer ${old}`, `Bearer ${fresh}`]);
    accepted = [];
    await expect(clientWith({ tokenFile }).watch().next()).rejects.toMatchObject({ reason: 'UNAUTHENTICATED' });
  });
});
