import type { ServerDuplexStream } from '@grpc/grpc-js';
import { apiLimits } from '../../domain/limits/api-limits.ts';
import type { Follower } from '../../registry/api/map/map-types.ts';
import type { Watcher } from '../../registry/api/traffic/traffic-types.ts';
import type { Caller } from '../../registry/api/types.ts';
import type { MethodName } from '../../registry/auth/permissions.ts';
import { RollcallError } from '../../domain/errors.ts';
import { type Holding, quotaKeyOf, type SharedQuota } from '../../domain/limits/shared-quota.ts';
import type { TimeSlices } from '../../base/time-slices.ts';
import { type CallContext, outcomeOf, StreamRecord, toCallerError } from '../grpc/call-context.ts';
import { asBuffer } from '../grpc/method-table.ts';
import { callStatusOf } from '../grpc/status-errors.ts';
import { xdsLimits } from './limits.ts';
import { parseXdsRequest, renderXdsResponse, type ResourceType, resourceTypes, typeUrls } from './messages.ts';
import { parseNode, type XdsNode } from './node.ts';
import type { Pacer } from '../../base/pacer.ts';
import { ClientResources, type ResourceParts } from './resources.ts';
import { Subscription } from './subscription.ts';
import type { ClientState, Versions } from './versions.ts';

export interface XdsMethod {
  readonly name: MethodName;
  readonly isDelta: boolean;
  /** Undefined: it is aggregated, and serves all types. */
  readonly type: ResourceType | undefined;
}

/** Dependencies shared by all streams of a member. */
export interface StreamParts extends ResourceParts {
  readonly context: CallContext;
  readonly pacer: Pacer;
  readonly versions: Versions;
  /** Throws RollcallError if the state of this member may be wrong. */
  readonly assertServing: () => void;
  readonly slices: TimeSlices;
  readonly streams: SharedQuota;
  /** Quota for subscribed resources. */
  readonly subscriptions: SharedQuota;
  readonly onRejected: (type: ResourceType, node: XdsNode, caller: Caller, why: string) => void;
  readonly onClosed: (stream: XdsStream) => void;
}

const streamLimit = `${xdsLimits.streamsMax} xDS streams`;
const resourceLimit = `${xdsLimits.subscriptionsMax} xDS subscriptions`;

/** One stream of xDS, of any method. */
export class XdsStream {
  readonly caller: Caller;
  readonly #call: ServerDuplexStream<Buffer, Buffer>;
  readonly #method: XdsMethod;
  readonly #parts: StreamParts;
  readonly #record: StreamRecord;
  readonly #subscriptions = new Map<ResourceType, Subscription>();
  readonly #has: ClientState = { revision: 0, isForeign: false };
  readonly #openedMs: number;
  /** From the first request. */
  #client: { readonly node: XdsNode; readonly resources: ClientResources } | undefined;
  readonly #slot: Holding;
  readonly #followed: Holding | undefined;
  #counted = 0;
  #awaitsSlice = false;
  #nonce = 0;
  #isClosed = false;

  /** Throws OVERLOADED if the member has too many streams. */
  constructor(call: ServerDuplexStream<Buffer, Buffer>, caller: Caller, method: XdsMethod, parts: StreamParts) {
    const key = quotaKeyOf(caller);
    const slot = parts.streams.acquire(key, () => this.endWith(overloaded(streamLimit)));
    if (slot === undefined) throw overloaded(streamLimit);
    this.#slot = slot;
    this.#followed = parts.subscriptions.acquire(key, () => this.endWith(overloaded(resourceLimit)), 0);
    this.caller = caller;
    this.#call = call;
    this.#method = method;
    this.#parts = parts;
    this.#record = new StreamRecord(parts.context, method.name);
    this.#openedMs = parts.context.clock.monotonicMs();
    call.on('data', (bytes: Buffer) => this.#guarded(() => this.#receive(bytes)));
    call.on('drain', () => parts.pacer.add(this));
    call.on('end', () => {
      if (this.#isClosed) return;
      this.#record.end('OK');
      this.#close();
      call.end();
    });
    // grpc-js emits this event at the end of every call.
    call.on('cancelled', () => {
      this.#record.end(outcomeOf(parts.context, call, undefined));
      this.#close();
    });
  }

  endWith(error: RollcallError): void {
    if (this.#isClosed) return;
    this.#record.end(error.code);
    this.#close();
    this.#call.emit('error', callStatusOf(error));
    this.#call.resume();
  }

  flush(): void {
    this.#guarded(() => this.#send(resourceTypes));
  }

  /** Called when permissions or policies change. */
  review(): void {
    for (const type of ['cluster', 'endpoint'] as const) this.#subscriptions.get(type)?.review();
    this.#parts.pacer.add(this);
  }

  /**
   * Call once per second. Makes the client fail over if this member cannot serve it.
   *
   * @param trouble Why this member receives no updates; undefined if it does.
   */
  look(trouble: string | undefined): void {
    const { context, versions } = this.#parts;
    const why = versions.danger(this.#has) ?? trouble;
    if (why === undefined || context.clock.monotonicMs() - this.#openedMs < xdsLimits.silentMsMax) return;
    this.endWith(new RollcallError('NOT_SERVING', `${why}; keep the current resources and try another member`));
    // A gRPC library would open its next stream on the same connection, which a proxy may share among clients.
    context.goAway?.(this.caller.origin);
  }

  /** @param target `namespace/service`. Undefined: the client does not follow it. */
  progressOf(target: string): Watcher | undefined {
    const endpoints = this.#subscriptions.get('endpoint');
    const names = [...(this.#client?.resources.endpointNames(target) ?? [])];
    if (endpoints === undefined || names.length === 0) return undefined;
    const { revision } = this.#parts.versions;
    const acknowledgedRevision = Math.min(...names.map((name) => endpoints.acknowledged(name, revision)));
    return { identity: this.caller.actor, origin: this.caller.origin, acknowledgedRevision, obeysRoutes: true };
  }

  followers(): Follower[] {
    const { actor: identity, groups, origin } = this.caller;
    const claim = this.#client?.node.service;
    const targets = [...(this.#client?.resources.targets ?? [])];
    // A client may subscribe to names that it is not permitted to read.
    const readable = targets.filter((target) => this.#parts.access.sees(this.caller, target));
    return readable.map((target) => ({ identity, groups, origin, target, claim }));
  }

  #receive(bytes: Uint8Array): void {
    this.#parts.context.countRequest?.('xds', this.caller);
    const { onRejected, versions } = this.#parts;
    const request = parseXdsRequest(bytes, this.#method.isDelta);
    this.#client ??= this.#clientOf(parseNode(request.node));
    const type = this.#method.type ?? resourceTypes.find((each) => typeUrls[each] === request.typeUrl);
    // Envoy may request other resource types, such as secrets, on an aggregated stream.
    if (type === undefined) return;
    let subscription = this.#subscriptions.get(type);
    if (subscription === undefined) {
      for (const version of request.versions) versions.note(this.#has, version);
      subscription = this.#subscribe(type, this.#client.resources);
    }
    if (subscription.take(request)) onRejected(type, this.#client.node, this.caller, request.rejection ?? '');
    const added = [...this.#subscriptions.values()].reduce((sum, { size }) => sum + size, -this.#counted);
    this.#counted += added;
    if (this.#followed?.grow(added) !== true) throw overloaded(resourceLimit);
    if (subscription.owesResponse && !this.#parts.slices.isUsedUp) this.#send([type]);
    else this.#continue(subscription);
  }

  /** A client that waits for new resources gets the next time slice. Changes wait for the next round. */
  #continue(subscription: Subscription): void {
    const { pacer, slices } = this.#parts;
    if (!subscription.isDue || this.#awaitsSlice) return;
    if (!subscription.owesResponse) return pacer.add(this);
    this.#awaitsSlice = true;
    void slices.run(() => {
      this.#awaitsSlice = false;
      this.flush();
    });
  }

  #clientOf(node: XdsNode): { readonly node: XdsNode; readonly resources: ClientResources } {
    const { isDelta, name: method, type } = this.#method;
    const source = { cluster: type === undefined ? '' : node.xdsCluster, isDelta };
    return { node, resources: new ClientResources(this.#parts, { caller: this.caller, method, node, source }) };
  }

  #subscribe(type: ResourceType, resources: ClientResources): Subscription {
    const subscription = new Subscription({
      type,
      isDelta: this.#method.isDelta,
      wildcard: resources.wildcard(type),
      open: (name, onChange) => resources.open(type, name, onChange),
      isOutOfTime: () => this.#parts.slices.isUsedUp,
      onDue: () => this.#parts.pacer.add(this),
    });
    this.#subscriptions.set(type, subscription);
    return subscription;
  }

  #send(types: readonly ResourceType[]): void {
    const { assertServing, pacer, versions } = this.#parts;
    assertServing();
    if (versions.danger(this.#has) !== undefined) return pacer.add(this);
    const { present: version, revision } = versions;
    for (const type of types) {
      const subscription = this.#subscriptions.get(type);
      if (subscription?.isDue !== true || this.#call.writableNeedDrain) continue;
      const nonce = `${this.#nonce + 1}`;
      const content = subscription.next(revision, nonce);
      if (content === undefined) {
        this.#continue(subscription);
        continue;
      }
      this.#nonce += 1;
      this.#has.revision = revision;
      this.#has.isForeign = false;
      this.#call.write(asBuffer(renderXdsResponse({ type, version, nonce, ...content }, this.#method.isDelta)));
    }
  }

  #guarded(work: () => void): void {
    if (this.#isClosed) return;
    try {
      work();
    } catch (thrown) {
      this.endWith(toCallerError(this.#parts.context, thrown));
    }
  }

  #close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const subscription of this.#subscriptions.values()) subscription.close();
    this.#slot.release();
    this.#followed?.release();
    this.#parts.onClosed(this);
  }
}

function overloaded(what: string): RollcallError {
  const message = `this member has ${what}, the maximum; try another member, or add one`;
  return new RollcallError('OVERLOADED', message, { retryAfterMs: apiLimits.overloadedRetryAfterMs });
}
