import { createHash } from 'node:crypto';
import { isIP } from 'node:net';
import type { TlsPolicy } from '../../core/state-machine/tables/policy-table.ts';
import { any, configSource, joined, message, number, type Source, text, wrapped } from './fields.ts';
import type { CallKind } from './names.ts';
import type { XdsNode } from './node.ts';

export interface ClusterSpec {
  readonly name: string;
  readonly calls: CallKind;
  readonly node: XdsNode;
  readonly source: Source;
  readonly tls: TlsPolicy | undefined;
}

const protocolOptions = 'extensions.upstreams.http.v3.HttpProtocolOptions';
const byEndpointDiscovery = 3;

/** A Cluster without its name. Only the TLS policy of its service changes it. */
export function clusterOf(wish: ClusterSpec): Uint8Array {
  const { calls, name, node, source, tls } = wish;
  const settings = joined(
    number(2, byEndpointDiscovery),
    // The connect timeout.
    wrapped(4, 2),
    node.isEnvoy && outlierDetection(),
    tls && transportSocket(tls, wish),
    // Use locality weights, and disable panic mode so that Envoy never calls ejected hosts.
    message(27, message(1), message(3)),
    node.isEnvoy &&
      calls === 'grpc' &&
      message(36, text(1, `envoy.${protocolOptions}`), any(2, protocolOptions, message(3, message(2)))),
  );
  // Envoy waits for the endpoints of a changed cluster, but asks for them again only under a new name.
  const mark = createHash('sha256').update(settings).digest('hex').slice(0, 8);
  return joined(message(3, configSource(1, source), text(2, `${name}#${mark}`)), settings);
}

/** Like the client library, ejects instances that are unreachable or return 502 to 504, up to half of them. */
function outlierDetection(): Uint8Array {
  const [interval, ejectionTime, ejectedPercent] = [wrapped(2, 1), wrapped(3, 3), wrapped(4, 50)];
  const [notFor500, notBySuccessRate] = [wrapped(5, 0), wrapped(6, 0)];
  const afterThreeFailures = [wrapped(10, 3), wrapped(11, 100)];
  return message(19, interval, ejectionTime, ejectedPercent, notFor500, notBySuccessRate, afterThreeFailures);
}

function transportSocket(tls: TlsPolicy, { calls, node }: ClusterSpec): Uint8Array {
  const common = node.isEnvoy ? proxySecrets(tls, calls, node.sdsCluster) : librarySecrets(tls);
  const serverName = tls.names.find((name) => kindOfName(name) === nameKinds.dns && !name.includes('*'));
  const context = [message(1, common), ...(node.isEnvoy && serverName !== undefined ? [text(2, serverName)] : [])];
  const typed = any(3, 'extensions.transport_sockets.tls.v3.UpstreamTlsContext', context);
  return message(24, text(1, 'envoy.transport_sockets.tls'), typed);
}

const nameKinds = { dns: 2, uri: 3, address: 4 } as const;

function kindOfName(name: string): number {
  if (isIP(name) !== 0) return nameKinds.address;
  return name.includes(':') ? nameKinds.uri : nameKinds.dns;
}

/** A CommonTlsContext that names secrets of Envoy's bootstrap, or those of a secret discovery service. */
function proxySecrets({ certificate, names, trust }: TlsPolicy, calls: CallKind, sdsCluster: string): Uint8Array {
  const secret = (field: number, name: string): Uint8Array =>
    message(field, text(1, name), sdsCluster !== '' && configSource(2, { cluster: sdsCluster, isDelta: false }));
  const matchers = names.map((name) => message(15, number(1, kindOfName(name)), message(2, text(1, name))));
  return joined(
    text(4, calls === 'grpc' ? 'h2' : 'http/1.1'),
    certificate !== '' && secret(6, certificate),
    message(8, message(1, matchers), secret(2, trust)),
  );
}

/** A CommonTlsContext that uses the `certificate_providers` of a gRPC bootstrap. */
function librarySecrets({ certificate, names, trust }: TlsPolicy): Uint8Array {
  const matchers = names.map((name) => message(9, text(1, name)));
  return joined(
    message(3, matchers, message(13, text(1, trust))),
    certificate !== '' && message(14, text(1, certificate)),
  );
}
