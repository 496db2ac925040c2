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

/**
 * Creates a subchannel with mutual TLS, whatever credentials its channel has. grpc-js has no interface with which a
 * balancer can choose them, so this replaces them before the first connection.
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
  } else if (fields.credentials !== undefined) {
    // Older versions drop `rejectUnauthorized`, so NODE_TLS_REJECT_UNAUTHORIZED would turn the checks off.
    Object.assign((credentials as { connectionOptions?: object }).connectionOptions ?? {}, { rejectUnauthorized });
    fields.credentials = credentials;
  } else throw new Error('Rollcall cannot use TLS with this version of @grpc/grpc-js; install one from 1.10 to 1.14');
  secured.add(fields);
  return subchannel;
}
