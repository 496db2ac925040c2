import type { Members } from '../members.ts';
import type { StoredNode } from '../registrations/consul-fields.ts';
import type { RegisteredInstances } from '../registrations/registered.ts';
import type { ConsulRequest } from '../request.ts';
import { uuidOf } from '../shapes.ts';
import { type AgentCaller, hasLiveAgent } from './caller-nodes.ts';

const serfStatuses = { alive: 1, failed: 4 } as const;

/** The response to `agent/self`, which describes the caller's node. */
export function selfOf(
  request: ConsulRequest,
  by: AgentCaller,
  members: Members,
  registered: RegisteredInstances,
): object {
  const self = members.self(request) as { readonly Config: object };
  const { name } = by.node;
  if (by.agentKey === undefined && name === members.own()?.Node) return self;
  return {
    ...self,
    Config: { ...self.Config, NodeName: name, NodeID: uuidOf(`node ${name}`), Server: false },
    Member: serfMemberOf(by.node, request.datacenter, true),
    Meta: registered.recordOf(by.namespace, name)?.meta ?? {},
  };
}

/** The response to `agent/members`: the members, and the nodes that have an agent. */
export function serfMembersOf(
  request: ConsulRequest,
  members: Members,
  registered: RegisteredInstances,
): readonly object[] {
  const { datacenter, namespace, parameters } = request;
  if (parameters.has('wan')) return members.agents(request);
  const servers = new Set(members.nodes(request).map(({ Node }) => Node));
  const agents = registered.nodes(namespace).flatMap(({ node }) => {
    const record = registered.recordEntry(namespace, node)?.recordFields;
    return record?.owner === undefined || servers.has(node)
      ? []
      : serfMemberOf(record.node, datacenter, hasLiveAgent(record));
  });
  return [...members.agents(request), ...agents];
}

function serfMemberOf({ address, name }: StoredNode, dc: string, isAlive: boolean): object {
  const Status = serfStatuses[isAlive ? 'alive' : 'failed'];
  return { Name: name, Addr: address, Port: 8_301, Tags: { role: 'node', dc, segment: '' }, Status };
}
