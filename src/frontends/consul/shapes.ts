import { createHash } from 'node:crypto';
import { isIPv4, isIPv6 } from 'node:net';
import { nodeService } from '../../base/instances/placed-id.ts';
import { checkFailures, failureText } from '../../base/instances/check-failures.ts';
import {
  type Instance,
  type Status,
  type ConsulFields,
  type StoredCheck,
  type StoredNode,
  consulFieldsOf,
} from './registrations/consul-fields.ts';

/** Consul's clients compare it to know what a server can do. */
export const consulVersion = '1.14.11';

const statusStarting = 1;
const statusUp = 2;
const weightOfOne = 100;
/** The values of rollcall.v1.CheckFailure for TTL checks: silent and reported. */
const ownFailures: ReadonlySet<number> = new Set([8, 9]);

export interface Node {
  readonly ID: string;
  readonly Node: string;
  readonly Address: string;
  readonly Datacenter: string;
  readonly TaggedAddresses: Readonly<Record<string, string>>;
  readonly Meta: Readonly<Record<string, string>>;
  readonly CreateIndex: number;
  readonly ModifyIndex: number;
}

export interface Check {
  readonly Node: string;
  readonly CheckID: string;
  readonly Name: string;
  readonly Status: Status;
  readonly Notes: string;
  readonly Output: string;
  readonly ServiceID: string;
  readonly ServiceName: string;
  readonly ServiceTags: readonly string[];
  readonly Type: string;
  readonly Interval: string;
  readonly Timeout: string;
  readonly ExposedPort: number;
  readonly Definition: Readonly<Record<string, never>>;
  readonly CreateIndex: number;
  readonly ModifyIndex: number;
}

export interface Service {
  readonly ID: string;
  readonly Service: string;
  readonly Tags: readonly string[];
  readonly Address: string;
  readonly TaggedAddresses: Readonly<Record<string, { readonly Address: string; readonly Port: number }>>;
  readonly Meta: Readonly<Record<string, string>>;
  readonly Port: number;
  readonly Weights: { readonly Passing: number; readonly Warning: number };
  readonly EnableTagOverride: boolean;
  readonly Kind?: string;
  readonly SocketPath?: string;
  /** This field and the next two are stored and returned unchanged. */
  readonly Proxy?: unknown;
  readonly Connect?: unknown;
  readonly Locality?: unknown;
  readonly CreateIndex: number;
  readonly ModifyIndex: number;
}

/** An element of the response to `health/service`. */
export interface ServiceEntry {
  readonly Node: Node;
  readonly Service: Service;
  readonly Checks: readonly Check[];
}

/** The cluster that a response describes. */
export interface Site {
  readonly datacenter: string;
  /** The index of a revision. */
  at(revision: number): number;
}

/** Every Consul service has a node. For a native instance, its address is the node. */
export function nodeOf(name: string, address: string, index: number, datacenter: string): Node {
  return {
    ID: uuidOf(`node ${name}`),
    Node: name,
    Address: address,
    Datacenter: datacenter,
    TaggedAddresses: {
      lan: address,
      wan: address,
      ...(isIPv4(address) ? { lan_ipv4: address, wan_ipv4: address } : {}),
      ...(isIPv6(address) ? { lan_ipv6: address, wan_ipv6: address } : {}),
    },
    Meta: {},
    CreateIndex: index,
    ModifyIndex: index,
  };
}

/** Adds the fields of the node's record. */
export function withRecord(node: Node, { id, meta, tagged }: Partial<StoredNode>): Node {
  return {
    ...node,
    ...(id === undefined ? {} : { ID: id }),
    ...(meta === undefined ? {} : { Meta: { ...node.Meta, ...meta } }),
    ...(tagged === undefined ? {} : { TaggedAddresses: tagged }),
  };
}

/** The same text always gives the same id, on all members. */
export function uuidOf(text: string): string {
  const hex = createHash('sha256').update(text).digest('hex');
  return [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20, 32)].join('-');
}

/**
 * @param isOffered Whether the instance is callable. Consul's clients filter by check status again, so its checks must
 * read as passing even under fail-open.
 */
export function entryOf(
  instance: Instance,
  isOffered: boolean,
  site: Site,
  written: ConsulFields | undefined = consulFieldsOf(instance),
): ServiceEntry {
  const { meta, spec } = instance;
  const [main, ...others] = spec?.endpoints ?? [];
  const address = main?.address ?? '';
  const CreateIndex = site.at(Number(meta?.createRevision ?? 0));
  const ModifyIndex = site.at(Number(meta?.modifyRevision ?? 0));
  const { node: place = { name: address, address } } = written ?? {};
  const node = withRecord(nodeOf(place.name, place.address, CreateIndex, site.datacenter), place);
  const service: Service = {
    ...(written?.kind === undefined ? {} : { Kind: written.kind }),
    ID: written?.id ?? spec?.id ?? '',
    Service: written?.name ?? spec?.service ?? '',
    Tags: written?.tags ?? spec?.tags ?? [],
    Address: written?.isAtNode === true ? '' : address,
    TaggedAddresses:
      written === undefined
        ? Object.fromEntries(
            others.map((other) => [other.name ?? '', { Address: other.address ?? '', Port: other.port ?? 0 }]),
          )
        : {
            ...(written.agent !== true || written.isAtNode === true ? {} : ownAddress(address, main?.port ?? 0)),
            ...written.tagged,
          },
    Meta: { ...spec?.metadata },
    Port: main?.port ?? 0,
    Weights: {
      Passing: Math.max(1, Math.round((spec?.weight ?? weightOfOne) / weightOfOne)),
      Warning: written?.warningWeight ?? 1,
    },
    EnableTagOverride: written?.override ?? false,
    ...(written?.socketPath === undefined ? {} : { SocketPath: written.socketPath }),
    ...written?.others,
    CreateIndex,
    ModifyIndex,
  };
  const checkOf = ({
    id,
    isOfNode = written?.isNode === true,
    name,
    output = '',
    status,
    ...others
  }: SeenCheck): Check => ({
    Node: node.Node,
    CheckID: id,
    Name: name,
    // Clients of Consul filter by the checks once more.
    Status: isOffered && status === 'critical' ? 'passing' : status,
    Notes: others.notes ?? '',
    Output: output,
    ServiceID: isOfNode ? '' : service.ID,
    ServiceName: isOfNode ? '' : service.Service,
    ServiceTags: isOfNode ? [] : service.Tags,
    Type: others.type ?? '',
    Interval: others.interval ?? '',
    Timeout: others.timeout ?? '',
    ExposedPort: 0,
    Definition: {},
    CreateIndex,
    ModifyIndex,
  });
  return { Node: node, Service: service, Checks: seenChecks(instance, service, written).map(checkOf) };
}

/** The tagged addresses that Consul derives from a service's address. */
function ownAddress(address: string, port: number): Service['TaggedAddresses'] {
  const version = isIPv4(address) ? 4 : isIPv6(address) ? 6 : undefined;
  if (version === undefined) return {};
  const at = { Address: address, Port: port };
  return { [`lan_ipv${version}`]: at, [`wan_ipv${version}`]: at };
}

/** A check with its present status. */
interface SeenCheck extends Omit<StoredCheck, 'status'> {
  readonly status: Status;
  readonly isOfNode?: boolean;
}

function seenChecks({ condition, spec }: Instance, service: Service, written: ConsulFields | undefined): SeenCheck[] {
  const failure = condition?.failure ?? 0;
  const problem = failure === 0 ? '' : failureText(checkFailures[failure - 1]);
  const isAwaited = problem === '' && spec?.status === statusStarting;
  const verdict = isAwaited
    ? ({ status: 'critical', output: 'the check has not passed yet' } as const)
    : ({ status: problem === '' ? 'passing' : 'critical', output: problem } as const);
  const drain = condition?.drain;
  const maintenance = written?.maintenance ?? (drain && (drain.reason || 'an operator has taken it out'));
  const nodeMaintenance = written?.nodeMaintenance;
  const maintained = (id: string, name: string, notes: string, isOfNode: boolean): SeenCheck => {
    return { id, name, type: 'maintenance', status: 'critical', notes, isOfNode };
  };
  const drained = [
    ...(nodeMaintenance === undefined
      ? []
      : [maintained('_node_maintenance', 'Node Maintenance Mode', nodeMaintenance, true)]),
    ...(typeof maintenance === 'string'
      ? [maintained(`_service_maintenance:${service.ID}`, 'Service Maintenance Mode', maintenance, false)]
      : []),
  ];
  if (written === undefined) {
    const isUp = (spec?.status ?? 0) === 0 || spec?.status === statusUp;
    const own = isUp
      ? verdict
      : ({ status: 'critical', output: 'the instance says that it cannot be called' } as const);
    return [{ id: `service:${service.ID}`, name: `Service '${service.Service}' check`, type: '', ...own }, ...drained];
  }
  const isOwn = ownFailures.has(failure);
  const hasProbed = written.checks.some(({ status }) => status === undefined);
  const checks = written.checks.map((check): SeenCheck => {
    if (check.status === undefined) return { ...check, ...(isOwn ? { status: 'passing' } : verdict) };
    // An expired TTL overrides the last reported status.
    return { ...check, status: check.status, ...(isOwn && check.type === 'ttl' ? verdict : {}) };
  });
  const agent: SeenCheck[] =
    written.agent === true
      ? [
          {
            id: 'serfHealth',
            name: 'Serf Health Status',
            type: '',
            isOfNode: true,
            ...(isOwn || hasProbed ? { status: 'passing', output: 'the machine is alive' } : verdict),
          },
        ]
      : [];
  return [...agent, ...checks, ...drained];
}

/** Has every field that a filter may name. */
export const sample = entryOf({ spec: { service: 'any', id: 'any' } }, false, { datacenter: '', at: () => 1 });

export function worstOf(checks: readonly Pick<Check, 'Status'>[]): Status {
  const has = (status: Status): boolean => checks.some((check) => check.Status === status);
  return has('critical') ? 'critical' : has('warning') ? 'warning' : 'passing';
}

/** False for the record of a node. */
export function isOfService({ Service: service }: ServiceEntry): boolean {
  return service.Service !== nodeService;
}

/** Converts an entry to the format of `catalog/service`. */
export function catalogOf({ Node: node, Service: service }: ServiceEntry): object {
  return {
    ID: node.ID,
    Node: node.Node,
    Address: node.Address,
    Datacenter: node.Datacenter,
    TaggedAddresses: node.TaggedAddresses,
    NodeMeta: node.Meta,
    ServiceKind: service.Kind ?? '',
    ServiceID: service.ID,
    ServiceName: service.Service,
    ServiceAddress: service.Address,
    ServiceTaggedAddresses: service.TaggedAddresses,
    ServiceTags: service.Tags,
    ServiceMeta: service.Meta,
    ServicePort: service.Port,
    ServiceWeights: service.Weights,
    ServiceEnableTagOverride: service.EnableTagOverride,
    ServiceProxy: service.Proxy ?? {},
    ServiceConnect: service.Connect ?? {},
    ...(service.SocketPath === undefined ? {} : { ServiceSocketPath: service.SocketPath }),
    ...(service.Locality === undefined ? {} : { ServiceLocality: service.Locality }),
    CreateIndex: service.CreateIndex,
    ModifyIndex: service.ModifyIndex,
  };
}
