import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { httpLimits, HttpServer } from '../../../src/daemon/http/http-server.ts';
import { textType } from '../../../src/daemon/http/routes.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';

/** Serves a body that fails after this many pieces. */
async function serve(pieces: number, socketTimeoutMs = 600_000) {
  const [onClosed, onEnded, onError] = [vi.fn<() => void>(), vi.fn<() => void>(), vi.fn<() => void>()];
  async function* body(): AsyncGenerator<string> {
    try {
      for (let i = 0; i < pieces; i++) yield 'x'.repeat(100_000);
      throw new Error('bug');
    } finally {
      onEnded();
    }
  }
  const routes = [
    { path: '/', text: '', respond: () => ({ status: 200, contentType: textType, body: body(), onClosed }) },
  ];
  const server = new HttpServer({
    routes,
    clock: new SystemClock(),
    limits: { ...httpLimits, socketTimeoutMs },
    onError,
    quotas: new Quotas(),
  });
  const port = await server.start('127.0.0.1', 0);
  onTestFinished(() => server.stop(0));
  const calls = () => ({
    closed: onClosed.mock.calls.length,
    ended: onEnded.mock.calls.length,
    errors: onError.mock.calls.length,
  });
  return { calls, port, url: `http://127.0.0.1:${port}/` };
}

it('a body that fails at once gives status 500', async () => {
  const { calls, url } = await serve(0);
  expect((await fetch(url)).status).toBe(500);
  expect(calls()).toEqual({ closed: 1, ended: 1, errors: 1 });
});

it('a body that fails later never looks complete', async () => {
  const { calls, url } = await serve(2);
  await expect(fetch(url).then((response) => response.text())).rejects.toThrow(TypeError);
  expect(calls()).toEqual({ closed: 1, ended: 1, errors: 1 });
});

it('HEAD closes the page without starting its body', async () => {
  const { calls, url } = await serve(0);
  expect((await fetch(url, { method: 'HEAD' })).status).toBe(200);
  await expect.poll(calls).toEqual({ closed: 1, ended: 0, errors: 0 });
});

it.each(['leaves', 'stalls'])('the bodies of pipelined requests end when their reader %s', async (how) => {
  const { calls, port } = await serve(2_000, how === 'stalls' ? 1_000 : undefined);
  const socket = connect(port, '127.0.0.1').on('error', () => undefined);
  onTestFinished(() => void socket.destroy());
  socket.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n'.repeat(2));
  await once(socket, 'readable');
  if (how === 'leaves') socket.destroy();
  await expect.poll(calls).toEqual({ closed: 2, ended: 2, errors: 0 });
});
