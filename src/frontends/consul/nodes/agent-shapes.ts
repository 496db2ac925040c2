import { type Service, type ServiceEntry, worstOf } from '../shapes.ts';

// The formats of the reads below `agent/`, which members and agents both serve.

export type AgentService = Omit<Service, 'CreateIndex' | 'ModifyIndex' | 'TaggedAddresses'> & {
  readonly Datacenter: string;
};

export const defaultNodeMeta = { 'consul-network-segment': '' } as const;

/** Load balancers use these HTTP statuses. */
export const healthStatusCodes = { passing: 200, warning: 429, critical: 503 } as const;

/** The agent's representation of a service, which has no indexes. */
export function serviceOf({ Node: node, Service: service }: ServiceEntry): AgentService {
  const { CreateIndex: _, ModifyIndex: __, TaggedAddresses: tagged, ...shown } = service;
  const isTagged = Object.keys(tagged).length > 0;
  return { ...shown, ...(isTagged ? { TaggedAddresses: tagged } : {}), Datacenter: node.Datacenter };
}

export function healthOf(entry: ServiceEntry): object {
  return { AggregatedStatus: worstOf(entry.Checks), ...entry, Service: serviceOf(entry) };
}

export function maintenanceReason(given: string, subject: 'node' | 'service'): string {
  return (
    given || `Maintenance mode is enabled for this ${subject}, but no reason was provided. This is a default message.`
  );
}
