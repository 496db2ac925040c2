// The example makes one trace through gateway, services and registry; a collector reads it.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { launcher } from '../../kit/processes/launcher.ts';
import { root } from '../../kit/project/project.ts';
import { Collector } from '../../kit/support/tracing/collector.ts';

it('one trace goes from a caller through the gateway to two services, with a retry and the registry', async () => {
  const collector = await Collector.start();
  onTestFinished(() => collector.stop());
  const member = spawn(process.execPath, [launcher, 'dev', '--port', '0', '--otlp', collector.url, '--output', 'json']);
  onTestFinished(async () => {
    if (member.kill()) await once(member, 'exit');
  });
  const { server } = JSON.parse(String(await once(member.stdout, 'data'))) as { server: string };
  const env = { ...process.env, ROLLCALL_SERVER: server, OTEL_EXPORTER_OTLP_ENDPOINT: collector.url };
  const args = ['--import', 'tsx', 'examples/tracing/main.ts'];
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: root, env, timeout: 60_000 });
  const [, trace = ''] = /^status 200, trace (\w+)$/m.exec(stdout) ?? [];
  const tree = [
    'shop: GET',
    '  rollcall-gateway: GET /checkout/*',
    '    checkout: GET /',
    '    checkout: GET /',
    '      checkout: GET payments',
    '        payments: GET /',
    '      checkout: rollcall.v1.Config/Get',
    '        rollcall: rollcall.v1.Config/Get',
    '      checkout: rollcall.v1.Config/Put',
    '        rollcall: rollcall.v1.Config/Put',
    '          rollcall: log',
    '      checkout: rollcall.v1.Traffic/Follow',
    '    rollcall-gateway: failed attempt',
  ];
  await expect.poll(() => [...new Set(collector.tree(trace))]).toEqual([...new Set(tree)]);
  const of = (name: string) => collector.spans.find((span) => span.name === name)?.attributes ?? {};
  const failed = String(of('failed attempt')['rollcall.instance.id']);
  expect(of('failed attempt')).toMatchObject({ 'error.type': '503' });
  expect(of('GET /checkout/*')).toMatchObject({
    'rollcall.service': 'checkout',
    'rollcall.instance.id': failed === 'checkout-1' ? 'checkout-2' : 'checkout-1',
    'rollcall.attempts': 2,
    'http.response.status_code': 200,
  });
  expect(of('log')).toEqual({ 'rollcall.revision': expect.any(Number) });
  expect(JSON.stringify(collector.spans)).not.toContain('last-order');
});
