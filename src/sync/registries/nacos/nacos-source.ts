import type { Endpoint } from '../../../client/types.ts';
import { byService, isUnusable, type Original, type Source, type SourceRecord } from '../../connector.ts';
import { mapConcurrently } from '../../map-concurrently.ts';
import { dubboEndpointsIn, dubboProviderOf, unlessTagged } from '../zookeeper/dubbo-records.ts';
import { serverOf } from '../exported-copies.ts';
import { described, distinctNames, exceptionsOf, withoutBrackets } from '../fields.ts';
import { defaultCluster, dubboServiceIn, NacosApi, type NacosHost, type NacosServices } from './nacos-api.ts';
import { polled } from '../polled.ts';
import type { Remote } from '../remote-http.ts';

/** Polls Nacos. */
export function nacosSource(remote: Remote): Source {
  const { config, names } = remote;
  const api = new NacosApi(remote);
  const isExcepted = exceptionsOf(config);
  // A provider of Dubbo is also listed under its interface, as it is for ZooKeeper.
  const namesOf = (service: string): readonly string[] =>
    isExcepted(service) ? [] : distinctNames(names, [service, dubboServiceIn(service)?.path ?? service]);
  const isSelected = (service: string): boolean => namesOf(service).length > 0;
  const zones = new Map(Object.entries(config.clusters));
  let services: NacosServices = new Map();
  const { groupName, namespaceId } = api.scope;
  return polled(
    remote,
    async (signal) => {
      services = await withDisabled(api, await api.list(isSelected, signal), services, signal);
      const records = [...services].flatMap(([service, hosts]) =>
        namesOf(service).flatMap((name) => {
          const all: readonly SourceRecord[] = isUnusable(hosts)
            ? [hosts]
            : hosts.map((host) => unlessTagged(originalOf(service, name, host, zones.get(host.clusterName)), config));
          return all.map((record) => [name, record] as const);
        }),
      );
      return byService(records.sort(([, a], [, b]) => (a.id < b.id ? -1 : 1)));
    },
    `Nacos has no selected instance in ${namespaceId || 'public'}/${groupName}; ` +
      'check `import` and `scope`, which takes the ID of a namespace, not its name',
  );
}

/** Adds the instances that have left the list because they were disabled: their calls must end at once. */
async function withDisabled(
  api: NacosApi,
  now: NacosServices,
  before: NacosServices,
  signal: AbortSignal,
): Promise<NacosServices> {
  const services = await mapConcurrently([...now], async ([name, hosts]) => {
    const former = before.get(name) ?? [];
    if (isUnusable(hosts) || isUnusable(former)) return [name, hosts] as const;
    const listed = new Set(hosts.map(idOf));
    const all = [...hosts];
    for (const host of former.filter((each) => !listed.has(idOf(each)))) {
      if (await api.hidden(name, host, signal)) all.push({ ...host, enabled: false });
    }
    return [name, all] as const;
  });
  return new Map(services.map(([name, hosts]) => [name, hosts]));
}

function idOf({ clusterName, ip, port }: NacosHost): string {
  const server = serverOf({ address: withoutBrackets(ip), port });
  return clusterName === defaultCluster ? server : `${server}#${clusterName}`;
}

/** @param name The service, or its Dubbo interface. @param zone That of its cluster. */
function originalOf(service: string, name: string, host: NacosHost, zone: string | undefined): Original {
  const { enabled, healthy, ip, metadata, port, weight } = host;
  // kratos names the protocol `kind`, appends it to the service, and has a default weight of 100.
  const kind = /^(?:grpc|http)s?$/.exec(metadata['kind'] ?? '')?.[0];
  const protocol = metadata['protocol'] ?? (metadata['secure'] === 'true' ? 'https' : (kind ?? 'http'));
  const endpoint = { name: 'main', protocol, address: withoutBrackets(ip), port };
  const original: Original = {
    ...described(metadata),
    ...(zone && { zone }),
    id: idOf(host),
    endpoints: withDubboEndpoints(endpoint, host),
    weight: Math.ceil(weight * (service.endsWith(`.${kind}`) ? 1 : 100)),
    // Its clients call no instance of weight 0.
    status: !enabled || weight <= 0 ? 'draining' : healthy ? 'up' : 'down',
  };
  if (dubboServiceIn(service) === undefined) return original;
  const provider = dubboProviderOf(endpoint, metadata);
  const status = original.status === 'up' ? provider.status : original.status;
  return {
    ...original,
    id: name === service ? original.id : provider.id,
    status,
    weight: provider.weight ?? original.weight,
  };
}

/** A Dubbo application registers one of its ports, and names the protocols of all in its metadata. */
function withDubboEndpoints(main: Endpoint, { metadata }: NacosHost): readonly Endpoint[] {
  const all = dubboEndpointsIn(metadata, main.address);
  const registered = all.find(({ port }) => port === main.port) ?? main;
  return [{ ...main, protocol: registered.protocol }, ...all.filter((each) => each !== registered)];
}
