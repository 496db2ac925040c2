import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it } from 'vitest';
import { type ProbeResult, type ProbeTarget, remarks } from '../../../src/registry/health/probe.ts';
import { failures } from '../../../src/registry/probe/failures.ts';
import { Prober } from '../../../src/registry/probe/prober.ts';
import { probeTarget } from '../../kit/doubles/probe-target.ts';
import { listen } from '../../kit/fixtures/servers.ts';

const requests: string[] = [];
/** Responds to `/STATUS?LOCATION`. */
const server = createServer(({ headers, method, url = '' }, response) => {
  requests.push(`${method} ${headers.host}`);
  const location = url.endsWith('?self') ? url : url.slice('/302?'.length);
  response.writeHead(Number(url.slice(1, 4)), location === '' ? {} : { location }).end();
});
const member = createServer();
const portOf = (of: typeof server): number => (of.address() as AddressInfo).port;
const listeners = () => [{ host: '127.0.0.1', port: portOf(member) }];

function probe(path: string, more: Partial<ProbeTarget> = {}): Promise<ProbeResult> {
  requests.length = 0;
  const target = probeTarget({ kind: 'http', port: portOf(server), path, redirects: 'follow', ...more });
  return new Prober({ listeners, allowsLoopback: true, networks: [] }).probe(target);
}

await Promise.all([listen(server), listen(member)]);

it.each([
  ['/302?/200', failures.none, 2],
  ['/302?/503', failures.status, 2],
  ['/302?self', failures.status, 10],
  ['/302', failures.status, 1],
  ['/302?http://[', failures.protocol, 1],
  ['/429', remarks.tooManyRequests, 1],
])("applies Consul's rules to %s", async (path, failure, count) => {
  const httpStatus = path.endsWith('/503') ? 503 : undefined;
  expect([await probe(path), requests.length]).toEqual([{ failure, httpStatus }, count]);
});

it('keeps the Host header, and the method only after 307', async () => {
  await probe('/307?/302?/200', { authority: 'x.example:81', method: 'POST' });
  expect(requests).toEqual(['POST x.example:81', 'POST x.example:81', 'GET x.example:81']);
});

it('follows no redirect to another host, to a member, or if they are disabled', async () => {
  expect(await probe(`/302?http://localhost:${portOf(server)}/503`)).toEqual({ failure: remarks.redirectNotFollowed });
  expect(await probe(`/302?http://127.0.0.1:${portOf(member)}/`)).toHaveProperty('refused');
  expect(await probe('/302?/200', { redirects: 'fail' })).toEqual({ failure: failures.status, httpStatus: 302 });
});
