// Dubbo's providers. In ZooKeeper, the node of an interface's provider is named by its percent-encoded URL.
import * as z from 'zod';
import type { Endpoint } from '../../../client/types.ts';
import { originOf } from '../../../domain/instances/copy-marks.ts';
import type { RegistryConfig } from '../../config.ts';
import { isUnusable, type Original, type SourceRecord, uncopyable, type Unusable } from '../../connector.ts';
import { endpointOf, markedId, type Metadata, metadataOf, serverOf } from '../exported-copies.ts';
import { described, endpointAt } from '../fields.ts';
import { jsonIn, type Remote } from '../remote-http.ts';

/** Consumers apply at most one change in this time. */
export const dubboDelayMs = 5_000;
export const noDubboEndpoint = 'it has no endpoint with the protocol dubbo, tri or grpc';
export const dubboTagKey = 'dubbo.tag';

const applicationPorts = z.array(z.object({ port: z.number(), protocol: z.string() }));
const protocols = ['dubbo', 'tri', 'grpc'];
/** Dubbo has no way to escape the other characters. */
const plainParameter = /^[\w.-]+=[\w.,:$*-]+$/;

/** @param parameters Those of the provider's URL. */
export function dubboProviderOf(endpoint: Endpoint, parameters: Metadata): Original {
  const { disabled, enabled, group, version } = parameters;
  // One port may serve an interface in several groups and versions.
  const id = [serverOf(endpoint), group, version].filter(Boolean).join(':');
  const isOut = disabled === 'true' || enabled === 'false';
  return { ...described(parameters), id, endpoints: [endpoint], status: isOut ? 'draining' : 'up' };
}

/** Dubbo sends a tagged provider only the calls with its tag, but its copy would get all calls. */
export function unlessTagged(record: SourceRecord, { dubboTags }: RegistryConfig): SourceRecord {
  const metadata = isUnusable(record) ? {} : (record.metadata ?? {});
  const tag = metadata[dubboTagKey];
  if (!tag || originOf(metadata) !== undefined || dubboTags.includes(tag) || dubboTags.includes('*')) return record;
  return {
    id: record.id,
    reason: `it serves only calls with the Dubbo tag ${tag}; to ignore this tag, add it to \`dubboTags\``,
    isIntended: true,
  };
}

/** The endpoints of a Dubbo 3 application. Other instances have none. */
export function dubboEndpointsIn(metadata: Metadata, address: string): readonly Endpoint[] {
  const ports = applicationPorts.safeParse(jsonIn(metadata['dubbo.endpoints'] ?? 'null')).data ?? [];
  return ports.map((each) => ({ name: each.protocol, address, ...each }));
}

export function parseDubboNode(name: string): SourceRecord {
  const endpoint = endpointAt(urlIn(name));
  if (endpoint === undefined) return uncopyable(name, 'its name is not a URL with host and port');
  return dubboProviderOf(endpoint, dubboParametersIn(name));
}

export function dubboParametersIn(name: string): Metadata {
  return Object.fromEntries(new URLSearchParams(urlIn(name).replace(/^[^?]*/, '')));
}

export function dubboServerIn(name: string): string {
  const { group, version } = dubboParametersIn(name);
  return [urlIn(name).split('/')[2], group, version].join('/');
}

/** Dubbo calls gRPC servers with its Triple protocol. */
export function dubboEndpointOf(original: Original): Endpoint | undefined {
  const endpoint = endpointOf(original, protocols);
  if (endpoint === undefined || !protocols.includes(endpoint.protocol)) return undefined;
  return endpoint.protocol === 'grpc' ? { ...endpoint, protocol: 'tri' } : endpoint;
}

/** Consumers find only their own `version`, which is that of the interface, and not that of the program. */
export function dubboParametersOf(name: string, { metadata, weight = 100 }: Original): Metadata {
  const version = metadata?.['version'] ?? '';
  return { interface: name, side: 'provider', category: 'providers', weight: String(weight), version };
}

/** The node of a copy, or the reason why there is none. */
export function dubboNodeOf(
  remote: Remote,
  service: string,
  original: Original,
): { readonly name: string; readonly data: string } | Omit<Unusable, 'id'> {
  const endpoint = dubboEndpointOf(original);
  if (endpoint === undefined) return { reason: noDubboEndpoint, isIntended: true };
  if (!Object.hasOwn(remote.config.rename, service) || !/^[\w.$-]+$/.test(service)) {
    return {
      reason: 'Dubbo needs the exact name of its interface; add it to `rename`, as in `com.acme.Greeter: greeter`',
    };
  }
  // No `timestamp`: dubbo-go can miss the removal of a replaced node, and would keep it as a second provider for ever.
  const own = { ...dubboParametersOf(service, original), dynamic: 'false', 'rollcall-id': '' };
  const parameters = metadataOf(remote, original, own).map((each) => each.join('='));
  // Without it, the copy would get the calls of another group, version or tag.
  const lost = parameters.find((each) => /^(?:group|version|dubbo\.tag)=/.test(each) && !plainParameter.test(each));
  if (lost !== undefined) return { reason: `Dubbo's URL cannot hold its metadata ${lost}`, isIntended: true };
  const query = parameters.filter((each) => plainParameter.test(each)).join('&');
  const url = `${endpoint.protocol}://${serverOf(endpoint)}/${service}?${query}`;
  return { name: encodeURIComponent(`${url}&rollcall-id=${markedId(remote, original, url)}`), data: '' };
}

function urlIn(name: string): string {
  return new URLSearchParams(`url=${name}`).get('url') ?? '';
}
