import type { Access } from '../../registry/auth/access.ts';
import type { Replica } from '../../core/replica/types.ts';
import { type ConsulResponse, type PathHandler, type ConsulRequest, requireMethod } from './request.ts';
import type { RegisteredInstances } from './registrations/registered.ts';
import { consulVersion, entryOf, type Node, nodeOf, type ServiceEntry, uuidOf, withRecord } from './shapes.ts';

export interface MembersOptions {
  readonly access: Access;
  /** The name of the cluster. */
  readonly datacenter: string;
  readonly replica: Replica;
  readonly registered: Pick<RegisteredInstances, 'recordOf'>;
  /** Rollcall's version. */
  readonly version: string;
}

/** Presents the members as Consul servers, and serves `status/`. */
export class Members implements PathHandler {
  readonly #options: MembersOptions;

  constructor(options: MembersOptions) {
    this.#options = options;
  }

  async respond(request: ConsulRequest, path: string): Promise<ConsulResponse | undefined> {
    requireMethod('GET', request);
    if (path === 'leader') return { body: this.leaderAddress() };
    if (path === 'peers') return { body: this.nodes(request).map(({ Address }) => `${Address}:8300`) };
    return undefined;
  }

  nodes({ caller, namespace }: ConsulRequest): readonly Node[] {
    const { access, registered } = this.#options;
    access.check('ListMembers', caller);
    return this.#nodes().map((node) => withRecord(node, registered.recordOf(namespace, node.Node) ?? {}));
  }

  /** The node of this member. Undefined: it is not in the cluster yet. */
  own(): Node | undefined {
    return this.withId(this.#options.replica.memberId);
  }

  /** The members as instances of the service `consul`. */
  entries(request: ConsulRequest): readonly ServiceEntry[] {
    return this.nodes(request).map((node) => {
      const instance = { spec: { service: 'consul', id: 'consul', endpoints: [{ port: 8_300 }] } };
      const at = { name: node.Node, address: node.Address };
      const written = { id: 'consul', node: at, agent: true, isAtNode: true, checks: [] } as const;
      return {
        ...entryOf(instance, true, { datacenter: node.Datacenter, at: () => node.ModifyIndex }, written),
        Node: node,
      };
    });
  }

  /** The response to `agent/members`. */
  agents(request: ConsulRequest): readonly object[] {
    const isWide = request.parameters.has('wan');
    return this.nodes(request).map((node) =>
      agentOf({ ...node, Node: isWide ? `${node.Node}.${node.Datacenter}` : node.Node }),
    );
  }

  leaderAddress(): string {
    const member = this.withId(this.#options.replica.status().leader);
    return member === undefined ? '' : `${member.Address}:8300`;
  }

  /** The response to `agent/self`. */
  self(request: ConsulRequest): object {
    const { datacenter, replica, version } = this.#options;
    const { memberId } = replica;
    const own = this.nodes(request).find(({ Node: name }) => name === memberId);
    return {
      Config: {
        Datacenter: datacenter,
        PrimaryDatacenter: datacenter,
        NodeName: memberId,
        NodeID: uuidOf(`node ${memberId}`),
        Server: true,
        Version: consulVersion,
        Revision: `rollcall-${version}`,
      },
      // Nomad reads these, and the tag `segment`.
      DebugConfig: { ConnectEnabled: false, GRPCPort: -1 },
      Coord: {},
      Member: own === undefined ? {} : agentOf(own),
      Stats: { consul: { leader_addr: this.leaderAddress() } },
      Meta: {},
      xDS: {},
    };
  }

  withId(id: string): Node | undefined {
    return this.#nodes().find(({ Node: name }) => name === id);
  }

  #nodes(): readonly Node[] {
    const { datacenter, replica } = this.#options;
    const { members } = replica.admin.membership();
    const meta = { 'consul-network-segment': '', 'consul-version': consulVersion };
    return members.map(({ memberId, peerAddress }) => ({
      ...nodeOf(memberId, hostOf(peerAddress), 1, datacenter),
      Meta: meta,
    }));
  }
}

function agentOf({ Address: address, Datacenter: datacenter, Node: name }: Node): object {
  return { Name: name, Addr: address, Port: 8_301, Tags: { role: 'consul', dc: datacenter, segment: '' }, Status: 1 };
}

function hostOf(address: string): string {
  return address.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');
}
