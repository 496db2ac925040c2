import { Admission } from '../../../src/registry/api/admission.ts';
import { ClusterView } from '../../../src/registry/routing/cluster-view.ts';
import { LocalCallers } from '../../../src/registry/api/map/local-callers.ts';
import { noRemotes } from '../../../src/registry/routing/remote-types.ts';
import { ServiceView } from '../../../src/registry/routing/service-view.ts';
import { TrafficApi } from '../../../src/registry/api/traffic/traffic-api.ts';
import type { Access } from '../../../src/registry/auth/access.ts';
import { must } from '../../../src/base/assert.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import type { CheckReport, HealthReport } from '../../../src/registry/health/types.ts';
import type { Lifetime } from '../../../src/core/state-machine/types.ts';
import { metaOf, specRevisionOf } from '../../../src/core/state-machine/codecs/view-codec.ts';
import { ReplicaDouble } from './replica-double.ts';
import { permissiveAccess } from './permissive-access.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';

const { v1 } = rollcall;

export const caller = { actor: 'cert:op', origin: '127.0.0.1:9' };

/** The view of a member that knows no other cluster. */
export function loneCluster(replica: ReplicaDouble, access: Access = permissiveAccess()): ClusterView {
  const view = new ServiceView({ replica });
  return new ClusterView({ view, remotes: noRemotes, replica, clock: replica.clock, clusterName: 'dc1', access });
}

/** Creates the LocalCallers of a member without sessions. */
export function localCallers(replica: ReplicaDouble, access: Access = permissiveAccess()): LocalCallers {
  return new LocalCallers({
    state: () => replica.state,
    clock: replica.clock,
    access,
    quotas: new Quotas(),
    sessions: () => [],
  });
}

/** The Traffic API of one member, with a real state and scripted check results. */
export class TrafficDouble {
  readonly replica = new ReplicaDouble();
  readonly checks: CheckReport[] = [];
  readonly reports: HealthReport[] = [];
  readonly callers: LocalCallers;
  readonly api: TrafficApi;
  readonly #ports = new Map<string, number>();

  constructor({ level = 6, access = permissiveAccess() }: { readonly level?: number; readonly access?: Access } = {}) {
    this.replica.driver.raiseLevel(level);
    const { replica } = this;
    const view = new ServiceView({ replica });
    this.callers = localCallers(replica, access);
    this.api = new TrafficApi({
      callers: this.callers,
      clock: replica.clock,
      replica: this.replica,
      hub: this.replica.hub,
      view,
      clusters: loneCluster(replica, access),
      admission: new Admission(),
      random: new SeededRandom(1),
      access,
      quotas: new Quotas(),
      checks: { checksOf: (_namespace, _service, ids) => this.checks.filter(({ id }) => ids.includes(id)) },
      reports: {
        report: async (report) => {
          this.reports.push(report);
          return { ttlMs: 30_000 };
        },
      },
    });
  }

  /** Registers an instance of default/web. */
  register(
    id: string,
    changes: rollcall.v1.InstanceSpec.$Properties = {},
    lifetime: Lifetime = { kind: 'persistent' },
  ): void {
    // Instances with the same address would count as one.
    const port = this.#ports.get(id) ?? 80 + this.#ports.size;
    this.#ports.set(id, port);
    const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port }];
    const name = { namespace: 'default', service: changes.service ?? 'web', id };
    this.replica.driver.apply({
      kind: 'register',
      name,
      spec: v1.InstanceSpec.encode({ ...name, endpoints, ...changes }).finish(),
      lifetime,
      ifAbsent: false,
      ifIncarnation: 0,
    });
  }

  /** Sets an instance's health check result. A `failure` of 0 means healthy. */
  judge(id: string, failure: number): void {
    const { state } = this.replica;
    const name = { namespace: 'default', service: 'web', id };
    const meta = metaOf(must(state.view('default', 'web', id), id));
    const verdict = { name, incarnation: meta.incarnation, specRevision: specRevisionOf(meta), failure };
    this.replica.driver.apply({ kind: 'judge-instances', term: state.position.term, verdicts: [verdict] });
  }
}
