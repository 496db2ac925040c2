import { once } from 'node:events';
import { createServer, Socket } from 'node:net';
import { connect, type TLSSocket } from 'node:tls';
import { expect, it } from 'vitest';
import { ClientIdentities, connectionIdOf } from '../../../src/registry/auth/connections.ts';
import { clientUri } from '../../../src/domain/security/certificate-names.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { issue, createCa } from '../../../src/server/tls/certificate-authority.ts';
import { TlsAcceptor, type ClientTlsOptions } from '../../../src/daemon/net/tls.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { listen } from '../../kit/fixtures/servers.ts';

const nowMs = Date.now();
const authority = await createCa('clients', nowMs);
const own = await issue(authority, { name: 'a', uri: clientUri('a'), hosts: ['localhost'], nowMs });
const operator = await issue(authority, { name: 'operator', uri: clientUri('operator'), hosts: [], nowMs });
const material = { ...own, memberAuthorities: [], clientAuthorities: [authority.certificate] };
const tls: ClientTlsOptions = {
  source: { material, onChange: () => undefined },
  allowsPlaintext: false,
  allowsAnonymous: true,
  allowsLocalPlaintext: true,
};

/** A connection in plaintext from the port 4000 of this machine. */
function plainSocket(): Socket {
  return Object.defineProperties(new Socket(), { remoteAddress: { value: '127.0.0.1' }, remotePort: { value: 4_000 } });
}

it('two connections from the same source port have separate identities', async () => {
  const identities = new ClientIdentities(tls, new SystemClock());
  const taken: TLSSocket[] = [];
  const onConnection = (socket: TLSSocket): void => {
    identities.add(socket);
    taken.push(socket);
    socket.write('taken');
  };
  const door = new TlsAcceptor({ source: tls.source, callers: 'clients', protocol: 'h2', onConnection });
  // Two ports stand in for two addresses.
  const serve = () => listen(createServer((socket) => door.take(socket)));
  const [first, second] = [await serve(), await serve()];
  const [localPort = 0] = await freePorts(1);
  const open = async (port: number, credential: { readonly cert?: string; readonly key?: string }) => {
    const socket = new Socket().connect({ host: '127.0.0.1', port, localAddress: '127.0.0.1', localPort });
    const opened = connect({
      socket,
      host: 'localhost',
      ca: authority.certificate,
      ALPNProtocols: ['h2'],
      ...credential,
    });
    await once(opened, 'data');
    return opened;
  };
  const sockets = [await open(first, {}), await open(second, { cert: operator.certificate, key: operator.key })];
  expect(new Set(taken.map(({ remotePort }) => remotePort)).size).toBe(1);
  const actors = taken.map((socket) => identities.identityOf(connectionIdOf(socket))?.actor);
  expect(actors).toEqual(['anonymous', 'cert:operator']);
  for (const socket of sockets) socket.destroy();
});

it('a connection keeps its identity when a former one from the same port closes late', () => {
  const identities = new ClientIdentities(tls, new SystemClock());
  const [former, next] = [plainSocket(), plainSocket()];
  identities.add(former);
  identities.add(next);
  former.emit('close');
  expect(identities.rejectionOf(connectionIdOf(next))).toBeUndefined();
  expect(identities.rejectionOf(connectionIdOf(former))).toBe('the client connection is closed');
});

it('a connection in plaintext from this machine is rejected if it may come from a proxy', () => {
  const identities = new ClientIdentities({ ...tls, allowsLocalPlaintext: false }, new SystemClock());
  const socket = plainSocket();
  identities.add(socket);
  expect(identities.rejectionOf(connectionIdOf(socket))).toMatch(/^this member requires TLS/);
});
