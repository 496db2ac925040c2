import { expect, it } from 'vitest';
import { parseHealth } from '../../../src/cli/instances/health-option.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';

it.each([
  ['tcp', { kind: 'tcp' }],
  ['ttl', { kind: 'ttl' }],
  ['host', { kind: 'host' }],
  ['http', { kind: 'http' }],
  ['http:/healthz?deep=1', { kind: 'http', path: '/healthz?deep=1' }],
  ['https:/', { kind: 'http', path: '/', tls: true }],
  ['grpc', { kind: 'grpc' }],
  ['grpcs:shop.Cart', { kind: 'grpc', grpcService: 'shop.Cart', tls: true }],
  ['admin=http:/a=b', { kind: 'http', path: '/a=b', endpoint: 'admin' }],
])('parses --health %s', (text, check) => {
  expect(parseHealth(text)).toEqual(check);
});

it.each(['', 'icmp', 'tcp:80', 'http:healthz', 'http:', 'grpc:', 'http://10.0.0.1/', 'grpc://h:1', 'a=', 'A=tcp'])(
  '--health %j is rejected with an example',
  (text) => {
    expect(() => parseHealth(text)).toThrow(/is not a health check; write e\.g\. tcp, http:\/healthz or grpc\./);
  },
);

it('register and run include the check with its interval and timeout', async () => {
  const register = ['register', 'web', '--id', 'a', '--endpoint', 'main=http://h:1', '--persistent', '--dry-run'];
  const options = [
    '--health',
    'http:/healthz',
    '--health-interval',
    '5s',
    '--health-timeout',
    '500ms',
    '--health-host',
    'h',
  ];
  const { stdout } = await cli(...register, ...options);
  const { instance } = JSON.parse(stdout) as { instance: { check: unknown } };
  expect(instance.check).toEqual({ kind: 'http', path: '/healthz', host: 'h', intervalMs: 5_000, timeoutMs: 500 });
  expect((await cli(...register, '--health-timeout', '5s')).stderr).toContain('error: --health-timeout needs --health');
});
