// Code shared by the Kubernetes source and target. The scope is the Kubernetes namespace.
import * as z from 'zod';
import { pause } from '../../../client/connection/backoff.ts';
import { SyncError } from '../../connector.ts';
import { maybeList, maybeText, pairs } from '../fields.ts';
import { type Remote, remoteHttpLimits } from '../remote-http.ts';

export const serviceLabel = 'kubernetes.io/service-name';
export const managerLabel = 'endpointslice.kubernetes.io/managed-by';
export const manager = 'rollcall-sync';

const pageSize = 500;
const gone = 410;
const restMs = 100;
const maybeFlag = z.boolean().nullish();

const objectMetadata = z.object({
  name: z.string(),
  resourceVersion: z.string(),
  labels: pairs,
  annotations: pairs,
});

const port = z.object({ name: maybeText, port: z.number().nullish(), protocol: maybeText, appProtocol: maybeText });
export type Port = z.output<typeof port>;

export const endpointSlice = z.object({
  metadata: objectMetadata,
  addressType: z.string(),
  ports: maybeList(port),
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

export const kubernetesService = z.object({
  metadata: objectMetadata,
  spec: z.object({
    type: maybeText,
    selector: pairs,
    ipFamilies: maybeList(z.string()),
    ports: maybeList(port.extend({ targetPort: z.union([z.number(), z.string()]).nullish() })),
  }),
});
export type Service = z.output<typeof kubernetesService>;

const groups = { services: '/api/v1', endpointslices: '/apis/discovery.k8s.io/v1' } as const;

export interface Selection {
  readonly resource: keyof typeof groups;
  readonly labelSelector?: string;
  readonly fieldSelector?: string;
  readonly signal: AbortSignal;
}

export async function namespaceOf({ http }: Remote): Promise<string> {
  return (await http.connection()).scope || 'default';
}

export async function pathOf(remote: Remote, resource: Selection['resource']): Promise<string> {
  return `${groups[resource]}/namespaces/${encodeURIComponent(await namespaceOf(remote))}/${resource}`;
}

/** All pages, as of one version. */
export async function listObjects<Item extends z.ZodType>(
  remote: Remote,
  { resource, signal, ...selectors }: Selection,
  item: Item,
): Promise<{ readonly items: readonly z.output<Item>[]; readonly version: string }> {
  const page = z.object({
    metadata: z.object({ resourceVersion: z.string(), continue: maybeText }),
    items: maybeList(item),
  });
  const path = await pathOf(remote, resource);
  const items: z.output<Item>[] = [];
  for (let next = ''; ;) {
    const { value } = await remote.http.json(
      { path, query: { ...selectors, limit: pageSize, continue: next }, signal },
      page,
    );
    for (const each of value.items) items.push(each);
    next = value.metadata.continue;
    if (next === '') return { items, version: value.metadata.resourceVersion };
  }
}

/** Yields the changes after a version, and an empty list as a heartbeat. Returns if the server no longer has them. */
export async function* watchObjects<Item extends Pick<Service, 'metadata'>>(
  remote: Remote,
  { resource, signal, ...selectors }: Selection,
  item: z.ZodType<Item>,
  version: string,
): AsyncGenerator<readonly { readonly object: Item; readonly isDeleted: boolean }[]> {
  const event = z.union([
    z.object({ type: z.enum(['ADDED', 'MODIFIED', 'DELETED']), object: item }),
    z.object({
      type: z.literal('BOOKMARK'),
      object: z.object({ metadata: z.object({ resourceVersion: z.string() }) }),
    }),
    z.object({ type: z.literal('ERROR'), object: z.object({ code: z.number(), message: z.string() }) }),
  ]);
  const { watchMs: waitMs } = remoteHttpLimits;
  const path = await pathOf(remote, resource);
  const watch = { ...selectors, watch: 'true', allowWatchBookmarks: 'true', timeoutSeconds: waitMs / 1_000 };
  for (let resourceVersion = version; ; await pause(remote.clock, restMs, signal)) {
    for await (const events of remote.http.lines(
      { path, query: { ...watch, resourceVersion }, waitMs, signal },
      event,
    )) {
      const changes = [];
      for (const { object, type } of events) {
        if (type === 'ERROR' && object.code === gone) return;
        if (type === 'ERROR') throw new SyncError(`Kubernetes has ended the watch: ${object.message}`);
        resourceVersion = object.metadata.resourceVersion;
        if (type !== 'BOOKMARK') changes.push({ object, isDeleted: type === 'DELETED' });
      }
      yield changes;
    }
    yield [];
  }
}
