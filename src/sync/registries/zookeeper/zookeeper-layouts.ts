// How programs register in ZooKeeper: a node for each service below a base, and below it a node for each instance.
import * as z from 'zod';
import type { RegistryConfig } from '../../config.ts';
import { type Original, type SourceRecord, uncopyable, type Unusable } from '../../connector.ts';
import {
  dubboDelayMs,
  dubboEndpointsIn,
  dubboNodeOf,
  dubboParametersIn,
  dubboServerIn,
  parseDubboNode,
} from './dubbo-records.ts';
import {
  copyRecordOf,
  endpointOf,
  hostOf,
  markedId,
  metadataOf,
  sorted,
  springCacheMs,
  springWeightOf,
  watchDelayMs,
} from '../exported-copies.ts';
import { described, maybeText, pairs, webEndpoints } from '../fields.ts';
import { formatKratos, kratosScope, parseKratos } from '../kratos-records.ts';
import { jsonIn, type Remote } from '../remote-http.ts';

export interface InstanceNode {
  readonly name: string;
  readonly data: string;
}

export interface Layout {
  readonly base: string;
  /** Nodes below the base that are not services. */
  readonly others: readonly string[];
  /** The path of the instances' parent node, relative to the service node. */
  readonly below: string;
  /** False if the node name holds all the data. */
  readonly readsData: boolean;
  readonly drainDelayMs: number;
  parse(name: string, data: string): SourceRecord;
  /** The node of a copy, or the reason why there is none. */
  nodeOf(remote: Remote, service: string, original: Original): InstanceNode | Omit<Unusable, 'id'>;
  /** Extracts a copy's id from the name of its node. */
  copyIdIn(name: string): string;
  /** For `Copy.server`. */
  serverIn?(name: string): string;
}

const springPayload = 'org.springframework.cloud.zookeeper.discovery.ZookeeperInstance';

const maybePort = z
  .number()
  .nullish()
  .transform((port) => port ?? undefined);

const curator = z.object({
  address: z.string(),
  port: maybePort,
  sslPort: maybePort,
  enabled: z.boolean().optional(),
  payload: z.object({ '@class': maybeText, metadata: pairs }).catch({ '@class': '', metadata: {} }),
});

export function layoutOf({ format, kind, scope }: RegistryConfig): Layout {
  if (kind === 'dubbo') {
    return {
      base: scope || '/dubbo',
      others: ['config', 'mapping', 'metadata'],
      below: '/providers',
      readsData: false,
      drainDelayMs: watchDelayMs + dubboDelayMs,
      parse: parseDubboNode,
      nodeOf: dubboNodeOf,
      copyIdIn: (name) => dubboParametersIn(name)['rollcall-id'] ?? '',
      serverIn: dubboServerIn,
    };
  }
  return {
    base: scope || (format === 'kratos' ? kratosScope : '/services'),
    others: [],
    below: '',
    readsData: true,
    drainDelayMs: watchDelayMs + (format === 'spring' ? springCacheMs : 0),
    parse: (name, data) => copyRecordOf(name) ?? parseJsonNode(name, jsonIn(data)),
    nodeOf: jsonNodeOf,
    copyIdIn: (name) => name,
  };
}

/** Spring Cloud uses Curator's format, and so does Dubbo for its applications. */
function parseJsonNode(id: string, value: unknown): SourceRecord {
  const instance = curator.safeParse(value).data;
  if (instance === undefined)
    return parseKratos(id, value) ?? uncopyable(id, 'its data is not in the format of Curator or kratos');
  const { address, enabled = true, payload, port, sslPort } = instance;
  const { metadata } = payload;
  const ofDubbo = dubboEndpointsIn(metadata, address);
  const endpoints = ofDubbo.length === 0 ? webEndpoints(address, port, sslPort) : ofDubbo;
  const isOut = !enabled || (metadata['instance_status'] ?? 'UP') !== 'UP';
  const defaultWeight = payload['@class'] === springPayload ? 1 : 100;
  return { ...described(metadata, defaultWeight), id, endpoints, status: isOut ? 'draining' : 'up' };
}

function jsonNodeOf(remote: Remote, name: string, original: Original): InstanceNode | Omit<Unusable, 'id'> {
  const { format } = remote.config;
  const id = markedId(remote, original);
  const endpoint = endpointOf(original);
  if (endpoint === undefined) return { reason: 'it has no port', isIntended: true };
  if (format === 'kratos') return { name: id, data: formatKratos(remote, name, id, original) };
  const metadata = sorted(metadataOf(remote, original, { weight: springWeightOf(original), instance_status: 'UP' }));
  const parts = ['scheme', '://', 'address', ':', 'port'].map((value, i) => ({ value, variable: i % 2 === 0 }));
  const instance = {
    name,
    id,
    address: hostOf(endpoint),
    port: endpoint.port,
    sslPort: endpoint.protocol === 'https' ? endpoint.port : null,
    // A class that the caller lacks would fail its lookup of the whole service.
    payload: format === 'spring' ? { '@class': springPayload, id, name, metadata } : null,
    registrationTimeUTC: 0,
    serviceType: 'PERMANENT',
    uriSpec: { parts },
  };
  return { name: id, data: JSON.stringify(instance) };
}
