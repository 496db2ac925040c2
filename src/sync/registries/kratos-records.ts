// The JSON that go-kratos stores in etcd and ZooKeeper.
import * as z from 'zod';
import type { Original } from '../connector.ts';
import { metadataOf, serverOf, sorted } from './exported-copies.ts';
import { described, endpointAt, maybeText, pairs } from './fields.ts';
import type { Remote } from './remote-http.ts';

export const kratosScope = '/microservices';

const record = z.object({ id: z.string(), version: maybeText, metadata: pairs, endpoints: z.array(z.string()) });

/** Undefined: the value has another format. */
export function parseKratos(id: string, value: unknown): Original | undefined {
  const instance = record.safeParse(value).data;
  if (instance === undefined) return undefined;
  // Older versions mark TLS in the query, and not in the scheme.
  const urls = instance.endpoints.map((url) => url.replace(/^(http|grpc)(?=:.*[?&]isSecure=true(?:&|$))/, '$1s'));
  const endpoints = urls.flatMap((url) => endpointAt(url) ?? []);
  return { ...described(instance.metadata), id, endpoints, version: instance.version, status: 'up' };
}

export function formatKratos(remote: Remote, name: string, id: string, original: Original): string {
  const { version = '', weight = 100 } = original;
  const metadata = sorted(metadataOf(remote, original, { weight: String(weight) }));
  const endpoints = original.endpoints.map((each) => `${each.protocol}://${serverOf(each)}`);
  return JSON.stringify({ id, name, version, metadata, endpoints });
}
