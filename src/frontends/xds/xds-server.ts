import type { ServerDuplexStream } from '@grpc/grpc-js';
import { serviceTarget } from '../../registry/auth/permissions.ts';
import type { ClusterView } from '../../registry/routing/cluster-view.ts';
import type { Follower } from '../../registry/api/map/map-types.ts';
import type { Watcher, WatcherSource } from '../../registry/api/traffic/traffic-types.ts';
import type { Access } from '../../registry/auth/access.ts';
import { RollcallError } from '../../domain/errors.ts';
import { TimeSlices } from '../../base/time-slices.ts';
import { type CallContext, callerOfStream, openForCaller } from '../grpc/call-context.ts';
import type { GrpcService } from '../grpc/grpc-service.ts';
import { bytesService } from '../grpc/method-table.ts';
import { OpenStreams } from '../grpc/open-streams.ts';
import type { Replica } from '../../core/replica/types.ts';
import { policyTableName } from '../../core/state-machine/tables/policy-table.ts';
import { xdsLimits } from './limits.ts';
import type { OnOmitted } from '../dns/hosts/omitted-instances.ts';
import { EndpointFeed, type EndpointFeedOptions } from './endpoint-feed.ts';
import { Pacer } from '../../base/pacer.ts';
import { Versions } from './versions.ts';
import { type StreamParts, type XdsMethod, XdsStream } from './xds-stream.ts';
import type { Quotas } from '../../domain/limits/shared-quota.ts';

/** Receives xDS events for logs and metrics. Must not throw. */
export interface XdsObserver {
  /** A client rejected a response (NACK) and keeps its previous resources. */
  readonly rejected: StreamParts['onRejected'];
  /** An instance is omitted from xDS responses. */
  readonly leftOut: OnOmitted;
}

export interface XdsServerOptions extends Pick<EndpointFeedOptions, 'hosts' | 'onStillOmitted'> {
  readonly replica: Pick<Replica, 'ageMs' | 'assertServing' | 'clusterId' | 'onApplied' | 'onReplaced' | 'state'>;
  readonly view: ClusterView;
  readonly access: Access;
  readonly quotas: Quotas;
  readonly observer: XdsObserver | undefined;
}

/** Each entry: service name, suffix of its `Stream` and `Delta` methods, and resource type. */
const discoveryServices = [
  ['discovery.v3.AggregatedDiscoveryService', 'AggregatedResources', undefined],
  ['cluster.v3.ClusterDiscoveryService', 'Clusters', 'cluster'],
  ['endpoint.v3.EndpointDiscoveryService', 'Endpoints', 'endpoint'],
  ['listener.v3.ListenerDiscoveryService', 'Listeners', 'listener'],
  ['route.v3.RouteDiscoveryService', 'Routes', 'route'],
] as const;
/** Leaves nine tenths of the time for other calls. */
const pacing = { quietMs: 30, pauseFactor: 10, laterMsPerStream: 0.2 } as const;
const lookEveryMs = 1_000;

/** Serves xDS v3 from the applied state of one member, to Envoy and to gRPC libraries. */
export class XdsServer implements WatcherSource {
  readonly #options: XdsServerOptions;
  readonly #parts: StreamParts;
  readonly #open: OpenStreams<XdsStream>;
  #isLooking = false;
  /** The revisions of permissions and policies that the streams know. */
  #known = { accessRevision: 0, policies: 0 };

  constructor(options: XdsServerOptions, context: CallContext) {
    const { access, observer = { rejected: () => undefined, leftOut: () => undefined }, replica, view } = options;
    const { hosts, onStillOmitted, quotas } = options;
    this.#options = options;
    this.#open = new OpenStreams((open) => context.observer.streamsChanged('Xds', open));
    this.#parts = {
      access,
      context,
      feed: new EndpointFeed({ view, hosts, clock: context.clock, onLeftOut: observer.leftOut, onStillOmitted }),
      pacer: new Pacer(context.clock, () => replica.state.position.revision, pacing),
      versions: new Versions(replica, context.clock),
      state: () => replica.state,
      assertServing: () => replica.assertServing(),
      slices: new TimeSlices(context.clock),
      streams: quotas.create('xds_streams', xdsLimits.streamsMax),
      subscriptions: quotas.create('xds_resources', xdsLimits.subscriptionsMax),
      onRejected: observer.rejected,
      onClosed: (stream) => this.#open.remove(stream),
    };
    replica.onApplied(() => this.#applied());
    replica.onReplaced(() => this.#review());
  }

  get services(): GrpcService[] {
    return discoveryServices.map(([service, subject, type], i) => {
      const fullName = `envoy.service.${service}` as const;
      const methods = [`Stream${subject}`, `Delta${subject}`].map((method) => {
        return { method, name: `${fullName}/${method}` as const, isDelta: method.startsWith('Delta'), type };
      });
      return {
        definition: bytesService(fullName, Object.fromEntries(methods.map(({ method }) => [method, 'bidi']))),
        implementation: Object.fromEntries(methods.map((each) => [each.method, this.#handler(each)])),
        permissions: Object.fromEntries(methods.map(({ name }) => [name, { on: 'each', verb: 'read' }])),
        // All services share one set of streams.
        streams: i === 0 ? [this.#open] : [],
      };
    });
  }

  progressOf(namespace: string, service: string): Watcher[] {
    const watchers: Watcher[] = [];
    const target = serviceTarget({ namespace, service });
    this.#open.forEach((stream) => {
      const watcher = stream.progressOf(target);
      if (watcher !== undefined) watchers.push(watcher);
    });
    return watchers;
  }

  followers(): Follower[] {
    const followers: Follower[][] = [];
    this.#open.forEach((stream) => followers.push(stream.followers()));
    return followers.flat();
  }

  #handler(method: XdsMethod): (call: ServerDuplexStream<Buffer, Buffer>) => void {
    const { access, replica } = this.#options;
    const { context } = this.#parts;
    return (call) =>
      openForCaller(context, call, () => {
        const caller = callerOfStream(context, call);
        replica.assertServing();
        access.check(method.name, caller);
        this.#open.add(new XdsStream(call, caller, method, this.#parts));
        if (!this.#isLooking) this.#lookLater();
      });
  }

  #applied(): void {
    if (this.#open.size === 0) return;
    const { access, replica } = this.#options;
    const known = this.#known;
    const accessRevision = access.revision;
    const table = replica.state.table(policyTableName);
    const policies = Math.max(table.changedAt('tls'), table.changedAt('callers'), table.changedAt('trust'));
    if (accessRevision === known.accessRevision && policies === known.policies) return;
    this.#known = { accessRevision, policies };
    this.#review();
  }

  #review(): void {
    this.#open.forEach((stream) => stream.review());
  }

  #look(): void {
    const { replica } = this.#options;
    try {
      replica.assertServing();
      const trouble = replica.ageMs() > xdsLimits.silentMsMax ? 'this member has no contact with a leader' : undefined;
      this.#open.forEach((stream) => stream.look(trouble));
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
      this.#open.endAll(error);
    }
    this.#lookLater();
  }

  #lookLater(): void {
    this.#isLooking = this.#open.size > 0;
    if (this.#isLooking) this.#parts.context.clock.setTimer(lookEveryMs, () => this.#look(), { unref: true });
  }
}
