import { describe, expect, it } from 'vitest';
import { checkSpec } from '../../../src/registry/api/registry/parse-spec.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { plainEndpoint, rejectionOf, specBytes } from '../../kit/support/api/requests.ts';

const { CHECK_KIND_TCP, CHECK_KIND_HTTP, CHECK_KIND_GRPC, CHECK_KIND_TTL, CHECK_KIND_HOST } = rollcall.v1.CheckKind;
type Check = rollcall.v1.HealthCheck.$Properties;

function rejection(check: Check, address = '10.0.0.1'): string {
  const admin = { ...plainEndpoint, name: 'admin', address: '10.0.0.2' };
  return rejectionOf(() => checkSpec(specBytes({ check, endpoints: [{ ...plainEndpoint, address }, admin] })));
}

describe('the health check of a spec', () => {
  it.each<Check>([
    { kind: CHECK_KIND_TCP },
    { kind: CHECK_KIND_TCP, endpoint: 'admin', intervalMs: 1_000, timeoutMs: 1_000, rise: 1, fall: 100 },
    { kind: CHECK_KIND_HTTP, path: '/health?full=1', tls: true },
    { kind: CHECK_KIND_GRPC, grpcService: 'shop.Cart', tls: true, host: 'shop.example' },
    { kind: CHECK_KIND_TTL, intervalMs: 30_000 },
    { kind: CHECK_KIND_HOST, port: 22, timeoutMs: 1_000, rise: 1, fall: 3 },
    { kind: CHECK_KIND_HTTP, method: 'hEad', tls: true, tlsName: 'shop.example', port: 65_535, body: 'a\r\nb' },
    { kind: CHECK_KIND_HTTP, headers: [{ name: 'X-Token', value: 'a "b": c, ~' }, { name: 'x-token' }] },
  ])('is accepted: %j', (check) => {
    expect(rejection(check)).toBe('');
  });

  it.each<[Check, string]>([
    [{}, 'kind: is missing, must be TCP, HTTP, GRPC, TTL or HOST'],
    [{ kind: 9 as never }, 'kind: '],
    [{ kind: CHECK_KIND_TCP, path: '/' }, 'path: is set, but the kind TCP does not use it; leave it out'],
    [{ kind: CHECK_KIND_HTTP, grpcService: 'a' }, 'grpc_service: is set, but the kind HTTP does not use it'],
    [{ kind: CHECK_KIND_TCP, tls: true }, 'tls: is set, but the kind TCP does not use it'],
    [{ kind: CHECK_KIND_TCP, host: 'a' }, 'host: is set, but the kind TCP does not use it'],
    [{ kind: CHECK_KIND_HTTP, host: 'a\r\nb: c' }, 'host: is "a'],
    [{ kind: CHECK_KIND_TTL, endpoint: 'main' }, 'endpoint: is set, but the kind TTL does not use it'],
    [{ kind: CHECK_KIND_TTL, fall: 3 }, 'fall: is set, but the kind TTL does not use it'],
    [{ kind: CHECK_KIND_TCP, endpoint: 'http' }, 'endpoint: is "http", must be one of "main", "admin", or empty'],
    [{ kind: CHECK_KIND_HTTP, path: 'health' }, 'path: is "health", must be "/" and printable ASCII'],
    [{ kind: CHECK_KIND_HTTP, path: '/a\r\nHost: b' }, 'path: '],
    [{ kind: CHECK_KIND_HTTP, path: '/a b' }, 'path: '],
    [{ kind: CHECK_KIND_TCP, timeoutMs: 10_001 }, 'timeout_ms: is 10001, must be at most the interval of 10000'],
    [{ kind: CHECK_KIND_TCP, method: 'GET' }, 'method: is set, but the kind TCP does not use it'],
    [{ kind: CHECK_KIND_GRPC, headers: [{ name: 'a' }] }, 'headers: is set, but the kind GRPC does not use it'],
    [{ kind: CHECK_KIND_HOST, body: 'a' }, 'body: is set, but the kind HOST does not use it'],
    [{ kind: CHECK_KIND_TTL, port: 80 }, 'port: is set, but the kind TTL does not use it'],
    [{ kind: CHECK_KIND_TCP, port: 65_536 }, 'port: is 65536, must be 0 to 65535'],
    [{ kind: CHECK_KIND_TCP, tlsName: 'a' }, 'tls_name: is set, but the kind TCP does not use it'],
    [{ kind: CHECK_KIND_HTTP, tlsName: 'a' }, 'tls_name: is set, but tls is not'],
    [{ kind: CHECK_KIND_HTTP, tls: true, tlsName: '10.0.0.1' }, 'tls_name: is "10.0.0.1", must be an RFC 1123 host'],
    [{ kind: CHECK_KIND_HTTP, method: 'GET / HTTP/1.1' }, 'method: is "GET / HTTP/1.1", must consist of letters'],
    [{ kind: CHECK_KIND_TCP, timeoutMs: 2_000, intervalMs: 1_000 }, 'timeout_ms: is 2000, must be at most'],
  ])('is rejected: %j', (check, problem) => {
    expect(rejection(check)).toContain(`instance.check.${problem}`);
  });

  it.each([
    [{}, 'name: is required'],
    [{ name: 'a b' }, 'name: must be only the name of an HTTP header'],
    [{ name: 'a:' }, 'name: '],
    [{ name: 'a\n' }, 'name: '],
    [{ name: 'ä' }, 'name: '],
    [{ name: 'hOst' }, 'name: is "hOst", which members set themselves; use the field host of the check'],
    [{ name: 'Connection' }, 'name: is "Connection", which members set themselves; leave it out'],
    [{ name: 'CONTENT-LENGTH' }, 'name: '],
    [{ name: 'transfer-encoding' }, 'name: '],
    [{ name: 'a', value: 'b\r\nc: d' }, 'value: must consist of printable ASCII'],
    [{ name: 'a', value: 'b\n' }, 'value: '],
    [{ name: 'a', value: 'b\0' }, 'value: '],
    [{ name: 'a', value: 'ä' }, 'value: '],
  ])('is rejected with the header %j', (header, problem) => {
    const headers = [{ name: 'fine' }, header];
    expect(rejection({ kind: CHECK_KIND_HTTP, headers })).toContain(`instance.check.headers[1].${problem}`);
  });

  it('needs a port of its own if the service has registered none, except for HOST', () => {
    const refused = (check: Check): string => {
      const spec = specBytes({ check, endpoints: [{ ...plainEndpoint, address: '10.0.0.1', port: 0 }] });
      return rejectionOf(() => checkSpec(spec, 'instance', { isPortless: true }));
    };
    for (const kind of [CHECK_KIND_TCP, CHECK_KIND_HTTP, CHECK_KIND_GRPC]) {
      expect(refused({ kind })).toMatch(/^instance\.check\.port: is 0, and the endpoint has no port; set/);
      expect(refused({ kind, port: 80 })).toBe('');
    }
    for (const kind of [CHECK_KIND_TTL, CHECK_KIND_HOST]) expect(refused({ kind })).toBe('');
  });

  it('may be one of several, and errors give its index', () => {
    const check = { kind: CHECK_KIND_TTL };
    const of = (spec: rollcall.v1.InstanceSpec.$Properties): string => rejectionOf(() => checkSpec(specBytes(spec)));
    expect(of({ check, moreChecks: [{ kind: CHECK_KIND_TCP }, { kind: CHECK_KIND_HOST, port: 1 }] })).toBe('');
    expect(of({ check, moreChecks: [check, { ...check, port: 1 }] })).toMatch(/^instance\.more_checks\[1\]\.port: /);
    expect(of({ moreChecks: [check] })).toBe('instance.check: is missing, but more_checks is set');
  });

  it.each(['169.254.169.254', '::ffff:169.254.1.1', 'fe80::1', '100.100.100.200'])(
    'is rejected for %s, which no member checks',
    (address) => {
      expect(rejection({ kind: CHECK_KIND_TCP }, address)).toMatch(
        /^instance\.endpoints\[0\]\.address: is ".+" \(.+\), which members do not check; leave out the check$/,
      );
      expect(rejection({ kind: CHECK_KIND_TCP, endpoint: 'admin' }, address)).toBe('');
      expect(rejection({ kind: CHECK_KIND_TTL }, address)).toBe('');
    },
  );

  it('is accepted for host names and loopback, which members validate when probing', () => {
    for (const address of ['web.example', '127.0.0.1', '::1']) {
      expect(rejection({ kind: CHECK_KIND_TCP }, address)).toBe('');
    }
  });
});
