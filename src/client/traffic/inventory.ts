import { rollcall } from '../../gen/rollcall.js';
import { checkArguments } from '../arguments.ts';
import { fieldsOf, type SendOrder } from '../calls/answers.ts';
import { fromHeader, fromView, toConsistency } from '../convert.ts';
import { fromDrain } from './convert-traffic.ts';
import type { DrainsListed, HostsListed, InstancesFound, InventoryOptions, SearchOptions } from './inventory-types.ts';

const { v1 } = rollcall;

export async function listHosts(send: SendOrder, options: InventoryOptions): Promise<HostsListed> {
  checkArguments.inventory('', options);
  const request = { consistency: toConsistency(options.consistency) };
  const { header, hosts, total } = await send('listHosts', request, { write: false, signal: options.signal });
  const listed = hosts.map((each) => {
    const { drain, ...counts } = fieldsOf(v1.HostSummary, each);
    return drain ? { ...counts, drain: fromDrain(drain) } : counts;
  });
  return { header: fromHeader(header), hosts: listed, total };
}

export async function searchInstances(send: SendOrder, options: SearchOptions): Promise<InstancesFound> {
  checkArguments.search('', options);
  const { consistency, host = '', signal, text = '' } = options;
  const request = { host, text, consistency: toConsistency(consistency) };
  const response = await send('searchInstances', request, { write: false, signal });
  const { canDrainHost, header, hostDrain, instances, services, truncated } = response;
  return {
    header: fromHeader(header),
    services: services.map((each) => fieldsOf(v1.ServiceMatch, each)),
    instances: instances.map(fromView),
    truncated,
    canDrainHost,
    ...(hostDrain && { hostDrain: fromDrain(hostDrain) }),
  };
}

export async function listDrains(send: SendOrder, options: InventoryOptions): Promise<DrainsListed> {
  checkArguments.inventory('', options);
  const request = { consistency: toConsistency(options.consistency) };
  const response = await send('listDrains', request, { write: false, signal: options.signal });
  const drains = response.drains.map((each) => {
    const { drain, namespace, service } = fieldsOf(v1.ServiceDrain, each);
    return { namespace, service, ...fromDrain(drain ?? {}) };
  });
  return { header: fromHeader(response.header), drains };
}
