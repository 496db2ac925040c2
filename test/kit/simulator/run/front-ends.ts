import type { SimMember } from '../cluster/sim-cluster.ts';
import type { SimProcess, ServedMember } from '../cluster/sim-member.ts';
import { MemoryHttp } from '../consul/memory-http.ts';
import { MemoryWire } from '../wire/memory-wire.ts';
import type { ServingProcess } from '../wire/serving-process.ts';
import type { Links } from '../world/links.ts';
import type { WorldClock } from '../world/world-clock.ts';

/** The members' client listeners, on a transport that follows the simulated links. */
export class FrontEnds {
  readonly wire: MemoryWire;
  readonly http: MemoryHttp;
  readonly #serving = new Map<string, ServingProcess>();
  constructor(world: WorldClock, links: Links) {
    this.http = new MemoryHttp(world, links);
    this.wire = new MemoryWire({
      world,
      delayMs: (from, to) => links.delayMs(from, to),
      isCut: (from, to) => links.isCut(from, to),
    });
  }

  /** Starts the front end of a process that is ready to serve. */
  serve(member: SimMember, life: SimProcess, services: ServedMember): void {
    const { registry, cluster, traffic, config, locks } = services;
    const onFatal = (error: unknown): void => life.fatal(error);
    this.http.serve(life, services);
    this.#serving.set(
      member.id,
      this.wire.serve(member.id, { clock: life.clock, registry, cluster, traffic, config, locks, onFatal }),
    );
  }

  /** Shuts down gracefully, so that clients move to other members. */
  async release(member: SimMember, graceMs: number): Promise<void> {
    await this.#serving.get(member.id)?.close(graceMs);
  }

  gone(member: SimMember): void {
    this.#serving.get(member.id)?.kill();
    this.#serving.delete(member.id);
    this.http.close(member.id);
  }
}
