import { createHash } from 'node:crypto';
import { isIP } from 'node:net';
import { isLoopback } from '../../base/net/loopback.ts';
import type { RoutedEndpoint } from '../../client/traffic/traffic-types.ts';
import type { Instance } from '../../client/types.ts';
import { priorities } from '../../domain/routing/routing.ts';
import { CliError, exitCodes } from '../exit-codes.ts';

export interface EntryOptions {
  readonly name?: string;
  readonly host?: string;
  readonly port?: number;
  readonly address?: string;
  readonly region?: string;
}

export interface ExportedService {
  readonly namespace: string;
  readonly service: string;
  /** Not empty. */
  readonly endpoints: readonly RoutedEndpoint[];
  readonly instances: readonly Pick<Instance, 'id' | 'region'>[];
}

type Warn = (text: string) => void;

/** Istio's names for the protocols whose connections name their host. Any other is told apart only by its address. */
const namedProtocols: ReadonlyMap<string, string> = new Map(
  Object.entries({
    http: 'http',
    ws: 'http',
    http2: 'http2',
    h2c: 'http2',
    grpc: 'grpc',
    https: 'https',
    wss: 'https',
    tls: 'tls',
    grpcs: 'tls',
  }),
);
const datagramProtocols = ['udp', 'sctp', 'quic', 'h3'];
const dnsLabel = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
/** Also the form of regions and zones, which Istio compares with the labels of nodes. */
export const labelValue = /^[A-Za-z0-9](?:[\w.-]{0,61}[A-Za-z0-9])?$/;

export function isDnsName(name: string): boolean {
  return name.length <= 253 && name.split('.').every((label) => dnsLabel.test(label));
}

/** @throws CliError If Istio cannot carry the service's protocol. */
export function serviceEntry(exported: ExportedService, options: EntryOptions, warn: Warn): object {
  const endpoints = weighted(exported.endpoints, warn).toSorted((a, b) => (a.id < b.id ? -1 : 1));
  const protocol = protocolOf(endpoints, warn);
  const namesHost = namedProtocols.has(protocol);
  const dnsName = dnsNameOf(exported, options.host === undefined ? warn : undefined);
  const { address, host = `${dnsName}.rollcall`, name = dnsName } = options;
  const port = options.port ?? defaultPort(endpoints, warn);
  if (!namesHost && address === undefined)
    warn(`without DNS capture, sidecars send every connection to port ${port} to this service; set --address`);
  const named = endpoints.find((each) => isIP(each.address) === 0);
  if (named !== undefined) warn(`${named.id} has a host name, so proxyless gRPC cannot call this entry`);
  const local = endpoints.find((each) => isLoopback(each.address));
  if (local !== undefined) warn(`${local.id} has a loopback address, so each pod would call itself`);
  if (new Set(endpoints.map((each) => each.name)).size > 1)
    warn('the first endpoints of the instances have different names; choose an --endpoint');
  const unlabelled = endpoints.find((each) => each.version !== '' && !labelValue.test(labelOf(each)));
  if (unlabelled !== undefined) warn(`the version of ${unlabelled.id} is not a valid label, so no subset has it`);
  const localities = localitiesOf(endpoints, exported.instances, options.region, warn);
  return {
    apiVersion: 'networking.istio.io/v1',
    kind: 'ServiceEntry',
    metadata: { name, labels: { 'app.kubernetes.io/managed-by': 'rollcall' } },
    spec: {
      hosts: [host],
      ...(address && { addresses: [address] }),
      location: 'MESH_INTERNAL',
      resolution: named === undefined ? 'STATIC' : 'DNS',
      ports: [{ number: port, name: protocol, protocol: protocol.toUpperCase() }],
      endpoints: endpoints.map((each, i) => ({
        address: each.address,
        ports: { [protocol]: each.port },
        weight: each.weight,
        ...(localities[i] && { locality: localities[i] }),
        ...(labelValue.test(labelOf(each)) && { labels: { version: labelOf(each) } }),
      })),
    },
  };
}

/** The endpoints that get calls, weighted by their shares. Istio has no last resort: it would call one all the time. */
function weighted(all: readonly RoutedEndpoint[], warn: Warn): readonly RoutedEndpoint[] {
  const hasShares = all.every(({ share }) => share > 0);
  const preferred = all.filter(({ priority, weight }) => (hasShares ? priority === priorities.called : weight > 0));
  const called = (preferred.length > 0 ? preferred : all).map((each) => ({ ...each, weight: each.weight || 1 }));
  if (!hasShares && new Set(all.map(({ version }) => version)).size > 1)
    warn('this member is too old to report shares, so the weights ignore any route; upgrade it');
  const sum = called.reduce((total, { weight }) => total + weight, 0);
  // Registered weights are easier to read, and stay the same when another instance comes or goes.
  const isByWeight = called.every(({ share, weight }) => !share || Math.abs(share - (weight / sum) * 1e6) <= 1);
  if (!isByWeight)
    warn('under load, only ROUND_ROBIN keeps the shares of a route; see docs/guides/istio-and-linkerd.md');
  return isByWeight ? called : called.map((each) => ({ ...each, weight: each.share }));
}

/** A label cannot have the `+` of a semantic version. Helm replaces it in the same way. */
function labelOf({ version }: RoutedEndpoint): string {
  return version.replaceAll('+', '_');
}

function protocolOf(endpoints: readonly RoutedEndpoint[], warn: Warn): string {
  const given = [...new Set(endpoints.map(({ protocol }) => protocol))];
  const datagrams = given.find((protocol) => datagramProtocols.includes(protocol));
  if (datagrams !== undefined) {
    const hint = 'choose another --endpoint, or let `rollcall sync` create a Service';
    throw new CliError(exitCodes.usage, `Istio carries only TCP, and the endpoint's protocol is ${datagrams}`, hint);
  }
  // Consul's registrations name no protocol, and so have `tcp`.
  const [first = 'tcp', other] = new Set(
    given.filter((each) => each !== 'tcp').map((each) => namedProtocols.get(each) ?? (each === 'mongo' ? each : 'tcp')),
  );
  if (other === undefined) return first;
  warn(`the instances have different protocols (${given.join(', ')}), so the entry is TCP; give them the same one`);
  return 'tcp';
}

/** One instance with another protocol must not change the port that programs call. */
function defaultPort(endpoints: readonly RoutedEndpoint[], warn: Warn): number {
  const named = endpoints.flatMap(({ protocol }) => namedProtocols.get(protocol) ?? []);
  if (named.length === 0) return commonPort(endpoints, warn);
  return named.every((each) => each === 'https' || each === 'tls') ? 443 : 80;
}

function commonPort(endpoints: readonly RoutedEndpoint[], warn: Warn): number {
  const [port = 0, other] = new Set(endpoints.map((each) => each.port));
  if (other === undefined) return port;
  warn(
    `the instances have different TCP ports, such as ${port} and ${other}, so the entry has port 80, ` +
      'where it can conflict with HTTP services; set --port',
  );
  return 80;
}

/** A label that must be shortened gets a hash, so that the entry of `tail_` does not replace that of `tail`. */
function dnsNameOf({ namespace, service }: ExportedService, warn: Warn | undefined): string {
  const plain = [service, ...(namespace === 'default' ? [] : [namespace])].join('.').replaceAll('_', '-');
  const repaired = (label: string): string =>
    `${label.slice(0, 56)}-${createHash('sha256').update(label).digest('hex').slice(0, 6)}`
      .replace(/-+/g, '-')
      .replace(/^-/, '');
  const labels = plain.split('.').map((label) => (dnsLabel.test(label) ? label : repaired(label)));
  const name = labels.join('.');
  if (name !== plain) warn?.(`${service} is not a valid host name, so the host is ${name}.rollcall; or set --host`);
  return name;
}

/** Istio knows a zone only within a region. The zone of another cluster's instance begins with that cluster's name. */
function localitiesOf(
  endpoints: readonly RoutedEndpoint[],
  instances: ExportedService['instances'],
  defaultRegion: string | undefined,
  warn: Warn,
): readonly string[] {
  const regions = new Map(instances.map(({ id, region }) => [id, region]));
  const warnings = new Set<string>();
  const localities = endpoints.map(({ cluster, id, zone }) => {
    const region = regions.get(id) || defaultRegion;
    if (!cluster && !region && zone !== '')
      warnings.add('some instances have a zone but no region, so they are in the region "unknown"; set --region');
    const parts = (cluster ? zone.split('/') : [region ?? (zone && 'unknown'), zone]).filter((part) => part !== '');
    if (parts.every((part) => /^[\w.-]+$/.test(part))) return parts.join('/');
    warnings.add('some regions or zones are left out; use only letters, digits, ".", "-" and "_" in them');
    return '';
  });
  for (const each of warnings) warn(each);
  return localities;
}
