import { createServer, type RequestListener } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { Readable } from 'node:stream';
import { Agent } from 'undici';
import { describe, expect, it } from 'vitest';
import { createCa, issue } from '../../../src/server/tls/certificate-authority.ts';
import { ServiceFetch } from '../../../src/client/resolve/service-fetch.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { PickedService } from '../../kit/doubles/picked-service.ts';
import { closedPort } from '../../kit/fixtures/free-ports.ts';
import { listen } from '../../kit/fixtures/servers.ts';

function serve(listener: RequestListener, tls?: { cert: string; key: string }): Promise<number> {
  return listen(tls ? createTlsServer(tls, listener) : createServer(listener));
}

function serviceAt(...ports: readonly number[]): { readonly fetch: ServiceFetch; readonly failed: readonly string[] } {
  const service = new PickedService(...ports);
  return { fetch: new ServiceFetch(service, () => 'web'), failed: service.failed };
}

function brokenStream(): ReadableStream {
  return new ReadableStream({
    pull: (controller) => controller.error(Object.assign(new Error('x'), { code: 'ENOENT' })),
  });
}

describe('an HTTP request to a service', () => {
  it('is retried on another instance for any method if nothing was sent', async () => {
    const dead = await closedPort();
    const echo = await serve((request, response) => request.pipe(response));
    const { failed, fetch } = serviceAt(dead, echo);
    const response = await fetch.call('/', { method: 'POST', body: 'pay' });
    expect(await response.text()).toBe('pay');
    expect(failed).toEqual([`${dead}`]);
  });

  it('takes its options from a Request', async () => {
    const echo = await serve((request, response) => {
      response.write(`${request.method} ${request.url} ${request.headers.from} `);
      request.pipe(response);
    });
    const { fetch } = serviceAt(await closedPort(), echo);
    const send = async (init: RequestInit) =>
      (await fetch.call('/new', new Request('http://127.0.0.1/old', { headers: { from: 'shop' }, ...init }))).text();
    expect(await send({ method: 'POST', body: 'pay' })).toBe('POST /new shop pay');
    expect(await send({})).toBe('GET /new shop ');
    await expect(send({ signal: AbortSignal.abort() })).rejects.toMatchObject({ name: 'AbortError' });
  });

  it('may have its own Content-Length', async () => {
    const { failed, fetch } = serviceAt(await serve((request, response) => request.pipe(response)));
    const post = (length: string) =>
      fetch.call('/', { method: 'POST', body: 'pay', headers: { 'Content-Length': length } });
    expect(await (await post('3')).text()).toBe('pay');
    await expect(post('4')).rejects.toThrow('fetch failed');
    expect(failed).toEqual([]);
  });

  it("fails with Node's message, and explains the failure in a cause that keeps Node's fields", async () => {
    const port = await closedPort();
    const message = expect.stringContaining(`of web at 127.0.0.1:${port}: nothing listens at its port`);
    await expect(serviceAt(port).fetch.call('/', {})).rejects.toMatchObject({
      name: 'TypeError',
      message: 'fetch failed',
      cause: { code: 'ECONNREFUSED', syscall: 'connect', port, message, stack: message },
    });
  });

  it('names a redirect that fails, and does not repeat the POST that led to it', async () => {
    let posts = 0;
    const redirect: RequestListener = (_, response) => {
      posts += 1;
      response.writeHead(303, { location }).end();
    };
    const { fetch } = serviceAt(await serve(redirect), await serve(redirect));
    const location = `http://127.0.0.1:${await closedPort()}`;
    const message = expect.stringContaining(`it redirects to ${location}, which fails`);
    await expect(fetch.call('/', { method: 'POST', body: 'pay' })).rejects.toMatchObject({ cause: { message } });
    expect(posts).toBe(1);
  });

  it("goes to the client's namespace, unless it names another", async () => {
    const client = (await startCluster()).client({ namespace: 'staging' });
    for (const namespace of ['default', 'staging']) {
      const endpoints = [{ address: '127.0.0.1', port: await serve((_, response) => response.end(namespace)) }];
      await client.register({ instance: { namespace, service: 'web', endpoints }, lifetime: { persistent: true } });
    }
    expect(await (await client.fetch('web', '/')).text()).toBe('staging');
    expect(await (await client.fetch('default/web', '/')).text()).toBe('default');
    expect(await (await client.fetch('web', '/', { namespace: 'default' })).text()).toBe('default');
  });

  it('is retried after a broken connection only if it is idempotent', async () => {
    const breaks = await serve((request) => request.socket.destroy());
    const works = await serve((_, response) => response.end('ok'));
    const get = await serviceAt(breaks, works).fetch.call('/', {});
    expect(await get.text()).toBe('ok');
    const post = { method: 'POST', body: 'pay' };
    await expect(serviceAt(breaks, works).fetch.call('/', post)).rejects.toThrow('fetch failed');
    const keyed = { ...post, headers: { 'Idempotency-Key': '7' } };
    expect((await serviceAt(breaks, works).fetch.call('/', keyed)).status).toBe(200);
  });

  it('receives a rejection that arrives before the body is fully sent', async () => {
    const refuses = await serve((_, response) => response.writeHead(401, { connection: 'close' }).end('who?'));
    const { failed, fetch } = serviceAt(refuses);
    for (let i = 0; i < 20; i++) {
      const response = await fetch.call('/', { method: 'POST', body: Buffer.alloc(5_000_000) });
      expect([response.status, await response.text()]).toEqual([401, 'who?']);
    }
    expect(failed).toEqual([]);
  });

  it.each([
    ['after an unasked 100 Continue', 'HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok'],
    ['with the same Content-Length twice', 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\ncontent-length: 2\r\n\r\nok'],
    ['with 24 KiB of headers', `HTTP/1.1 200 OK\r\nX-Long: ${'x'.repeat(24_576)}\r\nContent-Length: 2\r\n\r\nok`],
  ])('accepts a response %s', async (_what, reply) => {
    const port = await serve((request) => request.socket.end(reply));
    const response = await serviceAt(port).fetch.call('/', {});
    expect(await response.text()).toBe('ok');
  });

  it('is retried after 503, and returns the last response if all instances fail', async () => {
    const busy = (): Promise<number> => serve((_, response) => response.writeHead(503).end('busy'));
    const works = await serve((_, response) => response.end('ok'));
    expect((await serviceAt(await busy(), works).fetch.call('/', {})).status).toBe(200);
    const ports = [await busy(), await busy()];
    const { failed, fetch } = serviceAt(...ports);
    const response = await fetch.call('/', {});
    expect([response.status, await response.text()]).toEqual([503, 'busy']);
    expect(failed).toEqual(ports.map(String));
  });

  it('returns any other response unchanged', async () => {
    const fails = await serve((_, response) => response.writeHead(500).end());
    const { failed, fetch } = serviceAt(fails, fails);
    expect((await fetch.call('/', {})).status).toBe(500);
    expect(failed).toEqual([]);
  });

  it('is retried with a streamed body only if nothing was sent', async () => {
    const echo = await serve((request, response) => request.pipe(response));
    const breaks = await serve((request) => request.socket.destroy());
    const parts = Array.from({ length: 100 }, (_, i) => Buffer.from(i % 7 === 1 ? '' : `${i},`));
    const put = () => ({ method: 'PUT', body: Readable.from(parts), duplex: 'half' }) as const;
    const response = await serviceAt(await closedPort(), echo).fetch.call('/', put());
    expect(await response.text()).toBe(parts.join(''));
    await expect(serviceAt(breaks, echo).fetch.call('/', put())).rejects.toThrow('fetch failed');
  });

  it('keeps its Host and credentials in a redirect to that host', async () => {
    const port = await serve(({ headers, url }, response) => {
      if (url === '/items') response.writeHead(307, { location: `http://${headers.host}/items/` });
      response.end(`${headers.host} ${headers.authorization}`);
    });
    const response = await serviceAt(port).fetch.call('/items', {
      hostHeader: 'localhost:81',
      headers: { authorization: 'x' },
    });
    expect([response.status, await response.text()]).toEqual([200, 'localhost:81 x']);
    await expect(serviceAt(port).fetch.call('/', { hostHeader: 'a/b' })).rejects.toMatchObject({ field: 'hostHeader' });
  });

  it('is not retried once the retry budget is exhausted', async () => {
    let calls = 0;
    const busy = (): Promise<number> => serve((_, response) => void (calls++, response.writeHead(503).end()));
    const { fetch } = serviceAt(await busy(), await busy());
    for (let i = 0; i < 100; i++) await (await fetch.call('/', {})).text();
    // The initial budget of ten retries, plus one per five calls.
    expect(calls).toBe(100 + 10 + 20);
  });

  it('can be aborted without counting against the instance', async () => {
    const abort = new AbortController();
    const silent = await serve(() => abort.abort());
    const { failed, fetch } = serviceAt(silent, silent);
    await expect(fetch.call('/', { signal: abort.signal })).rejects.toThrow('aborted');
    expect(failed).toEqual([]);
  });

  it('counts a timeout against the instance, and is not retried', async () => {
    let calls = 0;
    const deadline = new AbortController();
    const silent = await serve(() => {
      calls += 1;
      // Like AbortSignal.timeout, but never before the request has arrived.
      deadline.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'));
    });
    const { failed, fetch } = serviceAt(silent, silent + 1);
    await expect(fetch.call('/', { signal: deadline.signal })).rejects.toThrow('timeout');
    expect(failed).toEqual([`${silent}`]);
    expect(calls).toBe(1);
    // This one ends before any instance is asked.
    await expect(fetch.call('/', { signal: AbortSignal.abort() })).rejects.toThrow('aborted');
    expect(calls).toBe(1);
  });

  it.each([
    ['a wrong header', { headers: { 'a b': '1' } }, /invalid header name/],
    ['a body with GET', { body: 'x' }, /cannot have body/],
    ['a wrong length', { method: 'POST', body: 'x', headers: { 'content-length': '9' } }, /fetch failed/],
    ['a redirect that it refuses', { redirect: 'error' }, /fetch failed/],
    ['a body that breaks', { method: 'POST', body: brokenStream(), duplex: 'half' }, /fetch failed/],
  ] as const)('does not count against the instance if the caller has %s', async (_, options, message) => {
    const works = await serve((__, response) => response.writeHead(302, { location: '/' }).end());
    const { failed, fetch } = serviceAt(works);
    await expect(fetch.call('/', options)).rejects.toThrow(message);
    expect(failed).toEqual([]);
  });

  it('explains a port that fetch blocks, if no instance has another one', async () => {
    const works = await serve((_, response) => response.end('ok'));
    expect(await (await serviceAt(6000, works).fetch.call('/', { method: 'POST' })).text()).toBe('ok');
    await expect(serviceAt(6000).fetch.call('/', {})).rejects.toThrow('6000 has port 6000, which fetch never calls');
  });

  it('cannot be sent to another host through its path', async () => {
    const echo = await serve((request, response) => response.end(request.url));
    const { fetch } = serviceAt(echo);
    expect(await (await fetch.call('//other.test/a?b=c', {})).text()).toBe('//other.test/a?b=c');
    await expect(fetch.call('http://other.test/', {})).rejects.toThrow('path: must begin with /');
  });
});

describe('an HTTPS request to a service', () => {
  /** Instances with a certificate for one name each, which they respond with. */
  async function instancesFor(...names: readonly string[]) {
    const nowMs = Date.now();
    const ca = await createCa('Test', nowMs);
    const ports = [];
    for (const name of names) {
      const { certificate: cert, key } = await issue(ca, { name, uri: 'rollcall://client/x', hosts: [name], nowMs });
      ports.push(await serve((_, response) => response.end(name), { cert, key }));
    }
    const picked = new PickedService(...ports);
    picked.endpoints = picked.endpoints.map((each) => ({ ...each, protocol: 'https' }));
    const dispatcher = new Agent({ connect: { ca: ca.certificate } }) as never;
    const post = async (service: string, serverName?: string) => {
      const options = { method: 'POST', body: 'pay', dispatcher, serverName };
      return (await new ServiceFetch(picked, () => service).call('/', options)).text();
    };
    return { post, failed: picked.failed };
  }
  const wrongName = { cause: { code: 'ERR_TLS_CERT_ALTNAME_INVALID' } };

  it.each(['127.0.0.1', 'pay'])('accepts a certificate for %s', async (name) => {
    const { failed, post } = await instancesFor(name);
    expect([await post('pay'), failed]).toEqual([name, []]);
  });

  it("does not reuse a connection that was verified for another service's name", async () => {
    const { post } = await instancesFor('pay');
    await post('pay');
    await expect(post('stock')).rejects.toMatchObject(wrongName);
  });

  it('accepts only the given name, and is retried after a failed handshake', async () => {
    const { failed, post } = await instancesFor('127.0.0.1', 'pay', 'pay.test');
    expect([await post('pay', 'pay.test'), failed.length]).toEqual(['pay.test', 2]);
  });
});

it('client.fetch sends overlapping calls with one key to one instance', async () => {
  const client = (await startCluster()).client();
  for (const id of ['a', 'b', 'c']) {
    const endpoints = [
      { name: 'main', protocol: 'http', address: '127.0.0.1', port: await serve((_, to) => to.end(id)) },
    ];
    await client.register({ instance: { service: 'chat', id, endpoints }, lifetime: { persistent: true } });
  }
  const call = async () => (await client.fetch('chat', '/', { key: 'user-42' })).text();
  expect(new Set(await Promise.all(Array.from({ length: 12 }, call))).size).toBe(1);
});
