import { createHash } from 'node:crypto';
import { isIPv4, isIPv6 } from 'node:net';
import { nodeService } from '../../domain/instances/placed-id.ts';
import { consulWeightUnit } from '../../domain/instances/registration-source.ts';
import { type VisibleCheck, visibleChecks } from './visible-checks.ts';
import {
  type Instance,
  type Status,
  type ConsulFields,
  type StoredNode,
  consulFieldsOf,
} from './registrations/consul-fields.ts';

/** Consul's clients compare it to know what a server can do. */
export const consulVersion = '1.14.11';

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
  readonly Definition: Readonly<Record<string, string | true>>;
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
 * @param readsAsPassing Only for a degraded response to `?passing`, since some clients filter by status again.
 * @param record The record of the instance's node.
 */
export function entryOf(
  instance: Instance,
  readsAsPassing: boolean,
  site: Site,
  written: ConsulFields | undefined = consulFieldsOf(instance),
  record?: ConsulFields,
): ServiceEntry {
  const { meta, spec } = instance;
  const [main, ...others] = spec?.endpoints ?? [];
  const address = main?.address ?? '';
  const CreateIndex = site.at(Number(meta?.createRevision ?? 0));
  const ModifyIndex = site.at(Number(meta?.modifyRevision ?? 0));
  const { node: place = { name: address, address } } = record ?? written ?? {};
  const node = withRecord(nodeOf(place.name, place.address, CreateIndex, site.datacenter), place);
  const service: Service = {
    ...(written?.kind === undefined ? {} : { Kind: written.kind }),
    ID: written?.id ?? spec?.id ?? '',
    Service: written?.name ?? spec?.service ?? '',
    Tags: written?.tags ?? spec?.tags ?? [],
    Address: written?.isAtNode === true ? '' : (written?.address ?? address),
    TaggedAddresses:
      written === undefined
        ? Object.fromEntries(
            others.map((other) => [other.name ?? '', { Address: other.address ?? '', Port: other.port ?? 0 }]),
          )
        : {
            ...(written.agent !== true || written.isAtNode === true
              ? {}
              : ownAddress(written.address ?? address, main?.port ?? 0)),
            ...written.tagged,
          },
    Meta: { ...metaOf(instance), ...written?.meta },
    Port: main?.port ?? 0,
    Weights: {
      Passing: Math.max(1, Math.round((spec?.weight ?? consulWeightUnit) / consulWeightUnit)),
      Warning: written?.warningWeight ?? 1,
    },
    EnableTagOverride: written?.override ?? false,
    ...(written?.socketPath === undefined ? {} : { SocketPath: written.socketPath }),
    ...written?.others,
    CreateIndex,
    ModifyIndex,
  };
  const checkOf = ({ id, isOfNode, name, output = '', status, ...others }: VisibleCheck): Check => ({
    Node: node.Node,
    CheckID: id,
    Name: name,
    Status: readsAsPassing && status === 'critical' ? 'passing' : status,
    Notes: others.notes ?? '',
    Output: output,
    ServiceID: isOfNode ? '' : service.ID,
    ServiceName: isOfNode ? '' : service.Service,
    ServiceTags: isOfNode ? [] : service.Tags,
    Type: others.type || (['HTTP', 'TCP', 'GRPC'].find((kind) => others.definition?.[kind])?.toLowerCase() ?? ''),
    Interval: others.interval ?? '',
    Timeout: others.timeout ?? '',
    ExposedPort: 0,
    Definition: others.definition ?? {},
    CreateIndex,
    ModifyIndex,
  });
  return { Node: node, Service: service, Checks: visibleChecks(instance, written, record).map(checkOf) };
}

/** The tagged addresses that Consul derives from a service's address. */
function ownAddress(address: string, port: number): Service['TaggedAddresses'] {
  const version = isIPv4(address) ? 4 : isIPv6(address) ? 6 : undefined;
  if (version === undefined) return {};
  const at = { Address: address, Port: port };
  return { [`lan_ipv${version}`]: at, [`wan_ipv${version}`]: at };
}

/** Consul has no fields for version, zone and region, so its clients look for them in `Meta`. */
function metaOf({ spec }: Instance): Service['Meta'] {
  const { locality, metadata, version } = spec ?? {};
  const { region, zone } = locality ?? {};
  return { ...(version && { version }), ...(zone && { zone }), ...(region && { region }), ...metadata };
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
