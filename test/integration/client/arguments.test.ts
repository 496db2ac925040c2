import { beforeEach, describe, expect, it } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { ClientError } from '../../../src/client/client-error.ts';
import { deadAddress } from '../../kit/doubles/fake-member.ts';
import { newClient } from '../../kit/support/client/new-client.ts';

let client: RollcallClient;
beforeEach(async () => {
  client = newClient({ servers: await deadAddress() });
});

const instance = {
  service: 'web',
  id: 'web-1',
  endpoints: [{ name: 'main', protocol: 'tcp', address: '::1', port: 1 }],
};
const lifetime = { ttlMs: 10_000 };

describe('an argument of the wrong type', () => {
  it.each<readonly [string, string, unknown]>([
    ['register', 'options', undefined],
    ['register', 'instance', { lifetime }],
    ['register', 'instance.service', { instance: { ...instance, service: 5 }, lifetime }],
    ['register', 'instance.endpoints', { instance: { service: 'web' }, lifetime }],
    ['register', 'instance.endpoints[0].port', { instance: { ...instance, endpoints: [{ port: 'http' }] }, lifetime }],
    ['register', 'instance.tags', { instance: { ...instance, tags: 'blue' }, lifetime }],
    ['register', 'instance.metadata["build"]', { instance: { ...instance, metadata: { build: 7 } }, lifetime }],
    ['register', 'instance.status', { instance: { ...instance, status: 'UP' }, lifetime }],
    ['register', 'lifetime', { instance, lifetime: { ttl: 10 } }],
    ['register', 'lifetime.persistent', { instance, lifetime: { persistent: false } }],
    ['register', 'signal', { instance, lifetime, signal: new AbortController() }],
    ['batchRegister', 'instances[1]', { instances: [instance, 'web-2'], lifetime }],
    ['update', 'incarnation', { instance }],
    ['setStatus', 'status', { service: 'web', id: 'web-1' }],
    ['deregister', 'id', { service: 'web' }],
    ['grantLease', 'ttl_ms', {}],
    ['revokeLease', 'lease_id', { leaseId: 'mine' }],
    ['renewLease', 'lease_id', { clusterId: '' }],
    ['discover', 'service', {}],
    ['discover', 'filter.metadata[0].key', { service: 'web', filter: { metadata: [{ equals: 'x' }] } }],
    ['discoverStream', 'namespace', { namespace: 1 }],
    ['listServices', 'consistency', { consistency: 'strong' }],
    ['statusOf', 'servers', 'nowhere'],
  ])('%s rejects and names the field %s', async (method, field, given) => {
    const call = (client as unknown as Record<string, (given: unknown) => Promise<unknown>>)[method];
    const error = await call?.call(client, given).then(
      () => undefined,
      (thrown: unknown) => thrown,
    );
    expect(error).toBeInstanceOf(ClientError);
    expect(error).toMatchObject({ reason: 'INVALID_FIELD', field });
  });

  it('is rejected before a watch, keeper or session starts', () => {
    const wrong = 5 as never;
    expect(() => client.watch({ service: wrong })).toThrow(ClientError);
    expect(() => client.keepAlive({ leaseIds: wrong })).toThrow(ClientError);
    expect(() => client.openSession({ onLost: wrong })).toThrow(ClientError);
    expect(() => new RollcallClient({ onRetry: wrong })).toThrow(ClientError);
  });
});

describe('a misspelt option', () => {
  it.each<readonly [string, object, string]>([
    [
      'register',
      { instance: { ...instance, tag: ['blue'] }, lifetime },
      'instance.tag: is not an option; did you mean tags?',
    ],
    ['grantLease', { ttl: 10 }, 'ttl: is not an option; did you mean ttlMs?'],
    ['discover', { service: 'web', filter: { zone: 'a' } }, 'filter.zone: is not an option; did you mean zones?'],
    ['discover', { service: 'web', min_revision: 5 }, 'min_revision: is not an option; did you mean minRevision?'],
    ['deregister', { service: 'web', id: 'a', raeson: 'x' }, 'raeson: is not an option; did you mean reason?'],
  ])('is rejected by %s with a suggestion: %j', async (method, given, message) => {
    const call = (client as unknown as Record<string, (given: unknown) => Promise<unknown>>)[method];
    await expect(call?.call(client, given)).rejects.toThrow(message);
  });

  it('is rejected by the client constructor', () => {
    expect(() => new RollcallClient({ server: '127.0.0.1:1' } as object)).toThrow('did you mean servers?');
    expect(() => new RollcallClient({ servers: '127.0.0.1:1', callTimeout: 5 } as object)).toThrow('callTimeoutMs?');
  });

  it('is not reported for objects returned by the library', async () => {
    const brief = new RollcallClient({ servers: await deadAddress(), failFast: true });
    const seen = { ...instance, incarnation: 5, leaseId: 7, createRevision: 5, modifyRevision: 5, callable: true };
    await expect(brief.register({ instance: seen, lifetime })).rejects.toMatchObject({ reason: 'UNREACHABLE' });
    await expect(brief.batchRegister({ instances: [seen], lifetime })).rejects.toMatchObject({ reason: 'UNREACHABLE' });
    const entry = { key: 'a', value: 'b', version: 3, flags: 0, secret: false, modifyRevision: 5, reason: '' };
    await expect(brief.config.put('a', 'b', entry)).rejects.toMatchObject({ reason: 'UNREACHABLE' });
    brief.close();
  });
});

it('accepts a port as a string, as from an environment variable', async () => {
  const brief = new RollcallClient({ servers: await deadAddress(), failFast: true });
  const port = '8080' as unknown as number;
  const call = brief.register({ instance: { service: 'web', endpoints: [{ port }] }, lifetime });
  await expect(call).rejects.toMatchObject({ reason: 'UNREACHABLE' });
  brief.close();
});
