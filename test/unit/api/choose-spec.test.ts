// The optional fields of a registration, and their defaults.
import { describe, expect, it } from 'vitest';
import { Admission } from '../../../src/registry/api/admission.ts';
import { checkSpec } from '../../../src/registry/api/registry/parse-spec.ts';
import { parseRegister } from '../../../src/registry/api/registry/parse-writes.ts';
import { ReplicatedRegistryApi } from '../../../src/registry/api/registry/registry-api.ts';
import { featureLevels } from '../../../src/domain/feature-levels.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { reachableAddress } from '../../../src/frontends/grpc/call-context.ts';
import { noSessions, ReplicaDouble } from '../../kit/doubles/replica-double.ts';
import { fieldOf, plainEndpoint, rejectionOf } from '../../kit/support/api/requests.ts';
import { sentFields } from '../../kit/doubles/sent-fields.ts';
import { permissiveAccess } from '../../kit/doubles/permissive-access.ts';

const { v1 } = rollcall;
type Spec = rollcall.v1.InstanceSpec.$Properties;

const smallest: Spec = { service: 'cart', endpoints: [{ port: 8_080 }] };
const bytesOf = (instance: Spec, rest: rollcall.v1.RegisterRequest.$Properties = {}): Uint8Array =>
  v1.RegisterRequest.encode({ instance, ttlMs: 10_000, ...rest }).finish();
const chosen = (instance: Spec, address?: string): Spec =>
  sentFields(v1.InstanceSpec.decode(parseRegister(bytesOf(instance), address).spec.bytes));

describe('a registration', () => {
  it('needs only service, port and TTL', () => {
    const main = { name: 'main', protocol: 'tcp', address: '10.0.0.7', port: 8_080 };
    expect(chosen(smallest, '10.0.0.7')).toEqual({ service: 'cart', id: '10.0.0.7:8080', endpoints: [main] });
    expect(chosen(smallest, '2001:db8::7')).toMatchObject({ id: '[2001:db8::7]:8080' });
  });

  it('keeps the given fields, and encodes like a complete spec', () => {
    const said = { ...smallest, id: 'cart-1', version: '1.4.0', metadata: { b: '1', a: '2' }, tags: ['x'] };
    const whole = { ...said, endpoints: [{ name: 'main', protocol: 'tcp', address: '10.0.0.7', port: 8_080 }] };
    const { spec, asked } = parseRegister(bytesOf(said), '10.0.0.7');
    expect(spec).toEqual(checkSpec(v1.InstanceSpec.encode(whole).finish()));
    expect(v1.InstanceSpec.decode(asked ?? new Uint8Array()).endpoints[0]?.address).toBe('');
    expect(parseRegister(bytesOf(whole), '10.0.0.7').asked).toBeUndefined();
  });

  it('keeps fields that this version does not know', () => {
    const unknown = Buffer.from([0x7a, 1, 9]);
    const endpoint = Buffer.concat([v1.Endpoint.encode({ port: 80 }).finish(), unknown]);
    const spec = Buffer.concat([unknown, Buffer.from([0x12, 1, 0x61, 0x22, endpoint.length]), endpoint]);
    const request = Buffer.concat([Buffer.from([0x0a, spec.length]), spec, Buffer.from([0x20, 1])]);
    const { bytes, unknownFields } = parseRegister(request, '10.0.0.7').spec;
    expect(unknownFields).toBe(2);
    expect(Buffer.from(bytes).toString('hex').split('7a0109')).toHaveLength(3);
  });

  it('is rejected with a field error if there is no default', () => {
    expect(rejectionOf(() => parseRegister(bytesOf(smallest)))).toBe(
      'instance.endpoints[0].address: is required: this member cannot see ' +
        'at which address other machines reach the caller',
    );
    const at = (changes: Spec): string =>
      fieldOf(() => parseRegister(bytesOf({ ...smallest, ...changes }), '10.0.0.7'));
    expect(at({ service: '' })).toBe('instance.service');
    expect(at({ endpoints: [] })).toBe('instance.endpoints');
    expect(at({ endpoints: [{}] })).toBe('instance.endpoints[0].port');
    expect(at({ endpoints: [{ port: 1, address: 'a b' }] })).toBe('instance.endpoints[0].address');
    expect(at({ endpoints: [{ port: 1 }, { port: 2 }] })).toBe('instance.endpoints[1].name');
  });
});

describe('the address of a caller', () => {
  it.each([
    ['10.0.0.7:5000', false, '10.0.0.7'],
    ['::ffff:10.0.0.7:5000', false, '10.0.0.7'],
    ['2001:db8::7:5000', false, '2001:db8::7'],
    ['[2001:db8::7]:5000', false, '2001:db8::7'],
    ['127.0.0.1:5000', true, '127.0.0.1'],
    ['::1:5000', true, '::1'],
    ['127.0.0.1:5000', false, undefined],
    ['::1:5000', false, undefined],
    ['::ffff:127.0.0.1:5000', false, undefined],
    ['fe80::1%eth0:5000', false, undefined],
    ['unix:/run/x', true, undefined],
    ['unknown', true, undefined],
  ])('for peer %s (loopback-only listener: %s) is %s', (peer, isLoopbackOnly, address) => {
    expect(reachableAddress(peer, isLoopbackOnly)).toBe(address);
  });
});

describe('a retried registration with defaults', () => {
  const caller = { actor: 'anonymous', origin: '127.0.0.1:9' };
  const requestId = 'r1';

  function apiAt(featureLevel: number): ReplicatedRegistryApi {
    const replica = new ReplicaDouble();
    if (featureLevel > 1) replica.driver.raiseLevel(featureLevel);
    return new ReplicatedRegistryApi({
      replica,
      hub: replica.hub,
      admission: new Admission(),
      sessions: noSessions,
      access: permissiveAccess(),
    });
  }

  it.each([1, featureLevels['register-chosen']])('returns the first result at feature level %d', async (level) => {
    const api = apiAt(level);
    const first = await api.register(parseRegister(bytesOf(smallest, { requestId }), '10.0.0.7'), caller);
    expect(v1.InstanceSpec.decode(first.chosen ?? new Uint8Array())).toMatchObject({ id: '10.0.0.7:8080' });
    const again = await api.register(parseRegister(bytesOf(smallest, { requestId }), '10.0.0.7'), caller);
    expect(again).toEqual(first);
  });

  it('returns the first result even if the caller has a different address', async () => {
    const api = apiAt(featureLevels['register-chosen']);
    const first = await api.register(parseRegister(bytesOf(smallest, { requestId }), '10.0.0.7'), caller);
    const again = await api.register(parseRegister(bytesOf(smallest, { requestId }), '192.168.0.7'), caller);
    expect(again).toEqual(first);
    const other = { ...smallest, endpoints: [{ port: 8_081 }] };
    const reused = api.register(parseRegister(bytesOf(other, { requestId }), '10.0.0.7'), caller);
    await expect(reused).rejects.toMatchObject({ reason: 'REQUEST_ID_REUSED' });
  });

  it('returns no chosen spec if the request was complete', async () => {
    const whole = { ...smallest, id: 'x', endpoints: [plainEndpoint] };
    expect(await apiAt(4).register(parseRegister(bytesOf(whole)), caller)).not.toHaveProperty('chosen');
  });
});
