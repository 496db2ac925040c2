// Clients that connect to a member's non-client ports.
import { createServer as createTcpServer } from 'node:net';
import { Server } from '@grpc/grpc-js';
import { beforeEach, describe, expect, it } from 'vitest';
import { createCa } from '../../../src/server/tls/certificate-authority.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import { ClientError } from '../../../src/client/client-error.ts';
import type { ClientOptions } from '../../../src/client/client-options.ts';
import { deadAddress, FakeMember, v1 } from '../../kit/doubles/fake-member.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { listen, serveHttp } from '../../kit/fixtures/servers.ts';
import { newClient } from '../../kit/support/client/new-client.ts';
import { serveGrpc } from '../../kit/fixtures/serve-grpc.ts';
import { Member } from '../../kit/support/transport/member.ts';
import { grpcRig } from '../../kit/support/transport/rigs.ts';

const header = { revision: 7, member: 'a' };
let good: FakeMember;
beforeEach(async () => {
  good = await FakeMember.start({
    unary: () => v1.ListServicesResponse.encode({ header }),
    watch: (stream) => {
      stream.on('data', (bytes: Buffer) => {
        const { create } = v1.WatchRequest.decode(bytes);
        const snapshot = { watchId: create?.watchId ?? 0, kind: 1, toRevision: 5 };
        if (create) stream.write(Buffer.from(v1.WatchResponse.encode(snapshot).finish()));
      });
    },
    session: (stream) => {
      const opened = { header, sessionId: 3, ttlMs: 10_000 };
      stream.once('data', () => stream.write(Buffer.from(v1.SessionResponse.encode({ opened }).finish())));
    },
  });
});

/** Where members listen for each other. */
async function peerPort(): Promise<string> {
  const a = await new Member(grpcRig(), 'a').start();
  a.join([], { clientAddress: '127.0.0.1:7410' });
  cleanUp(() => a.transport.stop(0));
  return a.address;
}

/** The peer port of an older version, which does not identify itself. */
async function earlierPeerPort(): Promise<string> {
  return `127.0.0.1:${await serveGrpc(new Server())}`;
}

async function httpPort(): Promise<string> {
  return `127.0.0.1:${await serveHttp((_, response) => response.end())}`;
}

/** Closes the connection, like a member without TLS. */
async function endingPort(): Promise<string> {
  return `127.0.0.1:${await listen(createTcpServer((socket) => socket.end()))}`;
}

function client(...servers: readonly string[]): RollcallClient {
  return clientWith({ servers });
}

function clientWith(options: ClientOptions): RollcallClient {
  return newClient({ spread: false, failFast: true, ...options });
}

describe.each([
  ['for peers', peerPort, /clients connect to 127\.0\.0\.1:7410/],
  ['for peers on an older version', earlierPeerPort, /this is not the client port of a member.*listen\.client/],
  ['for HTTP', httpPort, /this is not a gRPC port.*listen\.client/],
])('a port %s', (_, start, explanation) => {
  it('is explained without waiting for a timeout', async () => {
    const address = await start();
    const error: unknown = await clientWith({ servers: address, callTimeoutMs: 600_000, attemptTimeoutMs: 600_000 })
      .listServices()
      .catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(ClientError);
    expect((error as ClientError).message).toMatch(explanation);
    expect((error as ClientError).message).toContain(address);
  });

  it('is skipped if the next address is a member', async () => {
    const made = client(await start(), good.address);
    expect((await made.listServices()).header.revision).toBe(7);
  });

  it('is skipped by watches and sessions', async () => {
    const address = await start();
    expect((await client(address, good.address).watch().next()).value?.to).toBe(5);
    const live = new Promise<void>((resolve, reject) => {
      const onState = (state: string): void => {
        if (state === 'live') resolve();
      };
      client(address, good.address).openSession({ onState, onEnded: reject });
    });
    await live;
  });
});

describe('a client with TLS', () => {
  it.each([
    ['for gRPC without TLS', () => Promise.resolve(good.address), /this port does not use TLS, and this client does/],
    ['that ends the connection', endingPort, /perhaps this port does not use TLS/],
    ['for HTTP', httpPort, /this port does not use TLS, and this client does/],
  ])('explains a port %s, even if nothing listens at the next address', async (_, start, explanation) => {
    const { certificate } = await createCa('test', Date.now());
    const servers = [await start(), await deadAddress()];
    const made = clientWith({ servers, tls: { ca: certificate } });
    const told = expect.objectContaining({ reason: 'UNREACHABLE', message: expect.stringMatching(explanation) });
    await expect(made.listServices()).rejects.toEqual(told);
    await expect(made.watch().next()).rejects.toEqual(told);
    const ended = new Promise((resolve) => made.openSession({ onEnded: resolve }));
    expect(await ended).toEqual(told);
  });
});
