// Code shared by the Kubernetes source and target. The scope is the Kubernetes namespace.
import * as z from 'zod';
import { maybeList, maybeText, pairs } from './fields.ts';
import type { Remote } from './remote-http.ts';

export const serviceLabel = 'kubernetes.io/service-name';
export const managerLabel = 'endpointslice.kubernetes.io/managed-by';
export const manager = 'rollcall-sync';

const pageSize = 500;
const maybeFlag = z.boolean().nullish();

export const objectMetadata = z.object({
  name: z.string(),
  resourceVersion: z.string(),
  labels: pairs,
  annotations: pairs,
});

export const endpointSlice = z.object({
  metadata: objectMetadata,
  addressType: z.string(),
  ports: maybeList(
    z.object({ name: maybeText, port: z.number().nullish(), protocol: maybeText, appProtocol: maybeText }),
  ),
  endpoints: maybeList(
    z.object({
      addresses: z.array(z.string()),
      conditions: z.object({ ready: maybeFlag, serving: maybeFlag, terminating: maybeFlag }).nullish(),
      targetRef: z.object({ name: maybeText }).nullish(),
      zone: maybeText,
    }),
  ),
});
export type EndpointSlice = z.output<typeof endpointSlice>;

export function slicesPath({ config }: Remote): string {
  return `/apis/discovery.k8s.io/v1/namespaces/${encodeURIComponent(config.scope || 'default')}/endpointslices`;
}

export function servicesPath({ config }: Remote): string {
  return `/api/v1/namespaces/${encodeURIComponent(config.scope || 'default')}/services`;
}

/** All pages, as of one version. */
export async function listObjects<Item extends z.ZodType>(
  { http }: Remote,
  { labelSelector = '', path, signal }: { path: string; labelSelector?: string; signal: AbortSignal },
  item: Item,
): Promise<{ readonly items: readonly z.output<Item>[]; readonly version: string }> {
  const page = z.object({
    metadata: z.object({ resourceVersion: z.string(), continue: maybeText }),
    items: maybeList(item),
  });
  const items: z.output<Item>[] = [];
  for (let next = ''; ; ) {
    const { value } = await http.json(
      { path, query: { labelSelector, limit: pageSize, continue: next }, signal },
      page,
    );
    for (const each of value.items) items.push(each);
    next = value.metadata.continue;
    if (next === '') return { items, version: value.metadata.resourceVersion };
  }
}
