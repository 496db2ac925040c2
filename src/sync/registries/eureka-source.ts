import { originOf } from '../../domain/instances/copy-marks.ts';
import { byService, isUnusable, type Original, type Source, type Unusable } from '../connector.ts';
import { type EurekaInstance, listEureka } from './eureka-api.ts';
import { HostAddresses, type Lookup } from './eureka-hosts.ts';
import { described, distinctNames, exceptionsOf, webEndpoints, withoutBrackets } from './fields.ts';
import { polled } from './polled.ts';
import type { Remote } from './remote-http.ts';

const statuses: ReadonlyMap<string, Original['status']> = new Map([
  ['UP', 'up'],
  ['STARTING', 'starting'],
  ['OUT_OF_SERVICE', 'draining'],
]);

/** Reads from Eureka, at the URL that its clients use, which usually ends in `/eureka`. */
export function eurekaSource(remote: Remote, lookup?: Lookup): Source {
  const { clock, config, names } = remote;
  const hosts = new HostAddresses(clock, lookup);
  const isExcepted = exceptionsOf(config);
  const addressOf = ({ hostName, ipAddr, securePort }: EurekaInstance): string => {
    if (config.address !== 'auto') return config.address === 'ip' ? ipAddr : hostName;
    // Spring calls the host name, and certificates name it. But a container's name means nothing elsewhere, and A
    // records need an address.
    return securePort !== undefined || hosts.differs(withoutBrackets(hostName), ipAddr) ? hostName : ipAddr;
  };
  return polled(remote, async (signal) => {
    const all = (await listEureka(remote, '/apps', signal)).filter(([app]) => !isExcepted(app));
    const virtual = new Set(all.flatMap(([, instance]) => virtualNamesOf(instance)));
    const selected = all.flatMap(([app, instance]) => {
      // Spring finds by virtual name, and other clients by application. In a conflict, the virtual name wins.
      const own = virtualNamesOf(instance);
      const services = own.length > 0 && virtual.has(app.toUpperCase()) ? own : [app.toUpperCase(), ...own];
      return distinctNames(names, services).map((name) => [name, instance] as const);
    });
    if (config.address === 'auto') {
      await hosts.update(
        new Set(selected.flatMap(([, each]) => (isUnusable(each) ? [] : withoutBrackets(each.hostName)))),
        signal,
      );
    }
    return byService(
      selected.map(([name, each]) => [name, isUnusable(each) ? each : originalOf(each, addressOf(each))]),
    );
  });
}

function virtualNamesOf(instance: EurekaInstance | Unusable): readonly string[] {
  // An exported copy must not take the application's name from its originals.
  if (isUnusable(instance) || originOf(instance.metadata) !== undefined) return [];
  return [...new Set(instance.vipAddress.toUpperCase().match(/[^\s,]+/g))];
}

function originalOf(
  { hostName, instanceId, metadata, port, securePort, status }: EurekaInstance,
  address: string,
): Original {
  const endpoints = webEndpoints(address, port, securePort);
  return { ...described(metadata, 1), id: instanceId || hostName, endpoints, status: statuses.get(status) ?? 'down' };
}
