// What happens to open connections when a member's certificate authorities change.
import { once } from 'node:events';
import { createServer } from 'node:net';
import { connect, type TLSSocket } from 'node:tls';
import { expect, it } from 'vitest';
import { clientUri, memberUri } from '../../../src/domain/security/certificate-names.ts';
import { type Issued, issue, createCa } from '../../../src/server/tls/certificate-authority.ts';
import { TlsAcceptor } from '../../../src/daemon/net/tls.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { ReplacedFiles } from '../../kit/support/transport/certificates.ts';
import { Member } from '../../kit/support/transport/member.ts';
import { grpcRig } from '../../kit/support/transport/rigs.ts';

const nowMs = Date.now();
const old = await createCa('old', nowMs);
const young = await createCa('new', nowMs);
const both = [old.certificate, young.certificate];

const issueTo = (authority: Issued, uri: string): Promise<Issued> =>
  issue(authority, { name: 'test', uri, hosts: ['127.0.0.1'], nowMs });
const filesOf = async (name: string): Promise<ReplacedFiles> => {
  const own = await issueTo(old, memberUri(name));
  return new ReplacedFiles({ ...own, memberAuthorities: [old.certificate], clientAuthorities: [old.certificate] });
};

/** Connects to a port for clients; resolves when the member has made the handshake. */
async function portWith(files: ReplacedFiles): Promise<(own?: Issued) => Promise<TLSSocket>> {
  const door = new TlsAcceptor({
    source: files,
    callers: 'clients',
    protocol: 'h2',
    onConnection: (socket) => socket.on('error', () => undefined).write('taken'),
  });
  const port = await listen(createServer((socket) => door.take(socket)));
  return async (own) => {
    const options = { host: '127.0.0.1', port, ca: both, ALPNProtocols: ['h2'] };
    const socket = connect(own === undefined ? options : { ...options, cert: own.certificate, key: own.key });
    socket.on('error', () => undefined);
    cleanUp(() => socket.destroy());
    await once(socket, 'data');
    return socket;
  };
}

it('removing a CA closes client connections; adding one closes only those that it might authenticate', async () => {
  const files = await filesOf('a');
  const open = await portWith(files);
  const trusted = await open(await issueTo(old, clientUri('web')));
  const early = await open(await issueTo(young, clientUri('early')));
  files.replace(await issueTo(old, memberUri('a')));
  const isEnded = once(early, 'close');
  files.replace({ clientAuthorities: both });
  await isEnded;
  expect(trusted.closed).toBe(false);
  const next = once(trusted, 'close');
  files.replace({ clientAuthorities: [young.certificate] });
  await next;
});

it('members reconnect when a CA is removed, except one whose certificate it issued', async () => {
  const files = { a: await filesOf('a'), b: await filesOf('b'), late: await filesOf('late') };
  const rig = grpcRig((name) => ({ source: files[name as keyof typeof files], allowsPlaintext: false }));
  const [a, b, late] = [new Member(rig, 'a'), new Member(rig, 'b'), new Member(rig, 'late')];
  const members = [a, b, late];
  cleanUp(() => Promise.all(members.map(({ transport }) => transport.stop(0))));
  await Promise.all(members.map((member) => member.start()));
  for (const member of members) member.join(members.filter((other) => other !== member));
  await rig.until('all to connect', () => members.every(({ connected }) => connected.length === 2));
  for (const each of Object.values(files)) each.replace({ memberAuthorities: both });
  for (const name of ['a', 'b'] as const) files[name].replace(await issueTo(young, memberUri(name)));
  await rig.pass(100);
  expect([a.connected.length, b.connected.length]).toEqual([2, 2]);
  for (const name of ['a', 'b'] as const) files[name].replace({ memberAuthorities: [young.certificate] });
  await rig.until('a and b to connect again', () => a.connected.length > 2 && b.connected.length > 2);
  await rig.until('the late one to be refused', () => a.reasons(late).length > 1 && b.reasons(late).length > 1);
  expect([a.isConnected(late), b.isConnected(late), late.isConnected(a)]).toEqual([false, false, false]);
});
