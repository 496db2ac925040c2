import { expect, it } from 'vitest';
import { addressRules } from '../../../src/server/address-rules.ts';
import { checkAddresses } from '../../../src/registry/api/registry/address-guard.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { startCluster } from '../../kit/cluster/test-cluster.ts';

const rules = addressRules({ allowsLoopback: false, networks: [] });

it('members reject a check that they may not run, in every kind of registration', async () => {
  const cluster = await startCluster();
  const client = cluster.client();
  const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port: 80 }];
  const instance = { service: 'web', id: 'a', endpoints, check: { kind: 'tcp' } } as const;
  const rejection = /check: would never run, since members may not check 10\.0\.0\.1 \(outside the networks/;
  await expect(client.register({ instance, lifetime: { persistent: true } })).rejects.toThrow(rejection);
  const session = client.openSession();
  await expect(session.register(instance)).rejects.toThrow(rejection);
  expect((await client.discover({ service: 'web' })).instances).toEqual([]);
  await session.register({ ...instance, check: { kind: 'ttl' } });
});

it.each([
  ['192.0.2.7:5000', 'registry.example:7400', true],
  ['[2001:db8::7]:5000', '[2001:db8::1]:7400', true],
  ['192.0.2.7:5000', '127.0.0.1:7410', false],
  ['192.0.2.7:5000', '[::1]:7410', false],
  ['127.0.0.1:5000', 'registry.example:7400', false],
])('a caller at %s that has dialled %s is on another machine: %s', (origin, authority, isOther) => {
  expect(rules.isOnOtherMachine({ actor: '', origin, authority: () => authority })).toBe(isOther);
});

it('a loopback address from another machine is rejected, unless the instance has it already', () => {
  const name = { namespace: 'default', service: 'web', id: 'a' };
  const instance = { ...name, endpoints: [{ address: '127.0.0.1', port: 80 }], check: { kind: 1 } };
  const spec = rollcall.v1.InstanceSpec.encode(instance).finish();
  const view = rollcall.v1.InstanceView.encode({ spec: instance, meta: { incarnation: 1 } }).finish();
  const caller = { actor: '', origin: '192.0.2.7:5000', authority: () => 'registry.example:7400' };
  const update = (stored?: Uint8Array) => () =>
    checkAddresses(rules, { view: () => stored } as never, { kind: 'update', name, spec, incarnation: 1 }, caller);
  expect(update()).toThrow('instance.endpoints: has 127.0.0.1, where callers on other machines would call themselves');
  expect(update(view)).not.toThrow();
});
