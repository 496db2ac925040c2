// Members that authenticate with certificates. The conformance suite also runs over TLS.
import { afterEach, expect, it } from 'vitest';
import { certifies } from '../../../src/domain/member-ids.ts';
import { transportSuite } from '../../kit/support/conformance/transport-suite.ts';
import { tlsFor } from '../../kit/support/transport/certificates.ts';
import { Member } from '../../kit/support/transport/member.ts';
import { grpcRig, type TransportRig } from '../../kit/support/transport/rigs.ts';

const tlsOf = await tlsFor('abcdefghijklmnopqrstuvwxyz'.split(''));
transportSuite('gRPC with TLS', () => grpcRig(tlsOf), true);

let members: Member[] = [];
afterEach(async () => {
  await Promise.all(members.map(({ transport }) => transport.stop(0)));
  members = [];
});

async function started(rig: TransportRig, ...names: string[]): Promise<Member[]> {
  members = await Promise.all(names.map((name) => new Member(rig, name).start()));
  for (const member of members) member.join(members.filter((other) => other !== member));
  return members;
}

it('a member using the certificate of another is rejected in both directions', async () => {
  const rig = grpcRig((name) => tlsOf(name === 'c' ? 'b' : name));
  const [a, c] = await started(rig, 'a', 'c');
  if (a === undefined || c === undefined) throw new Error('no members');
  await rig.until('both to fail', () => a.reasons(c).length > 0 && c.reasons(a).length > 0);
  expect(a.reasons(c).join()).toContain('certificate names member b');
  expect(c.reasons(a).join()).toContain('wrong-certificate');
  expect([a.isConnected(c), c.isConnected(a)]).toEqual([false, false]);
});

it('a certificate stays valid for a member that rejoins under a new id, but not for other members', async () => {
  const again = 'c.0a0a0a0a';
  const rig = grpcRig((name) => tlsOf(name === again ? 'c' : name));
  const [a, c] = await started(rig, 'a', again);
  if (a === undefined || c === undefined) throw new Error('no members');
  await rig.until('both to connect', () => a.isConnected(c) && c.isConnected(a));
  expect([certifies('c', 'c'), certifies('c', again), certifies('b', again), certifies(again, 'c')]).toEqual([
    true,
    true,
    false,
    false,
  ]);
});

it('a member with a certificate from another CA, or without TLS, is rejected', async () => {
  const strangers = await tlsFor(['c']);
  for (const other of [strangers, undefined]) {
    const plain = grpcRig();
    const rig = grpcRig(tlsOf);
    const a = new Member(rig, 'a');
    const c = new Member(other === undefined ? plain : grpcRig(other), 'c');
    members = [a, c];
    await Promise.all([a.start(), c.start()]);
    a.join([c]);
    c.join([a]);
    await rig.until('both to fail', () => a.reasons(c).length > 0 && c.reasons(a).length > 0);
    expect([a.isConnected(c), c.isConnected(a)]).toEqual([false, false]);
    await Promise.all([a.transport.stop(0), c.transport.stop(0)]);
  }
});

it('members with and without TLS connect if plaintext is allowed', async () => {
  const lenient = await tlsFor(['a'], true);
  const rig = grpcRig(lenient);
  const a = new Member(rig, 'a');
  const b = new Member(grpcRig(), 'b');
  members = [a, b];
  await Promise.all([a.start(), b.start()]);
  a.join([b]);
  b.join([a]);
  await rig.until('both to connect', () => a.isConnected(b) && b.isConnected(a));
  expect([a.isConnected(b), b.isConnected(a)]).toEqual([true, true]);
});
