import type { Clock } from '../../base/clock.ts';
import type { Replica } from '../../core/replica/types.ts';
import { ClusterAge } from '../../registry/api/cluster-age.ts';

/** The newest state that a client has. Clients silently accept older state, so members must not send it. */
export interface ClientState {
  /** The client's revision from this cluster, or 0. */
  revision: number;
  /** It has resources of another cluster, or of another kind of server. */
  isForeign: boolean;
}

/** Generates response versions, and decides from a client's versions whether this member may serve it. */
export class Versions {
  readonly #replica: Pick<Replica, 'clusterId' | 'onReplaced' | 'state'>;
  readonly #age: ClusterAge;

  constructor(replica: Pick<Replica, 'clusterId' | 'onReplaced' | 'state'>, clock: Clock) {
    this.#replica = replica;
    this.#age = new ClusterAge(replica, clock);
  }

  get revision(): number {
    return this.#replica.state.position.revision;
  }

  get present(): string {
    return `${this.#replica.clusterId}/${this.revision}`;
  }

  /** Records a version that a client reported. */
  note(client: ClientState, version: string): void {
    if (version === '') return;
    const [, clusterId, revision] = /^([0-9a-f]+)\/(\d{1,16})$/.exec(version) ?? [];
    if (clusterId === this.#replica.clusterId) client.revision = Math.max(client.revision, Number(revision));
    else client.isForeign = true;
  }

  /** Returns why a response might wrongly remove instances from the client, or undefined if it is safe. */
  danger({ isForeign, revision }: ClientState): string | undefined {
    if (revision > this.revision) return `this member has applied revision ${this.revision}, not yet ${revision}`;
    return isForeign && this.#age.isNew
      ? 'this cluster is new, and waits a minute for services to register'
      : undefined;
  }
}
