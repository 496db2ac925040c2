// Drivers for the gRPC and in-memory transports, used by the conformance suite.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { ManualClock } from '../../fakes/manual-clock.ts';
import type { Clock } from '../../../../src/base/clock.ts';
import { SeededRandom } from '../../../../src/base/random.ts';
import { SystemClock } from '../../../../src/base/system-clock.ts';
import { GrpcTransport } from '../../../../src/core/transport/grpc-transport.ts';
import type { TransportLimits } from '../../../../src/core/transport/transport-limits.ts';
import { MemoryNetwork, type MemoryNetworkOptions } from '../../fakes/memory-network.ts';
import { MemoryTransport } from '../../fakes/memory-transport.ts';
import type { TlsOptions } from '../../../../src/daemon/net/tls.ts';
import type { PeerTransport } from '../../../../src/core/transport/peer-transport.ts';

/** Creates members and advances time, for either transport. */
export interface TransportRig {
  readonly clock: Clock;
  /** @param port 0, or that of an earlier boot of the member. */
  create(host: string, port: number, limits: Partial<TransportLimits>): PeerTransport;
  address(host: string, port: number): string;
  /** Ends a member without waiting for anything. */
  kill(transport: PeerTransport): Promise<void>;
  /** Runs until the condition holds; fails after ten seconds on the driver's clock. */
  until(what: string, holds: () => boolean): Promise<void>;
  /** Runs for `ms` on the driver's clock. */
  pass(ms: number): Promise<void>;
}

const patienceMs = 10_000;

/** @param tlsOf Returns a member's TLS options. Default: plaintext. */
export function grpcRig(tlsOf?: (name: string) => TlsOptions): TransportRig {
  const clock = new SystemClock();
  let seed = 1;
  const wait = (ms: number): Promise<void> => new Promise((resolve) => clock.setTimer(ms, resolve));
  return {
    clock,
    create: (name, port, given) => {
      const random = new SeededRandom(seed++);
      // A busy machine misses the default 100 ms. The in-memory transport tests that timeout on virtual time.
      const limits = { probeMsMax: patienceMs / 2, ...given };
      return new GrpcTransport({ host: '127.0.0.1', port, clock, random, limits, tls: tlsOf?.(name) });
    },
    address: (_host, port) => `127.0.0.1:${port}`,
    kill: (transport) => transport.stop(0),
    until: async (what, holds) => {
      const endMs = clock.monotonicMs() + patienceMs;
      while (!holds()) {
        if (clock.monotonicMs() > endMs) throw new Error(`waited in vain for: ${what}`);
        await wait(2);
      }
    },
    pass: wait,
  };
}

export interface MemoryRig extends TransportRig {
  readonly clock: ManualClock;
  readonly network: MemoryNetwork;
}

export function memoryRig(options: Omit<MemoryNetworkOptions, 'clock'> = {}): MemoryRig {
  const clock = new ManualClock();
  const network = new MemoryNetwork({ clock, ...options });
  let seed = 1;
  // Promises of the code under test settle between the steps of the clock.
  const step = async (): Promise<void> => {
    clock.advance(1);
    await nextTurn();
  };
  return {
    clock,
    network,
    create: (host, port, limits) =>
      new MemoryTransport({ network, host, port, clock, random: new SeededRandom(seed++), limits }),
    address: (host, port) => `${host}:${port}`,
    kill: (transport) => {
      if (transport instanceof MemoryTransport) transport.kill();
      return Promise.resolve();
    },
    until: async (what, holds) => {
      for (let ms = 0; !holds(); ms += 1) {
        if (ms > patienceMs) throw new Error(`waited in vain for: ${what}`);
        await step();
      }
    },
    pass: async (ms) => {
      for (let at = 0; at < ms; at += 1) await step();
    },
  };
}
