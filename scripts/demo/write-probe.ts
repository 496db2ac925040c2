import type { RollcallClient } from '../../src/client/client.ts';
import { sleep } from '../../test/kit/fixtures/waiting.ts';

/** One acknowledged registration. */
export interface ProbeWrite {
  /** By performance.now(). */
  readonly sentAtMs: number;
  readonly acknowledgedAtMs: number;
  /** The member that answered. */
  readonly member: string;
}

/** The lease is not renewed, so it must outlast the slowest election. */
const pulseTtlMs = 3_600_000;
const pauseMs = 10;

/** Measures write downtime by registering one instance repeatedly, one call at a time, in an unwatched namespace. */
export class WriteProbe {
  readonly beats: ProbeWrite[] = [];
  readonly #client: RollcallClient;
  readonly #done: Promise<void>;
  #stopped = false;
  #failure: Error | undefined;

  constructor(client: RollcallClient) {
    this.#client = client;
    this.#done = this.#run().catch((error: unknown) => {
      this.#failure = error instanceof Error ? error : new Error(String(error));
    });
  }

  /** Returns the writes sent after `moment`, oldest first. Throws if the write loop has failed. */
  sentAfter(moment: number): readonly ProbeWrite[] {
    if (this.#failure !== undefined) throw this.#failure;
    return this.beats.filter(({ sentAtMs }) => sentAtMs > moment);
  }

  /** The longest time between two acknowledgements. */
  longestGapMs(): number {
    let longest = 0;
    for (const [i, beat] of this.beats.entries()) {
      const before = this.beats[i - 1];
      if (before !== undefined) longest = Math.max(longest, beat.acknowledgedAtMs - before.acknowledgedAtMs);
    }
    return longest;
  }

  /** Stops writing and deregisters the instance. Rejects if the write loop has failed. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#done;
    if (this.#failure !== undefined) throw this.#failure;
  }

  async #run(): Promise<void> {
    const { leaseId } = await this.#client.grantLease({ ttlMs: pulseTtlMs });
    const endpoints = [{ name: 'main', protocol: 'grpc', address: '127.0.0.1', port: 1 }];
    while (!this.#stopped) {
      const sentAtMs = performance.now();
      const instance = { namespace: 'show', service: 'pulse', id: 'pulse-1', endpoints };
      const { header } = await this.#client.register({ instance, lifetime: { leaseId } });
      this.beats.push({ sentAtMs, acknowledgedAtMs: performance.now(), member: header.member });
      await sleep(pauseMs);
    }
    await this.#client.revokeLease({ leaseId });
  }
}
