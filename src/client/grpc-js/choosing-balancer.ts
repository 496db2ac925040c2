import type { experimental, Metadata } from '@grpc/grpc-js';
import { isDeepStrictEqual } from 'node:util';
import type { Outcome } from '../../domain/balance/balancer.ts';
import { must } from '../../base/assert.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { connectFailure } from '../../base/net/connect-failure.ts';
import { type BalancerArguments, endpointsOf, type Grpc } from './grpc-module.ts';
import { readLoad } from './load-trailer.ts';
import { reasonOfEnd } from './observed-picker.ts';
import type { StandbyRole } from './standby.ts';

export const chooserName = 'rollcall_chooser';
/** How long calls wait for a preferred instance, or for that of their key, although another one has connected. */
const firstConnectionMsMax = 1_000;

/** Chooses among the instances of a service, for all channels to it. */
export interface Chooser {
  readonly clock: Clock;
  keyOf(metadata: Metadata): string | undefined;
  /** @param except Instances without a connection. */
  choose(except: ReadonlySet<string>, key: string | undefined): string | undefined;
  started(id: string): void;
  ended(id: string, outcome: Outcome): void;
  /** A connection to the instance has failed. */
  unreachable(id: string): void;
}

/** An endpoint that grpc-js passes through from the resolver. */
export interface InstanceEndpoint extends experimental.Endpoint {
  readonly id: string;
  /** Undefined: it has priority 0. */
  readonly role: StandbyRole | undefined;
}

export class ChooserConfig implements experimental.TypedLoadBalancingConfig {
  readonly chooser: Chooser;

  constructor(chooser: Chooser) {
    this.chooser = chooser;
  }

  static createFromJson({ chooser }: { readonly chooser: Chooser }): ChooserConfig {
    return new ChooserConfig(chooser);
  }

  getLoadBalancerName(): string {
    return chooserName;
  }

  toJsonObject(): object {
    return { [chooserName]: {} };
  }
}

/** One instance, with its connection. */
interface Leaf {
  readonly address: experimental.SubchannelAddress | undefined;
  readonly balancer: experimental.LeafLoadBalancer;
}

type Update = Parameters<experimental.LoadBalancer['updateAddressList']>;

/** Keeps connections to the instances, and lets a Chooser decide which one gets a call. */
export class ChoosingBalancer implements experimental.LoadBalancer {
  readonly #grpc: Grpc;
  readonly #helper: experimental.ChannelControlHelper;
  /** The helper for the per-instance balancers. */
  readonly #leafHelper: experimental.ChannelControlHelper;
  readonly #rest: readonly unknown[];
  readonly #leaves = new Map<string, Leaf>();
  #chooser: Chooser | undefined;
  #isUpdating = false;
  #preferred: readonly string[] = [];
  #unused: readonly string[] = [];
  #isStarting = true;
  #startTimer: Timer | undefined;
  /** The connecting instances for which a call with a key has waited. Undefined: it has waited too long. */
  readonly #keyTimers = new Map<string, Timer | undefined>();
  /** grpc-js before 1.14 does not report the error. */
  #lastError = 'no connection';

  constructor(...[grpc, helper, ...rest]: BalancerArguments) {
    this.#grpc = grpc;
    this.#rest = rest;
    this.#helper = helper;
    this.#leafHelper = grpc.experimental.createChildChannelControlHelper(helper, {
      updateState: (_state, _picker, error) => {
        this.#lastError = error ?? this.#lastError;
        this.#report();
      },
    });
  }

  /** The parent GuardedBalancer filters out errors and empty lists. */
  updateAddressList(...[result, config, ...others]: Update): boolean {
    const all = endpointsOf(result) as readonly InstanceEndpoint[];
    const endpoints = all.filter(({ role }) => role !== 'unused');
    this.#preferred = all.filter(({ role }) => role === undefined).map(({ id }) => id);
    this.#unused = all.filter(({ role }) => role === 'unused').map(({ id }) => id);
    this.#chooser = (config as ChooserConfig).chooser;
    this.#isUpdating = true;
    const there = new Set(endpoints.map(({ id }) => id));
    for (const id of this.#leaves.keys()) if (!there.has(id)) this.#remove(id);
    for (const endpoint of endpoints) {
      const { addresses, id } = endpoint;
      const known = this.#leaves.get(id);
      if (known !== undefined && isDeepStrictEqual(known.address, addresses[0])) continue;
      this.#remove(id);
      const given = [endpoint, this.#leafHelper, ...this.#rest, ...others];
      const balancer = Reflect.construct(this.#grpc.experimental.LeafLoadBalancer, given) as Leaf['balancer'];
      this.#leaves.set(id, { address: addresses[0], balancer });
      balancer.startConnecting();
    }
    this.#isUpdating = false;
    this.#report();
    return true;
  }

  /** This balancer is never idle. */
  exitIdle(): void {}

  resetBackoff(): void {}

  destroy(): void {
    this.#startTimer?.cancel();
    this.#isUpdating = true;
    for (const id of this.#leaves.keys()) this.#remove(id);
  }

  getTypeName(): string {
    return chooserName;
  }

  #remove(id: string): void {
    this.#leaves.get(id)?.balancer.destroy();
    this.#leaves.delete(id);
    this.#endKeyWait(id);
  }

  #endKeyWait(id: string): void {
    this.#keyTimers.get(id)?.cancel();
    this.#keyTimers.delete(id);
  }

  /** Reports the current connectivity state and picker to the channel. */
  #report(): void {
    if (this.#isUpdating) return;
    const { CONNECTING, IDLE, READY, TRANSIENT_FAILURE } = this.#grpc.connectivityState;
    const { QueuePicker, UnavailablePicker } = this.#grpc.experimental;
    const ready = new Map<string, experimental.Picker>();
    const others = new Set(this.#unused);
    const unreachable = new Set(this.#unused);
    let isConnecting = false;
    for (const [id, { balancer }] of this.#leaves) {
      const state = balancer.getConnectivityState();
      if (state === READY) ready.set(id, balancer.getPicker());
      else others.add(id);
      if (state === TRANSIENT_FAILURE) this.#chooser?.unreachable(id);
      if (state === CONNECTING || state === IDLE) isConnecting = true;
      else this.#endKeyWait(id);
      const isOverdue = this.#keyTimers.has(id) && this.#keyTimers.get(id) === undefined;
      if (state === TRANSIENT_FAILURE || isOverdue) unreachable.add(id);
    }
    if (ready.size > 0 && !this.#awaitsPreferred()) {
      this.#helper.updateState(READY, { pick: (args) => this.#pick(ready, others, unreachable, args) }, null);
    } else if (isConnecting) {
      this.#helper.updateState(CONNECTING, new QueuePicker(this), null);
    } else {
      const details = `no instance can be reached: ${connectFailure(this.#lastError)}`;
      this.#helper.updateState(TRANSIENT_FAILURE, new UnavailablePicker({ details }), this.#lastError);
    }
    // A connection that has ended is opened again before the next call needs it.
    for (const { balancer } of this.#leaves.values()) if (balancer.getConnectivityState() === IDLE) balancer.exitIdle();
  }

  /** Otherwise the fastest connection would get all waiting calls, even that of a version with a route of 0. */
  #awaitsPreferred(): boolean {
    if (!this.#isStarting) return false;
    const { CONNECTING, READY } = this.#grpc.connectivityState;
    const states = new Set(this.#preferred.map((id) => this.#leaves.get(id)?.balancer.getConnectivityState()));
    this.#isStarting = states.has(CONNECTING) && !states.has(READY);
    const giveUp = (): void => {
      this.#isStarting = false;
      this.#report();
    };
    if (this.#isStarting) this.#startTimer ??= this.#chooser?.clock.setTimer(firstConnectionMsMax, giveUp);
    else this.#startTimer?.cancel();
    return this.#isStarting;
  }

  /** Queues a call until its key's instance has connected, so that the key does not move. */
  #awaitInstance(id: string, { clock }: Chooser, args: experimental.PickArgs): experimental.PickResult {
    const giveUp = (): void => {
      this.#keyTimers.set(id, undefined);
      this.#report();
    };
    if (!this.#keyTimers.has(id)) this.#keyTimers.set(id, clock.setTimer(firstConnectionMsMax, giveUp));
    return new this.#grpc.experimental.QueuePicker(this).pick(args);
  }

  #pick(
    ready: ReadonlyMap<string, experimental.Picker>,
    others: ReadonlySet<string>,
    unreachable: ReadonlySet<string>,
    args: experimental.PickArgs,
  ): experimental.PickResult {
    const chooser = must(this.#chooser, 'chooser');
    const key = chooser.keyOf(args.metadata);
    const chosen = chooser.choose(key === undefined ? others : unreachable, key) ?? '';
    if (key !== undefined && others.has(chosen)) return this.#awaitInstance(chosen, chooser, args);
    // The chooser may already know an instance that has not reached this channel yet.
    const [id, picker] = ready.has(chosen) ? [chosen, ready.get(chosen)] : must([...ready][0], 'instance');
    const result = must(picker, 'picker').pick(args);
    if (result.pickResultType !== this.#grpc.experimental.PickResultType.COMPLETE) return result;
    return {
      ...result,
      onCallStarted: () => {
        result.onCallStarted?.();
        chooser.started(id);
      },
      onCallEnded: (code, details, trailer) => {
        result.onCallEnded?.(code, details, trailer);
        const reason = reasonOfEnd(this.#grpc, code, result);
        chooser.ended(id, { failed: reason !== undefined, reason, load: readLoad(trailer) });
      },
    };
  }
}
