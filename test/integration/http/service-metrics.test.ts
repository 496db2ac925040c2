import { request as httpRequest } from 'node:http';
import { afterEach, expect, it } from 'vitest';
import type { ServiceCount, ServicesCounted } from '../../../src/registry/api/registry/service-counts.ts';
import { unauthenticated } from '../../../src/registry/auth/access.ts';
import { Credentials } from '../../../src/registry/auth/credentials.ts';
import type { Identity } from '../../../src/registry/auth/identity.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { HttpServer } from '../../../src/daemon/http/http-server.ts';
import { serviceMetricsRoutes } from '../../../src/frontends/http/service-metrics.ts';
import type { Problem } from '../../../src/gen/responses.ts';
import { finding } from '../../../src/registry/problems/finding.ts';
import { problemsOf } from '../../../src/registry/problems/grouping.ts';
import { permissiveAccess } from '../../kit/doubles/permissive-access.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';

const clock = new SystemClock();
const callers: Identity[] = [];
let server: HttpServer;

/** Scrapes a server that returns these counts to every caller. */
async function scrape(found: readonly ServiceCount[], authorization?: string, problems: readonly Problem[] = []) {
  const of = async (caller: Identity): Promise<ServicesCounted> => {
    callers.push(caller);
    if (caller.problem !== undefined) throw caller.problem;
    return { revision: 1, services: found };
  };
  const verify = async (token: string) => {
    if (token !== 'good') throw unauthenticated('the token has expired');
    return { issuer: 'kubernetes', subject: 'prometheus', expiresMs: 9e15 };
  };
  const credentials = new Credentials({ access: permissiveAccess(), connections: undefined, jwt: { verify } });
  const onError = (error: unknown): void => {
    throw error;
  };
  const unused = () => expect.fail('nobody requests calls');
  const traffic = { getMap: unused, getCallStats: unused, recentVersions: unused };
  const list = () => ({
    problems,
    services: [],
    lostHosts: [],
    members: [],
    trend: [],
    ends: [],
    gaps: [],
    computedMs: 1,
  });
  const routes = serviceMetricsRoutes({ counts: { of }, problems: { list }, traffic, credentials, clock });
  server = new HttpServer({ routes, clock, onError, quotas: new Quotas() });
  const port = await server.start('127.0.0.1', 0);
  const headers = authorization === undefined ? {} : { authorization };
  return new Promise<{ status: number | undefined; type: string | undefined; body: string }>((resolve, reject) => {
    const sent = httpRequest(
      { port, host: '127.0.0.1', path: '/metrics/services', headers, agent: false },
      (response) => {
        let body = '';
        response.setEncoding('utf8').on('data', (chunk: string) => (body += chunk));
        response.on('end', () =>
          resolve({ status: response.statusCode, type: response.headers['content-type'], body }),
        );
      },
    );
    sent.on('error', reject).end();
  });
}

const count = (service: string, registered = 0, callable = 0, degraded = false): ServiceCount => {
  const details = { failing: 0, drained: 0, versions: [], failures: [] };
  return { namespace: 'default', service, registered, callable, degraded, ...details };
};

afterEach(() => server.stop(100));

it('each service has three metrics, with escaped label values', async () => {
  const { status, type, body } = await scrape([count('web', 3, 2), count('db', 1, 0, true), count('a"\\\nb')]);
  expect([status, type]).toEqual([200, 'text/plain; version=0.0.4; charset=utf-8']);
  expect(body).toBe(`# HELP rollcall_service_instances Instances registered.
# TYPE rollcall_service_instances gauge
rollcall_service_instances{namespace="default",service="web"} 3
rollcall_service_instances{namespace="default",service="db"} 1
rollcall_service_instances{namespace="default",service="a\\"\\\\\\nb"} 0
# HELP rollcall_service_callable_instances Instances that can be called.
# TYPE rollcall_service_callable_instances gauge
rollcall_service_callable_instances{namespace="default",service="web"} 2
rollcall_service_callable_instances{namespace="default",service="db"} 0
rollcall_service_callable_instances{namespace="default",service="a\\"\\\\\\nb"} 0
# HELP rollcall_service_degraded 1 while no instance is callable, and some only fail a check.
# TYPE rollcall_service_degraded gauge
rollcall_service_degraded{namespace="default",service="web"} 0
rollcall_service_degraded{namespace="default",service="db"} 1
rollcall_service_degraded{namespace="default",service="a\\"\\\\\\nb"} 0
# HELP rollcall_open_problems Open problems that affect the service, or the cluster if there is no service.
# TYPE rollcall_open_problems gauge
`);
});

it('an open problem has a series for each service, or for its member, and no series appears twice', async () => {
  const down = { instance: 'i', zone: 'z', suspectsZone: true };
  const problems = problemsOf(
    [
      finding('instances-down', { ...down, target: 'shop/web', host: 'h1', severity: 'critical' }),
      finding('instances-down', { ...down, target: 'shop/db', host: 'h2' }),
      finding('silent', { member: 'c', name: 'x', title: 'free text' }),
      finding('silent', { member: 'c', name: 'y', title: 'other text' }),
      { ...finding('silent', { member: 'b' }), endedMs: 1 },
    ].map((each, i) => ({ ...each, sinceMs: i })),
  );
  const { body } = await scrape([], undefined, problems);
  expect(body.match(/(?<=^rollcall_open_problems).*/gm)).toEqual([
    '{namespace="shop",service="web",member="",kind="instances-down",severity="critical",silenced="false"} 1',
    '{namespace="shop",service="db",member="",kind="instances-down",severity="warning",silenced="false"} 1',
    '{namespace="",service="",member="c",kind="silent",severity="warning",silenced="false"} 2',
  ]);
});

it('a long response is complete', async () => {
  const { body } = await scrape(Array.from({ length: 1_234 }, (_, i) => count(`web-${i}`, i)));
  expect(body.match(/^rollcall_service_instances\{/gm)).toHaveLength(1_234);
  expect(body).toContain('rollcall_service_instances{namespace="default",service="web-1233"} 1233\n');
  expect(body.match(/^rollcall_service_degraded\{/gm)).toHaveLength(1_234);
});

it.each([
  ['no token', undefined, { actor: 'anonymous' }, 200],
  ['a good token', 'Bearer good', { actor: 'jwt:kubernetes:prometheus' }, 200],
  ['an expired token', 'Bearer bad', { actor: 'anonymous' }, 401],
  ['a token that nobody here can check', 'Bearer rct_x', { actor: 'anonymous' }, 401],
  ['a password', 'Basic YTpi', { actor: 'anonymous' }, 200],
])('identifies the caller of a request with %s', async (_name, authorization, caller, status) => {
  expect((await scrape([], authorization)).status).toBe(status);
  expect(callers.at(-1)).toMatchObject({ ...caller, origin: expect.stringMatching(/^127\.0\.0\.1:\d+$/) });
});
