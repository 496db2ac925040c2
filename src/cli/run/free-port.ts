import { once } from 'node:events';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { claimPath, tryClaim } from '../../daemon/net/claims.ts';

/**
 * A port that is free on every address of this host, and that no other `run` gets while this process lives. Linux picks
 * ports at random, so it may give out the same one again until the command listens.
 */
export async function freePort(): Promise<number> {
  // They stay open, so that each attempt gets another port.
  const probes: Server[] = [];
  const claim = createServer((socket) => socket.destroy()).unref();
  try {
    for (;;) {
      const probe = createServer((socket) => socket.destroy());
      await once(probe.listen(0), 'listening');
      const { port } = probe.address() as AddressInfo;
      probes.push(probe);
      if (await tryClaim(claim, claimPath(`port-${port}`))) return port;
    }
  } finally {
    await Promise.all(probes.map((probe) => once(probe.close(), 'close')));
  }
}
