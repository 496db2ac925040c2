import type { experimental, LoadBalancingConfig, Metadata } from '@grpc/grpc-js';
import { isErrorReason, reasonOfGrpcStatus } from '../../domain/balance/outcome.ts';
import type { MutualTls } from '../mutual-tls/mutual-tls.ts';
import type { BalancerArguments, Grpc } from './grpc-module.ts';
import { observedPicker, type ObservedService } from './observed-picker.ts';
import { problemOfMutualTls, secureSubchannel } from './secure-subchannel.ts';

export const guardName = 'rollcall';

export interface GuardOptions {
  /** Why there is no instance; '': there is one. */
  readonly problem: string;
  /** The child balancer, as in a service config: the first one that grpc-js supports. */
  readonly childPolicy: readonly LoadBalancingConfig[];
  /** The child balancer is the default one. */
  readonly isRoundRobin: boolean;
  /** Undefined: the client cannot follow the service. */
  readonly service?: ObservedService | undefined;
  /** Undefined: the channel's own credentials apply. */
  readonly tls?: MutualTls | undefined;
}

/** A part of a service config. The resolver makes it in this process, so it can hold any object. */
export class GuardConfig implements experimental.TypedLoadBalancingConfig {
  readonly guardOptions: GuardOptions;

  constructor(guardOptions: GuardOptions) {
    this.guardOptions = guardOptions;
  }

  static createFromJson(guardOptions: GuardOptions): GuardConfig {
    return new GuardConfig(guardOptions);
  }

  getLoadBalancerName(): string {
    return guardName;
  }

  toJsonObject(): object {
    return { [guardName]: { problem: this.guardOptions.problem } };
  }
}

/** The signature differs between grpc-js versions, so arguments are passed through unchanged. */
type Update = experimental.LoadBalancer['updateAddressList'];

/**
 * Wraps the balancer of each channel.
 *
 * - If a service has no instance, calls fail at once and say why. The balancers of grpc-js would let them wait.
 * - A status such as NOT_FOUND is not the instance's fault. `outlier_detection` would count it as a failure.
 * - If the service's rule calls for mutual TLS, connections use it instead of the channel's credentials.
 */
export class GuardedBalancer implements experimental.LoadBalancer {
  readonly #grpc: Grpc;
  readonly #helper: experimental.ChannelControlHelper;
  readonly #child: experimental.LoadBalancer;
  #service: ObservedService | undefined;
  #isRoundRobin = false;
  #tls: MutualTls | undefined;
  #tlsProblem = '';

  constructor(...[grpc, helper, ...rest]: BalancerArguments) {
    const { ChildLoadBalancerHandler, createChildChannelControlHelper } = grpc.experimental;
    const { READY } = grpc.connectivityState;
    this.#grpc = grpc;
    this.#helper = helper;
    const childHelper = createChildChannelControlHelper(helper, {
      createSubchannel: (...wish) =>
        this.#tls ? secureSubchannel(grpc, helper, this.#tls, ...wish) : helper.createSubchannel(...wish),
      updateState: (state, picker, error) =>
        this.#report(state, state === READY ? reportingPicker(grpc, picker) : picker, error),
    });
    const given = [childHelper, ...rest];
    this.#child = Reflect.construct(ChildLoadBalancerHandler, given) as experimental.LoadBalancer;
  }

  updateAddressList(...[endpoints, config, ...rest]: Parameters<Update>): boolean {
    const { childPolicy, isRoundRobin, problem: noInstance, service, tls } = (config as GuardConfig).guardOptions;
    this.#service = service;
    this.#isRoundRobin = isRoundRobin;
    const { QueuePicker, selectLbConfigFromList, UnavailablePicker } = this.#grpc.experimental;
    if (tls !== this.#tls) {
      // Calls in flight continue, and new ones wait for the new connections.
      this.#tls = tls;
      this.#tlsProblem = tls ? problemOfMutualTls(this.#grpc, this.#helper) : '';
      this.#child.destroy();
      this.#report(this.#grpc.connectivityState.CONNECTING, new QueuePicker(this), null);
    }
    const problem = noInstance || this.#tlsProblem;
    const child = problem === '' ? selectLbConfigFromList([...childPolicy], true) : null;
    if (child !== null) {
      this.#child.updateAddressList(endpoints, child, ...rest);
      return true;
    }
    // Calls in flight continue.
    this.#child.destroy();
    const { TRANSIENT_FAILURE } = this.#grpc.connectivityState;
    this.#report(TRANSIENT_FAILURE, new UnavailablePicker({ details: problem }), problem);
    return true;
  }

  exitIdle(): void {
    this.#child.exitIdle();
  }

  resetBackoff(): void {
    this.#child.resetBackoff();
  }

  destroy(): void {
    this.#child.destroy();
  }

  getTypeName(): string {
    return guardName;
  }

  #report(...[state, picker, error]: Parameters<experimental.ChannelControlHelper['updateState']>): void {
    const service = this.#service;
    const inner = service && this.#isRoundRobin ? avoidingPicker(picker, service) : picker;
    this.#helper.updateState(state, service ? observedPicker(this.#grpc, inner, service, error ?? '') : picker, error);
  }
}

function isFault(code: number): boolean {
  return isErrorReason(reasonOfGrpcStatus(code));
}

function reportingPicker(grpc: Grpc, picker: experimental.Picker): experimental.Picker {
  const { status } = grpc;
  return {
    pick: (args) => {
      const result = picker.pick(args);
      const { onCallEnded } = result;
      if (onCallEnded === null) return result;
      const judged = (code: number, details: string, metadata: Metadata): void =>
        onCallEnded(isFault(code) ? code : status.OK, details, metadata);
      return { ...result, onCallEnded: judged };
    },
  };
}

/**
 * Makes `round_robin` skip slow and failing instances. The outlier detection of grpc-js needs several calls
 * to an instance in each interval, which a slow caller, or one that waits for a hung instance, never makes.
 */
function avoidingPicker(picker: experimental.Picker, service: ObservedService): experimental.Picker {
  const { resolver } = service;
  const idOf = ({ subchannel }: experimental.PickResult): string =>
    service.endpointAt(subchannel?.getAddress() ?? '')?.id ?? '';
  return {
    pick: (args) => {
      let result = picker.pick(args);
      // `round_robin` cannot be told whom to pick, so the call of a slow instance goes to the next in turn.
      if (resolver.passesOver(idOf(result))) result = picker.pick(args);
      // If only avoided instances are connected, the last pick stands.
      for (let left = resolver.avoided; left > 0 && resolver.isAvoided(idOf(result)); left--)
        result = picker.pick(args);
      const id = idOf(result);
      if (id === '') return result;
      return {
        ...result,
        onCallEnded: (code, details, trailer) => {
          result.onCallEnded?.(code, details, trailer);
          resolver.ended(id, { erred: isFault(code) });
        },
      };
    },
  };
}
