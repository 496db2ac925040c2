import { expect, it } from 'vitest';
import { type CallerMode, heldAfter } from '../../../src/domain/security/caller-rule.ts';
import type { SeenCaller } from '../../../src/domain/security/relays.ts';
import { serverNameOf, spiffeIdIn } from '../../../src/domain/security/spiffe-id.ts';
import {
  completedRule,
  returnedRule,
  riskOf,
  type Surroundings,
} from '../../../src/registry/api/issuer/caller-rules.ts';
import { parseIssueIdentity } from '../../../src/registry/api/issuer/parse-identity.ts';
import { rollcall } from '../../../src/gen/rollcall.js';

const name = { namespace: 'shop', service: 'pay' };
const idOf = (service: string): string => `spiffe://a/ns/shop/sa/${service}`;
const rule = (mode: CallerMode, ...callers: string[]) =>
  completedRule({ mode, callers, identity: '', clusterId: 'old' }, name, 'a');
const calm: Surroundings = {
  clusterId: 'old',
  identities: new Map(),
  silentMembers: [],
  seen: [],
  exposed: [],
  withoutRelay: [],
  unrelayedEndpoints: [],
  behind: 0,
  hasTlsPolicy: false,
  nowMs: 1_000_000,
};
const seen = (proof: SeenCaller['proof'], who: string, agoMs: number, more = {}): Partial<Surroundings> => ({
  seen: [{ proof, name: who, timeMs: calm.nowMs - agoMs, rejected: false, beforeReport: false, ...more }],
});

it('completes the names of callers', () => {
  const { callers, identity } = rule('open', 'web', 'shop/web', 'other/web', 'spiffe://b/x');
  expect([identity, callers]).toEqual([idOf('pay'), ['spiffe://a/ns/other/sa/web', idOf('web'), 'spiffe://b/x']]);
});

it.each<[CallerMode, CallerMode, Partial<Surroundings>, RegExp | undefined]>([
  ['open', 'report', { withoutRelay: ['p1'] }, /no relay: p1/],
  ['open', 'report', { exposed: ['p1'] }, undefined],
  ['report', 'enforce', { withoutRelay: ['p1'] }, /no relay: p1/],
  ['report', 'enforce', { unrelayedEndpoints: ['api'] }, /endpoints have no relay: api/],
  ['report', 'enforce', { exposed: ['p1'] }, /beyond loopback: p1/],
  ['report', 'enforce', seen('plaintext', '10.0.0.1', 29_000), /10.0.0.1 \(plaintext\)/],
  ['report', 'enforce', seen('plaintext', '10.0.0.1', 30_000), undefined],
  ['report', 'enforce', seen('identity', idOf('spy'), 60_000), /not on the list: shop\/spy/],
  ['report', 'enforce', seen('identity', idOf('web'), 0), undefined],
  ['enforce', 'enforce', seen('identity', idOf('spy'), 0), undefined],
  ['report', 'enforce', seen('plaintext', '10.0.0.1', 0, { beforeReport: true }), /before the mode report.*restart/],
  ['open', 'enforce', seen('plaintext', '10.0.0.1', 0, { beforeReport: true }), /give them one, in the mode report/],
  ['enforce', 'enforce', { clusterId: 'new', ...seen('identity', idOf('mail'), 0) }, /not on the list: shop\/mail/],
  ['enforce', 'enforce', { clusterId: 'new', ...seen('identity', idOf('spy'), 0, { rejected: true }) }, undefined],
  ['enforce', 'enforce', { clusterId: 'new', ...seen('plaintext', '10.0.0.1', 0) }, /plaintext/],
  ['enforce', 'enforce', { clusterId: 'new', behind: 1 }, /not all programs/],
  ['report', 'report', { clusterId: 'new', withoutRelay: ['p1'] }, /no relay: p1/],
  ['enforce', 'report', { clusterId: 'new', withoutRelay: ['p1'] }, undefined],
  ['open', 'report', { identities: new Map([['p1', 'spiffe://b/pay']]) }, /but p1 has spiffe:..b.pay/],
  ['open', 'report', { identities: new Map([['p1', idOf('pay')]]) }, undefined],
  ['report', 'enforce', { behind: 1 }, /not all programs/],
  ['report', 'enforce', { silentMembers: ['b'] }, /do not respond.*: b/],
  ['report', 'open', { hasTlsPolicy: true }, /secure SERVICE --remove/],
  ['open', 'open', { hasTlsPolicy: true }, undefined],
  ['enforce', 'open', {}, /report first/],
  ['report', 'open', { behind: 1 }, /not all relays/],
  ['report', 'open', {}, undefined],
])('judges the step from %s to %s amid %j', (from, to, surroundings, risk) => {
  expect(riskOf(rule(from), rule(to, 'web'), { ...calm, ...surroundings })).toEqual(
    risk && expect.stringMatching(risk),
  );
});

it('lets the confirmation of a restored rule withdraw a listed caller', () => {
  const surroundings = { ...calm, clusterId: 'new', ...seen('identity', idOf('web'), 0) };
  expect(riskOf(rule('enforce', 'web'), rule('enforce'), surroundings)).toBeUndefined();
});

it('removes a rule only without relays', () => {
  expect(riskOf(rule('open'), undefined, calm)).toBeUndefined();
  expect(riskOf(rule('open'), undefined, { ...calm, identities: new Map([['p1', '']]) })).toMatch(/nobody: p1/);
});

it('follows a restored cluster from which it has its first rule', () => {
  const first = heldAfter(undefined, rule('open'), 'new');
  expect(heldAfter(first, rule('enforce'), 'new')).toMatchObject({ mode: 'enforce' });
});

it('rejects a key on which Node.js would abort', () => {
  const publicKey = Buffer.from('3019301306072a8648ce3d020106082a8648ce3d03010703020000', 'hex');
  const request = rollcall.v1.IssueIdentityRequest.encode({ service: 'web', publicKey }).finish();
  expect(() => parseIssueIdentity(request)).toThrow(/public_key/);
});

it("never weakens a restored rule by a relay's", () => {
  expect(returnedRule(undefined, rule('enforce', 'web'))).toEqual(rule('enforce', 'web'));
  expect(returnedRule(rule('report'), { ...rule('enforce', 'web'), identity: idOf('spy') })).toEqual(
    rule('enforce', 'web'),
  );
  expect(returnedRule(rule('enforce', 'old', 'web'), rule('enforce', 'spy', 'web'))).toEqual(rule('enforce', 'web'));
  expect(returnedRule(rule('enforce', 'web'), rule('enforce', 'spy', 'web'))).toBeUndefined();
  expect(returnedRule(rule('enforce', 'web'), rule('open'))).toBeUndefined();
});

it('keeps a rule until the responding cluster has set one', () => {
  const [held, restored] = [rule('enforce'), rule('open')];
  const confirmed = { ...restored, clusterId: 'new' };
  expect([undefined, restored, confirmed].map((received) => heldAfter(held, received, 'new'))).toEqual([
    held,
    held,
    confirmed,
  ]);
  expect(heldAfter(held, undefined, 'old')).toBeUndefined();
});

it('gives different services different, valid DNS names', () => {
  const services = ['a.b', 'a_b', 'a-b', 'ab', 'a--b', '-ab', 'x'.repeat(128), 'x'.repeat(127)];
  const names = [...services.map((service) => ({ namespace: 'c', service })), { namespace: 'b.c', service: 'a' }].map(
    (each) => serverNameOf('d', each),
  );
  expect(new Set(names).size).toBe(names.length);
  for (const each of names) expect(each).toMatch(/^(?:[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?\.){3}d$/);
});

it('finds a SPIFFE ID only as the one URI of a certificate', () => {
  const texts = [
    'DNS:a, URI:spiffe://a/b',
    'URI:spiffe://a/b, URI:spiffe://a/c',
    'URI:"spiffe://a/b\\u002c c"',
    'URI:spiffe://a',
  ];
  expect(texts.map(spiffeIdIn)).toEqual(['spiffe://a/b', undefined, undefined, undefined]);
});
