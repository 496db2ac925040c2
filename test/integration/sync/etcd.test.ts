import { expect, it } from 'vitest';
import { EtcdSource } from '../../../src/sync/registries/etcd/etcd-source.ts';
import { EtcdTarget } from '../../../src/sync/registries/etcd/etcd-target.ts';
import { copyIn } from '../../kit/support/sync/copies.ts';
import { follow, linesOf, remoteOf, secretFile, serve } from '../../kit/support/sync/helpers.ts';

const { signal } = new AbortController();
const address = '10.0.0.5:80';
const kratos = JSON.stringify({ id: '1', endpoints: [`http://${address}?isSecure=true`] });

/**
 * Follows the JSON gateway of etcd 3.7.4, without authentication. It rejects changes of the service `locked`, has no
 * space for the service `full`, and cancels each watch with the fields of `cancellation`.
 */
async function open(keys: Map<string, string>, fields: object, cancellation: object = {}) {
  const url = await serve(({ body, url: { pathname } }, response) => {
    const request = JSON.parse(body) as Record<string, string>;
    const [key = '', end = '', value = ''] = ['key', 'range_end', 'value'].map((name) => atob(request[name] ?? ''));
    const fail = (status: number, code: number, text: string): undefined =>
      void response.writeHead(status).end(JSON.stringify({ code, message: `etcdserver: ${text}` }));
    if (pathname === '/v3/auth/authenticate') return fail(400, 9, 'authentication is not enabled');
    if (key.includes('locked/')) return fail(403, 7, 'permission denied');
    if (key.includes('full/') && pathname === '/v3/kv/put') return fail(429, 8, 'mvcc: database space exceeded');
    if (pathname === '/v3/watch')
      return void response.write(`${JSON.stringify({ result: { header: {}, canceled: true, ...cancellation } })}\n`);
    if (pathname === '/v3/kv/put') keys.set(key, value);
    if (pathname === '/v3/kv/deleterange') keys.delete(key);
    const found = [...keys].filter(([each]) => each >= key && (end === '\0' || each < end));
    return {
      header: { revision: '1' },
      kvs: found.map(([each, text]) => ({ key: btoa(each), value: btoa(text), mod_revision: '1' })),
    };
  });
  const remote = remoteOf({ kind: 'etcd', url, ...fields });
  return { remote, next: follow(new EtcdSource(remote)), target: new EtcdTarget(remote) };
}

it.each([
  ['user.rpc/7587871234', {}, 'user.rpc'],
  ['acme/orders/1', {}, 'acme/orders'],
  ['web/grpc://10.0.0.5:80/', {}, 'web'],
  ['web/zone-a/1', { import: ['web'] }, 'web'],
  ['web/zone-a/1', { rename: { Web: 'shop' } }, 'web'],
])('the key %s with %j belongs to the service %s', async (key, fields, service) => {
  const update = await (await open(new Map([[key, address]]), fields)).next();
  expect([...update.services.keys(), ...linesOf(update)]).toEqual([service, 'list', `${key} grpc://${address} up`]);
});

it('`except` covers nested names', async () => {
  const { next } = await open(new Map([['acme/orders/1', address]]), { except: ['acme'] });
  expect([...(await next()).services.values()].flat()).toEqual([]);
});

it.each([
  [{}, 'hello/1: its key starts with a slash; write `scope: /microservices`'],
  [{ format: 'kratos' }, `hello/1 https://${address} up`],
])('a key of kratos with %j gives "%s"', async (fields, line) => {
  const { next } = await open(new Map([['/microservices/hello/1', kratos]]), fields);
  expect(linesOf(await next())).toEqual(['list', line]);
});

it.each(['grpc', 'kratos', 'go-zero'])('copies for %s are marked, and one rejection stops no other', async (format) => {
  const keys = new Map([['/s/acme/web2/1', address]]);
  const { next, remote, target } = await open(keys, { format, scope: '/s' });
  const copy = copyIn(target, 'acme/web');
  expect(await target.write([copyIn(target, 'locked'), copy], signal)).toMatchObject([{ copy: { service: 'locked' } }]);
  expect(await target.read(signal)).toEqual([{ ...copy, cluster: 'ours' }]);
  expect(await new EtcdTarget({ ...remote, config: { ...remote.config, name: 'the' } }).read(signal)).toEqual([]);
  expect((await next()).services.get('acme/web')).toMatchObject([{ metadata: { 'rollcall-sync': 'there' } }]);
  expect([await target.hasOthers('acme/web', signal), await target.hasOthers('acme/web2', signal)]).toEqual([
    false,
    true,
  ]);
  await target.remove([copy], signal);
  expect([...keys.keys()]).toEqual(['/s/acme/web2/1']);
});

it('a copy for kratos has the name and the schemes that its client selects by', async () => {
  const { target } = await open(new Map(), { format: 'kratos' });
  const endpoints = [{ name: 'main', protocol: 'grpcs', address: '::1', port: 9 }];
  expect(JSON.parse(copyIn(target, 'web', { endpoints }).content)).toMatchObject({
    name: 'web',
    endpoints: ['grpcs://[::1]:9'],
  });
});

it('says what to do about a certificate with a CommonName', async () => {
  const text = 'CommonName of client sending a request against gateway will be ignored and not used as expected';
  const url = await serve((_, response) => void response.writeHead(400).end(text));
  await expect(follow(new EtcdSource(remoteOf({ kind: 'etcd', url })))()).rejects.toThrow(
    'a `certificate` without one',
  );
});

it('a full database is no rate limit', async () => {
  const { remote, target } = await open(new Map(), { format: 'grpc' });
  const rejected = await target.write([copyIn(target, 'full')], signal);
  expect([rejected, remote.http.warnings]).toMatchObject([[{ reason: expect.stringContaining('space exceeded') }], []]);
});

it('goes on without a token while authentication is off', async () => {
  const { next } = await open(new Map([['web/1', address]]), { user: 'me', passwordFile: secretFile('pw') });
  expect(linesOf(await next())).toEqual(['list', `web/1 grpc://${address} up`]);
});

it.each([
  [{ cancel_reason: 'etcdserver: permission denied' }, 'permission denied'],
  [{ compact_revision: '8' }, 'compact'],
])('reports why a watch was cancelled with %j', async (cancellation, message) => {
  const { next } = await open(new Map(), {}, cancellation);
  await next();
  await expect(next()).rejects.toThrow(message);
});

it.each([
  ['OrderService/1', 'orderservice', {}, 1],
  ['acme/web/grpc://10.0.0.5:80', 'acme-web', {}, 1],
  ['web/1', 'web', {}, 0],
  ['OrderService/1', 'orderservice', { orderservice: 'orderservice' }, 0],
  ['orderservice/1', 'OrderService', { OrderService: 'orderservice' }, 0],
])('beside the key %s, an export as %s with the `rename` %j has %i warnings', async (key, service, rename, count) => {
  const { target } = await open(new Map([[key, address]]), { format: 'grpc', rename });
  await target.read(signal);
  copyIn(target, service);
  expect(target.warnings).toHaveLength(count);
});
