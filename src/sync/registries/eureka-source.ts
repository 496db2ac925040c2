import * as z from 'zod';
import { byService, type SourceRecord, type Original, type Source } from '../connector.ts';
import { described, pairs, webEndpoints } from './fields.ts';
import { polled } from './polled.ts';
import type { Remote } from './remote-http.ts';

/** Older servers encode a single-item list as the bare item. */
const oneOrMore = <Item extends z.ZodType>(item: Item) => z.preprocess((value) => [value ?? []].flat(), z.array(item));

const port = z
  .object({ $: z.coerce.number(), '@enabled': z.union([z.string(), z.boolean()]) })
  .optional()
  .transform((given) => (String(given?.['@enabled']) === 'true' ? given?.$ : undefined));

const instance = z.object({
  instanceId: z.string().optional(),
  hostName: z.string(),
  ipAddr: z.string(),
  status: z.string(),
  port,
  securePort: port,
  metadata: pairs,
});

const applications = z.object({
  applications: z.object({ application: oneOrMore(z.object({ name: z.string(), instance: oneOrMore(instance) })) }),
});

const statuses: ReadonlyMap<string, Original['status']> = new Map([
  ['UP', 'up'],
  ['STARTING', 'starting'],
  ['OUT_OF_SERVICE', 'draining'],
]);

/** Reads from Eureka, at the URL that its clients use, which usually ends in `/eureka`. */
export function eurekaSource(remote: Remote): Source {
  return polled(remote, async (signal) => {
    const { value } = await remote.http.json({ path: '/apps', signal }, applications);
    const all = value.applications.application;
    return byService(all.flatMap(({ instance: each, name }) => each.map((one) => [name, foundOf(one)] as const)));
  });
}

function foundOf(given: z.output<typeof instance>): SourceRecord {
  const { hostName, instanceId = hostName, ipAddr, metadata, port: plain, securePort, status } = given;
  // Certificates name the host. Otherwise the address is safer: names of containers mean nothing elsewhere.
  const endpoints = webEndpoints(securePort === undefined ? ipAddr : hostName, plain, securePort);
  return { ...described(metadata), id: instanceId, endpoints, status: statuses.get(status) ?? 'down' };
}
