import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { Dialer } from '../../../src/identity/relay/dialer.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

it.runIf(process.platform === 'linux')(
  'reuses its ports after a while, unless another socket has taken one',
  async () => {
    const server = createServer((socket) => socket.on('error', () => undefined)).listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const clock = new ManualClock();
    const dialer = new Dialer(clock);
    const options = { host: '127.0.0.1', port: (server.address() as AddressInfo).port, localAddress: '127.0.0.5' };
    const dial = async (): Promise<number> => {
      const socket = await dialer.connect(options);
      const { localAddress, localPort = 0 } = socket;
      expect(localAddress).toBe('127.0.0.5');
      // A reset leaves no TIME_WAIT, which would last in real time.
      await once(socket.resetAndDestroy(), 'close');
      return localPort;
    };
    const first = await dial();
    clock.advance(1_500);
    expect(await dial()).toBe(first);
    const other = createServer().listen(first, '127.0.0.5');
    onTestFinished(() => void other.close());
    await once(other, 'listening');
    clock.advance(1_500);
    expect(await dial()).not.toBe(first);
  },
);
