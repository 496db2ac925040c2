import { expect } from 'vitest';
import { matchAll } from '../../../src/core/filter/compile-filter.ts';
import type { Check, ServiceEntry } from '../../../src/frontends/consul/shapes.ts';
import { must } from '../../../src/base/assert.ts';
import type { ConsulCluster, RequestOptions } from './consul-cluster.ts';

/** A write that must succeed. Returns the body of the response. */
export async function put(
  cluster: ConsulCluster,
  path: string,
  body?: unknown,
  options?: RequestOptions,
): Promise<string> {
  const response = await cluster.call(`PUT ${path}`, body, options);
  expect(`${response.status} ${response.text}`).toMatch(/^200 /);
  return response.text;
}

export function register(cluster: ConsulCluster, service: object, options?: RequestOptions): Promise<string> {
  return put(cluster, 'agent/service/register', { Name: 'web', Port: 80, ...service }, options);
}

export async function entries(cluster: ConsulCluster, path: string = 'web'): Promise<readonly ServiceEntry[]> {
  return (await cluster.json(`health/service/${path}`)) as ServiceEntry[];
}

/** A field of each check of the service `web`, by check id. */
export async function checks(cluster: ConsulCluster, field: keyof Check = 'Status'): Promise<Record<string, unknown>> {
  const all = (await entries(cluster)).flatMap((entry) => entry.Checks);
  return Object.fromEntries(all.map((check) => [check.CheckID, check[field]]));
}

/** The ids of the instances of `web` that native clients, DNS and xDS call. */
export function callable(cluster: ConsulCluster): readonly string[] {
  const query = { namespace: 'default', service: 'web', endpoint: '', protocol: '', matcher: matchAll };
  const { set } = must(cluster.services.get(cluster.follower), 'a member').view.read(query);
  return set.instances.map(({ id }) => id).sort();
}

export function tcp(CheckID: string, port: number, more: object = {}): object {
  return { CheckID, TCP: `10.0.0.1:${port}`, Interval: '1s', ...more };
}

export function ttl(CheckID: string, TTL: string): object {
  return { CheckID, Name: CheckID, TTL, Status: 'passing' };
}
