// How programs register in ZooKeeper: a node for each service below a base, and below it a node for each instance.
import * as z from 'zod';
import { formatHostPort } from '../../daemon/config/config-fields.ts';
import type { SourceRecord } from '../connector.ts';
import { described, endpointAt, maybeList, pairs, webEndpoints } from './fields.ts';
import { jsonIn } from './remote-http.ts';

export interface Layout {
  /** The base if the configuration has no scope. */
  readonly base: string;
  /** Nodes below the base that are not services. */
  readonly others: readonly string[];
  /** The path of the instances' parent node, relative to the service node. */
  readonly below: string;
  /** False if the node name holds all the data. */
  readonly readsData: boolean;
  foundOf(node: string, data: string): SourceRecord;
}

const maybePort = z
  .number()
  .nullish()
  .transform((port) => port ?? undefined);

const curator = z.object({
  address: z.string(),
  port: maybePort,
  sslPort: maybePort,
  enabled: z.boolean().optional(),
  payload: z.object({ metadata: pairs }).catch({ metadata: {} }),
});

const dubboEndpoints = maybeList(z.object({ port: z.number(), protocol: z.string() }));

/** Curator's service discovery. Spring Cloud uses it, and Dubbo for its applications. */
export const curatorLayout: Layout = {
  base: '/services',
  others: [],
  below: '',
  readsData: true,
  foundOf: (id, data) => {
    const instance = curator.safeParse(jsonIn(data)).data;
    if (instance === undefined) return { id, reason: 'its data is no instance of Curator' };
    const { address, enabled = true, payload, port, sslPort } = instance;
    const { metadata } = payload;
    const ofDubbo = dubboEndpoints.safeParse(jsonIn(metadata['dubbo.endpoints'] ?? '')).data ?? [];
    const endpoints =
      ofDubbo.length === 0
        ? webEndpoints(address, port, sslPort)
        : ofDubbo.map((each) => ({ ...each, name: each.protocol, address }));
    const isOut = !enabled || (metadata['instance_status'] ?? 'UP') !== 'UP';
    return { ...described(metadata), id, endpoints, status: isOut ? 'draining' : 'up' };
  },
};

/** Dubbo's providers, by interface. */
export const dubboLayout: Layout = {
  base: '/dubbo',
  others: ['config', 'mapping', 'metadata'],
  below: '/providers',
  readsData: false,
  foundOf: (node) => {
    const url = new URLSearchParams(`url=${node}`).get('url') ?? '';
    const endpoint = endpointAt(url);
    if (endpoint === undefined) return { id: node, reason: 'its name is not a URL with host and port' };
    const metadata = Object.fromEntries(new URLSearchParams(url.includes('?') ? url.slice(url.indexOf('?')) : ''));
    const { disabled, enabled, group, version } = metadata;
    // One port may serve an interface in several groups and versions.
    const id = [formatHostPort({ host: endpoint.address, port: endpoint.port }), group, version]
      .filter(Boolean)
      .join(':');
    const isOut = disabled === 'true' || enabled === 'false';
    return { ...described(metadata), id, endpoints: [endpoint], status: isOut ? 'draining' : 'up' };
  },
};
