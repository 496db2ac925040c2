import type { RollcallClient } from '../../src/client/client.ts';
import type { Status } from '../../test/kit/cluster/cluster-status.ts';
import { until } from '../../test/kit/fixtures/waiting.ts';
import type { FleetProcess } from './fleet-process.ts';
import { stepTimeoutMs } from './machine.ts';
import type { Screen } from './screen.ts';
import type { ShownWatch } from './shown-watch.ts';
import type { Stage } from './stage.ts';

/** State shared between the steps. */
export interface Scene {
  readonly screen: Screen;
  readonly stage: Stage;
  /** A client of all members, used for discovery and watches. */
  readonly client: RollcallClient;
  readonly ttlMs: number;
  /** Begun by the step that starts the fleet. */
  watch: ShownWatch | undefined;
  /** Set by the step that kills the leader. */
  killed: KilledLeader | undefined;
}

export interface KilledLeader {
  readonly id: string;
  /** By performance.now(). */
  readonly atMs: number;
  /** The applied index and the fleet's incarnations just before the kill. */
  readonly appliedIndex: number;
  readonly fleet: ReadonlyMap<FleetProcess, number>;
}

export function watchOf({ watch }: Scene): ShownWatch {
  if (watch === undefined) throw new Error('the watch has not begun');
  return watch;
}

export function killedOf({ killed }: Scene): KilledLeader {
  if (killed === undefined) throw new Error('no leader was killed');
  return killed;
}

/** Returns a member's status as soon as it responds. */
export function statusOf({ stage }: Scene, id: string): Promise<Status> {
  return until(() => stage.cluster.statusOf(id), `member ${id} to answer`, stepTimeoutMs);
}

/** Throws if the fleet process has reported an error. */
export function assertNoFailure(service: FleetProcess): void {
  if (service.failure !== '') throw new Error(`${service.name}: ${service.failure}`);
}

/**
 * Polls until a linearizable read returns exactly the running fleet, and reports that read's latency. Instances from an
 * earlier run disappear when their leases expire. Instances registered by the user are ignored.
 */
export async function discoverExactly(scene: Scene, service: string): Promise<DiscoveredFleet> {
  const expected = scene.stage.fleet.filter((each) => each.service === service).sort(byId);
  let seen: readonly string[] = [];
  const look = async (): Promise<DiscoveredFleet | undefined> => {
    for (const each of expected) assertNoFailure(each);
    const startMs = performance.now();
    const { instances: all, header } = await scene.client.discover({ service });
    const instances = all.filter(({ metadata }) => 'pid' in metadata);
    const durationMs = performance.now() - startMs;
    seen = instances.map(({ id, incarnation }) => `${id}@${incarnation}`);
    const wanted = expected.map(({ id, incarnation }) => `${id}@${incarnation}`);
    if (seen.join() !== wanted.join()) return undefined;
    const found = instances.map(({ id, endpoints }) => {
      const [endpoint] = endpoints;
      return { id, address: endpoint === undefined ? '' : `${endpoint.address}:${endpoint.port}` };
    });
    return { found, member: header.member, revision: header.revision, durationMs };
  };
  try {
    return await until(look, `${service} to be exactly ${expected.map(({ id }) => id).join(', ')}`, stepTimeoutMs);
  } catch (error) {
    throw new Error(`${service} is ${seen.join(', ')} at last`, { cause: error });
  }
}

export interface DiscoveredFleet {
  readonly found: readonly { readonly id: string; readonly address: string }[];
  readonly member: string;
  readonly revision: number;
  readonly durationMs: number;
}

function byId(one: FleetProcess, other: FleetProcess): number {
  return one.id < other.id ? -1 : 1;
}
