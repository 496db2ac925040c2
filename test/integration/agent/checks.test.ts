import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createTcpServer } from 'node:net';
import { Server, type sendUnaryData } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import { planOf } from '../../../src/agent/checks/check-plan.ts';
import type { CheckResult } from '../../../src/agent/checks/check-result.ts';
import { RunningCheck } from '../../../src/agent/checks/running-check.ts';
import { must } from '../../../src/base/assert.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { parseCheck, runCheck } from '../../../src/cli/run/local-check.ts';
import { nodeLimits } from '../../../src/frontends/consul/agent-protocol.ts';
import { Fields } from '../../../src/frontends/consul/body.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { serveGrpc } from '../../kit/fixtures/serve-grpc.ts';

function run(definition: object): Promise<CheckResult> {
  return new Promise((resolve) => {
    const plan = planOf(new Fields({ Interval: '1h', Timeout: '1m', ...definition }, ''));
    const check = new RunningCheck(plan, new SystemClock(), resolve);
    onTestFinished(() => check.stop());
    check.start(undefined);
  });
}

const statusOf = async (definition: object): Promise<string> => (await run(definition)).status;

it('runs HTTP and TCP checks', async () => {
  const server = createServer(({ headers, method, url = '' }, response) => {
    if (url === '/endless') response.write('x'.repeat(100_000));
    else if (url !== '/silent') {
      response.writeHead(Number(url.slice(1, 4)), { location: url.slice(4) || url });
      response.end(`${method} ${headers.host} ${headers.authorization}`);
    }
  });
  const at = `127.0.0.1:${await listen(server)}`;
  const paths = { 204: 'passing', 429: 'warning', 302: 'critical', '302/200': 'passing', '302/503': 'critical' };
  for (const [path, status] of Object.entries(paths))
    expect([path, await statusOf({ HTTP: `http://${at}/${path}` })]).toEqual([path, status]);
  expect(await statusOf({ HTTP: `http://${at}/302/200`, DisableRedirects: true })).toBe('critical');
  expect(await statusOf({ HTTP: `http://${at}/silent`, Timeout: '50ms' })).toBe('critical');
  expect((await run({ HTTP: `http://${at}/endless` })).output).toHaveLength(nodeLimits.outputBytesMax);
  const { output } = await run({
    HTTP: `http://u:p@${at}/200?secret`,
    Method: 'POST',
    Header: { Host: ['x.example:81'] },
  });
  expect(output).toBe(`HTTP POST http://${at}/200: 200 OK Output: POST x.example:81 Basic dTpw`);
  expect(await statusOf({ TCP: at })).toBe('passing');
  for (const wrong of [{ TCP: at, TCPUseTLS: true }, { GRPC: at }]) expect(await statusOf(wrong)).toBe('critical');
  await once(server.close(), 'close');
  for (const closed of [{ TCP: at }, { GRPC: at }, { HTTP: `http://${at}` }])
    expect(await statusOf(closed)).toBe('critical');
});

it.each([
  ['large headers', `HTTP/1.1 200 OK\r\nset-cookie: ${'c'.repeat(20_000)}\r\n\r\n`, true],
  ['lines without a carriage return', 'HTTP/1.1 200 OK\ncontent-length: 2\n\nok', true],
  ['a change of protocol', 'HTTP/1.1 101 Switching\r\nconnection: upgrade\r\nupgrade: x\r\n\r\n', false],
])('agrees with `rollcall run` on %s', async (_, response, passes) => {
  const server = createTcpServer((socket) =>
    socket.on('error', () => undefined).once('data', () => socket.end(response)),
  );
  const HTTP = `http://127.0.0.1:${await listen(server)}`;
  expect(await statusOf({ HTTP })).toBe(passes ? 'passing' : 'critical');
  expect(await runCheck(parseCheck(HTTP), 60_000)).toEqual(
    passes ? undefined : { why: `${HTTP} answers 101`, cause: 'status 101' },
  );
});

it('runs gRPC and H2PING checks', async () => {
  const server = new Server();
  const unknownField = [0x12, 1, 65];
  const same = (bytes: Buffer): Buffer => bytes;
  const handle = ({ request }: { request: Buffer }, respond: sendUnaryData<Buffer>): void =>
    request.includes('unknown')
      ? respond({ code: 5 })
      : respond(null, Buffer.of(...unknownField, 8, request.equals(Buffer.from('\n\x04down')) ? 2 : 1));
  server.register('/grpc.health.v1.Health/Check', handle, same, same, 'unary');
  const at = `127.0.0.1:${await serveGrpc(server)}`;
  const checks = [{ GRPC: at }, { H2PING: at, H2PingUseTLS: false }, { GRPC: `${at}/down` }, { GRPC: `${at}/unknown` }];
  expect(await Promise.all(checks.map(statusOf))).toEqual(['passing', 'passing', 'critical', 'critical']);
});

it('fails a UDP check only if the port is closed', async () => {
  const socket = createSocket('udp4');
  await once(socket.bind(0, '127.0.0.1'), 'listening');
  const UDP = `127.0.0.1:${socket.address().port}`;
  expect(await statusOf({ UDP, Timeout: '50ms' })).toBe('passing');
  await once(socket.close(), 'close');
  expect(await statusOf({ UDP })).toBe('critical');
});

it('runs scripts without a shell', async () => {
  expect(await run({ Args: ['echo', '$HOME; a'] })).toEqual({ status: 'passing', output: '$HOME; a\n' });
  expect(await statusOf({ Args: ['false'] })).toBe('warning');
  expect(await statusOf({ Args: ['sh', '-c', 'exit 2'] })).toBe('critical');
  expect(await statusOf({ Args: ['/no/such/script'] })).toBe('critical');
  expect(await run({ Args: ['sleep', '60'], Timeout: '50ms' })).toEqual({
    status: 'critical',
    output: 'Timed out after 50 ms',
  });
});

it('changes a status only after enough results in a row', async () => {
  const counts = { SuccessBeforePassing: 2, FailuresBeforeWarning: 2, FailuresBeforeCritical: 3 };
  const plan = planOf(new Fields({ TCP: ':1', Interval: '1s', ...counts }, ''));
  const results = 'ppcpcccpp';
  let runs = 0;
  const probe = async (): Promise<CheckResult> => ({
    status: results[runs++] === 'c' ? 'critical' : 'passing',
    output: '',
  });
  const probing = { ...must(plan.probing, 'a probe'), probe, intervalMs: 1 };
  const changes: string[] = [];
  const check = new RunningCheck({ ...plan, probing }, new SystemClock(), ({ status }) =>
    changes.push(`${runs} ${status}`),
  );
  onTestFinished(() => check.stop());
  check.start(plan.initial);
  await expect.poll(() => changes).toEqual(['0 critical', '2 passing', '6 warning', '7 critical', '9 passing']);
});
