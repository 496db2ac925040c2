// Probes on real sockets: each response that a kernel, a middlebox or a process can give.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { transportDefaults } from '../../../src/core/transport/transport-limits.ts';
import { PeerProber } from '../../../src/core/transport/peer-prober.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { Member } from '../../kit/support/transport/member.ts';
import { grpcRig } from '../../kit/support/transport/rigs.ts';
import { closedPort } from '../../kit/fixtures/free-ports.ts';
import { until, waitTimeoutMs } from '../../kit/fixtures/waiting.ts';

const clock = new SystemClock();
const rig = grpcRig();
const withinMs = transportDefaults.probeMsMax;
let prober: PeerProber;

beforeEach(() => {
  prober = new PeerProber(clock);
  return () => prober.close();
});

/** A port of 127.0.0.1 with the given connection handler. */
async function listening(
  onSocket: (socket: Socket) => void,
): Promise<{ port: number; server: Server; open: Set<Socket> }> {
  const open = new Set<Socket>();
  const server = createServer((socket) => {
    open.add(socket);
    socket.on('error', () => {});
    socket.on('close', () => open.delete(socket));
    onSocket(socket);
  });
  return { port: await listen(server), server, open };
}

describe('a probe', () => {
  it('of a transport that listens is open, before and after it has an identity', async () => {
    const member = await new Member(rig, 'a').start();
    try {
      expect(await prober.probe(member.address, waitTimeoutMs)).toBe('open');
      member.join([]);
      expect(await prober.probe(`localhost:${member.port}`, waitTimeoutMs)).toBe('open');
    } finally {
      await member.transport.stop(0);
    }
    expect(await prober.probe(member.address, waitTimeoutMs)).toBe('refused');
  });

  it('of a closed port is refused, by address and by name', async () => {
    const port = await closedPort();
    expect(await prober.probe(`127.0.0.1:${port}`, waitTimeoutMs)).toBe('refused');
    expect(await prober.probe(`localhost:${port}`, waitTimeoutMs)).toBe('refused');
    expect(await prober.probe(`[::1]:${port}`, 5_000)).toMatch(/^(refused|silent)$/);
  });

  it.each([
    ['closes', (socket: Socket) => socket.end()],
    ['resets', (socket: Socket) => socket.resetAndDestroy()],
    ['closes after a while', (socket: Socket) => void clock.setTimer(20, () => socket.end())],
    ['resets after a while', (socket: Socket) => void clock.setTimer(20, () => socket.resetAndDestroy())],
  ])('of a port that accepts and then %s is reset', async (_name, what) => {
    const { port } = await listening(what);
    expect(await prober.probe(`127.0.0.1:${port}`, waitTimeoutMs)).toBe('reset');
  });

  it('of a port that accepts but never responds times out as silent and closes its socket', async () => {
    const { port, open, server } = await listening((socket) => socket.resume());
    const startMs = clock.monotonicMs();
    const probing = prober.probe(`127.0.0.1:${port}`, withinMs);
    // Polling could miss a connection that lasts only as long as the probe.
    await once(server, 'connection');
    expect(await probing).toBe('silent');
    const ms = clock.monotonicMs() - startMs;
    expect(ms).toBeGreaterThanOrEqual(withinMs - 1);
    await until(() => open.size === 0);
  });

  it('is open after a single byte, and closes its socket', async () => {
    const { port, open } = await listening((socket) => socket.write('x'));
    expect(await prober.probe(`127.0.0.1:${port}`, waitTimeoutMs)).toBe('open');
    await until(() => open.size === 0);
  });

  it('is silent for an unresolvable name or an invalid address', async () => {
    // The resolver rejects a label of this length without a query.
    expect(await prober.probe(`${'a'.repeat(64)}.invalid:7`, 300)).toBe('silent');
    for (const odd of ['', 'a', ':1', 'a:', 'a:0', 'a:65536', 'a:1:2', '[::1]', 'a:-1']) {
      expect(await prober.probe(odd, waitTimeoutMs)).toBe('silent');
    }
  });

  it('ends when the prober is closed, and none begins afterwards', async () => {
    const { port, open } = await listening((socket) => socket.resume());
    const probing = [1, 2].map(() => prober.probe(`127.0.0.1:${port}`, waitTimeoutMs));
    await until(() => open.size === 2);
    prober.close();
    expect(await Promise.all(probing)).toEqual(['silent', 'silent']);
    expect(await prober.probe(`127.0.0.1:${port}`, waitTimeoutMs)).toBe('silent');
    await until(() => open.size === 0);
  });
});

describe('a probe of another process', () => {
  it('is open while it runs, silent while it is stopped, open again, and refused after its death', async () => {
    const program = join(import.meta.dirname, 'probe-child.ts');
    const started = spawn(process.execPath, ['--import', 'tsx', program], { stdio: ['pipe', 'pipe', 'inherit'] });
    cleanUp(() => started.kill('SIGKILL'));
    const exited = new Promise<void>((resolve) => started.once('exit', () => resolve()));
    const port = await new Promise<number>((resolve) => {
      started.stdout.once('data', (line: Buffer) => resolve(Number(line.toString())));
    });
    const address = `127.0.0.1:${port}`;
    expect(await prober.probe(address, waitTimeoutMs)).toBe('open');
    started.kill('SIGSTOP');
    // Signals are asynchronous, so the process may respond once more.
    await expect.poll(() => prober.probe(address, withinMs)).toBe('silent');
    // However long one waits.
    expect(await prober.probe(address, 3 * withinMs)).toBe('silent');
    started.kill('SIGCONT');
    expect(await prober.probe(address, waitTimeoutMs)).toBe('open');
    started.kill('SIGKILL');
    await exited;
    expect(await prober.probe(address, waitTimeoutMs)).toBe('refused');
  });
});
