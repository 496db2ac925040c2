// All uses of the private parts of grpc-js.
import { createSecureContext } from 'node:tls';
import type { ChannelCredentials, experimental } from '@grpc/grpc-js';
import { wrongIdentityCode } from '../../domain/call-failure.ts';
import type { MutualTls } from '../mutual-tls/mutual-tls.ts';
import type { Grpc } from './grpc-module.ts';

type Create = experimental.ChannelControlHelper['createSubchannel'];

/** Where a subchannel keeps its credentials: `credentials` up to grpc-js 1.12, then `secureConnector`. */
interface Fields {
  readonly channelTarget: experimental.GrpcUri;
  credentials?: ChannelCredentials;
  secureConnector?: experimental.SecureConnector;
}

const secured = new WeakSet<object>();
/** Gives each check a balancer of its own, since it runs after `register` has returned. */
let checks = 0;

const unknownFields =
  'this @grpc/grpc-js has other private fields than Rollcall expects; ' +
  'install a version from 1.10 to 1.14, or connect with `pick()`';

/**
 * Why {@link secureSubchannel} cannot work with this grpc-js; '': it can.
 * @internal
 */
export function problemOfMutualTls(grpc: Grpc, helper: experimental.ChannelControlHelper): string {
  return hasKnownFields(grpc, helper) ? '' : `the service needs mutual TLS, but ${unknownFields}`;
}

/**
 * Makes the check of {@link problemOfMutualTls} before the program has a channel. Only a balancer can create a
 * subchannel, so this opens a channel whose balancer does nothing else.
 * @internal
 */
export function warnOfUnknownFields(grpc: Grpc, warn: (message: string) => void): void {
  const name = `rollcall_check_${++checks}`;
  const ignore = (): boolean => true;
  class Check implements experimental.LoadBalancer {
    constructor(helper: experimental.ChannelControlHelper) {
      queueMicrotask(() => channel.close());
      if (!hasKnownFields(grpc, helper)) warn(`gRPC calls with mutual TLS will fail unsent, since ${unknownFields}`);
    }

    readonly updateAddressList = ignore;
    readonly exitIdle = ignore;
    readonly resetBackoff = ignore;
    readonly destroy = ignore;
    readonly getTypeName = (): string => name;
  }
  class Config implements experimental.TypedLoadBalancingConfig {
    static readonly createFromJson = (): Config => new Config();
    readonly getLoadBalancerName = (): string => name;
    readonly toJsonObject = (): object => ({ [name]: {} });
  }
  grpc.experimental.registerLoadBalancerType(name, Check, Config);
  const channel = new grpc.Channel('ipv4:127.0.0.1:1', grpc.credentials.createInsecure(), {
    'grpc.enable_channelz': 0,
    'grpc.enable_http_proxy': 0,
    'grpc.service_config': JSON.stringify({ loadBalancingConfig: [{ [name]: {} }] }),
  });
  channel.getConnectivityState(true);
}

/** Inspects a subchannel that never connects. */
function hasKnownFields(grpc: Grpc, helper: experimental.ChannelControlHelper): boolean {
  const subchannel = helper.createSubchannel({ host: '127.0.0.1', port: 0 }, { 'grpc.enable_channelz': 0 });
  subchannel.ref();
  const { channelTarget, credentials, secureConnector } = subchannel.getRealSubchannel() as unknown as Partial<Fields>;
  subchannel.unref();
  const sample = grpc.credentials.createFromSecureContext(createSecureContext({ ca: [] }));
  return secureConnector === undefined
    ? credentials !== undefined && 'connectionOptions' in sample
    : channelTarget !== undefined && '_createSecureConnector' in sample;
}

/**
 * Creates a subchannel with mutual TLS, whatever credentials its channel has. grpc-js has no interface with which a
 * balancer can choose them, so this replaces them before the first connection. Check {@link problemOfMutualTls} first.
 * @internal
 */
export function secureSubchannel(
  grpc: Grpc,
  helper: experimental.ChannelControlHelper,
  tls: MutualTls,
  ...[address, given, ...rest]: Parameters<Create>
): ReturnType<Create> {
  const { checkServerIdentity, rejectUnauthorized, servername = '' } = tls.options;
  // grpc-js shares subchannels that have equal options.
  const options = { ...given, 'grpc.ssl_target_name_override': servername, 'rollcall.tls': tls.serial };
  const subchannel = helper.createSubchannel(address, options, ...rest);
  const fields = subchannel.getRealSubchannel() as unknown as Fields;
  if (secured.has(fields)) return subchannel;
  const credentials = grpc.credentials.createFromSecureContext(tls.set.context, {
    checkServerIdentity: (host, certificate) => {
      const error = checkServerIdentity(host, certificate);
      // grpc-js drops the code of an error.
      return error && new Error(`${error.message} (${wrongIdentityCode})`);
    },
    rejectUnauthorized,
  });
  if (fields.secureConnector !== undefined) {
    const callCredentials = fields.secureConnector.getCallCredentials();
    fields.secureConnector.destroy();
    fields.secureConnector = credentials._createSecureConnector(fields.channelTarget, options, callCredentials);
  } else {
    // Older versions drop `rejectUnauthorized`, so NODE_TLS_REJECT_UNAUTHORIZED would turn the checks off.
    Object.assign((credentials as unknown as { connectionOptions: object }).connectionOptions, { rejectUnauthorized });
    fields.credentials = credentials;
  }
  secured.add(fields);
  return subchannel;
}
