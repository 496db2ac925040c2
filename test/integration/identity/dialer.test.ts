import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, it } from 'vitest';
import { Dialer } from '../../../src/relay/dialer.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { listen } from '../../kit/fixtures/servers.ts';

it.runIf(process.platform === 'linux')(
  'reuses its ports after a while, unless another socket has taken one',
  async () => {
    const port = await listen(createServer((socket) => socket.on('error', () => undefined)));
    const clock = new ManualClock();
    const dialer = new Dialer(clock);
    const options = { host: '127.0.0.1', port, localAddress: '127.0.0.5' };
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
    await listen(createServer(), first, '127.0.0.5');
    clock.advance(1_500);
    expect(await dial()).not.toBe(first);
  },
);
