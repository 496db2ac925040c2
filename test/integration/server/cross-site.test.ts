// Cross-site requests to the `listen.web` port of a real member.
import { request } from 'node:http';
import { expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';

const web = new URL((await startCluster()).webOf());
const { body: listing } = await get('/nothing');
/** As the member itself lists them. */
const paths = ['/nothing', ...[...listing.matchAll(/^ {2}(\/\S*) /gm)].map(([, path = '']) => path)];

/** Allows any header, unlike `fetch`, which sets its own `Host`. */
function get(path: string, headers: Readonly<Record<string, string>> = {}): Promise<{ status: number; body: string }> {
  return new Promise((resolve, reject) => {
    const { hostname, port } = web;
    request({ hostname, port, path, headers }, (response) => {
      // A stream of events does not end by itself.
      const isStream = response.headers['content-type']?.startsWith('text/event-stream') === true;
      const parts: Buffer[] = [];
      const done = (): void => resolve({ status: response.statusCode ?? 0, body: Buffer.concat(parts).toString() });
      response.on('data', (part: Buffer) => parts.push(part)).once('end', done);
      if (!isStream) return;
      done();
      response.destroy();
    })
      .once('error', reject)
      .end();
  });
}

/** The paths that reject a request with these headers. */
async function refusing(headers: Readonly<Record<string, string>>): Promise<readonly string[]> {
  const refused: string[] = [];
  for (const path of paths) if ((await get(path, headers)).status === 403) refused.push(path);
  return refused;
}

// These need no permission, and the web UI must load under any name to ask for a token.
const forAnybody = ['/nothing', '/', '/ui', '/ui/', '/api/v1/openapi.json'];
// Programs written for the first releases call these by any name.
const released = [
  '/metrics/services',
  '/sd/prometheus',
  '/api/v1/registry/watch',
  '/api/v1/traffic/watch-services',
  '/api/v1/config/watch',
  '/api/v1/',
];

it('every path except the public files rejects cross-origin requests', async () => {
  expect(paths).toEqual(expect.arrayContaining([...forAnybody, ...released, '/v1/']));
  expect(await refusing({ origin: 'http://evil.test' })).toEqual(
    paths.filter((path) => path === '/nothing' || !forAnybody.includes(path)),
  );
  expect(await refusing({ origin: web.origin })).toEqual([]);
});

it('a DNS rebinding page reaches only public paths', async () => {
  const page = { host: `evil.test:${web.port}`, 'accept-language': 'en' };
  const guarded = paths.filter((path) => !forAnybody.includes(path));
  expect(await refusing(page)).toEqual(guarded);
  expect(await refusing({ ...page, origin: `http://${page.host}` })).toEqual(guarded);
  // An arbitrary string does not count as a token, even while permissions are not enforced.
  expect(await refusing({ ...page, authorization: 'Bearer x', 'x-consul-token': 'x' })).toEqual(guarded);
});

it('a program without a token needs a known host name, except on previously released paths', async () => {
  const host = `registry.example:${web.port}`;
  expect(await refusing({ host })).toEqual(paths.filter((path) => ![...forAnybody, ...released].includes(path)));
  expect(await refusing({ host: `localhost:${web.port}` })).toEqual([]);
  expect(await get('/v1/status/leader', { host })).toMatchObject({
    status: 403,
    body: expect.stringContaining(`"${host}": use an address, add the name to listen.webNames, or send`) as string,
  });
});

it('reports the rejection on the JSON API as problem details', async () => {
  const { body } = await get('/api/v1/registry/list-services', { origin: 'http://evil.test' });
  expect(JSON.parse(body)).toMatchObject({ title: 'PERMISSION_DENIED', status: 403, reason: 'PERMISSION_DENIED' });
});
