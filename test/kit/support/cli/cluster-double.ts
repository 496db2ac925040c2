import { ReplicaClusterApi } from '../../../../src/registry/api/cluster/cluster-api.ts';
import { SystemClock } from '../../../../src/base/system-clock.ts';
import { GrpcServer } from '../../../../src/frontends/grpc/grpc-server.ts';
import { ownServices } from '../../../../src/frontends/grpc/router.ts';
import { ReplicaDouble } from '../../doubles/replica-double.ts';
import { EdgeRegistry } from '../../doubles/edge-registry.ts';
import { RecordingObserver } from '../../doubles/grpc-harness.ts';
import { permissiveAccess } from '../../doubles/permissive-access.ts';
import { Quotas } from '../../../../src/domain/limits/shared-quota.ts';

/** A member for CLI tests: the real front end over a scripted replica. */
export class ClusterDouble {
  readonly replica = new ReplicaDouble();
  readonly #fatal: unknown[] = [];
  readonly #server: GrpcServer;
  #port = 0;

  private constructor() {
    const { replica } = this;
    const addressOf = (): string => this.address;
    this.#server = new GrpcServer({
      services: (context) =>
        ownServices(context, {
          registry: new EdgeRegistry(),
          problems: {
            list: () => ({
              problems: [],
              gaps: [],
              services: [],
              lostHosts: [],
              members: [],
              trend: [],
              ends: [],
              computedMs: 1,
            }),
          },
          cluster: new ReplicaClusterApi({
            replica,
            hub: replica.hub,
            sessionStreams: () => 2,
            clock: replica.clock,
            version: '0.1.0',
            peerAddress: 'a:7401',
            get clientAddress(): string {
              return addressOf();
            },
            access: permissiveAccess(),
          }),
        }),
      clock: new SystemClock(),
      observer: new RecordingObserver(),
      onError: (error) => this.#fatal.push(error),
      access: permissiveAccess(),
      quotas: new Quotas(),
    });
  }

  static async start(): Promise<ClusterDouble> {
    const double = new ClusterDouble();
    double.#port = await double.#server.listen('127.0.0.1', 0);
    return double;
  }

  get address(): string {
    return `127.0.0.1:${this.#port}`;
  }

  /** Rejects with the first unexpected server exception. */
  async stop(): Promise<void> {
    await this.#server.drain(0);
    if (this.#fatal.length > 0) throw this.#fatal[0];
  }
}
