import * as z from 'zod';
import type { Unusable } from '../../connector.ts';
import { maybeText, pairs } from '../fields.ts';
import type { RemoteHttp } from '../remote-http.ts';

/** Older servers encode a single-item list as the bare item. */
const oneOrMore = <Item extends z.ZodType>(item: Item) => z.preprocess((value) => [value ?? []].flat(), z.array(item));

const port = z
  .object({ $: z.coerce.number(), '@enabled': z.union([z.string(), z.boolean()]) })
  .optional()
  .transform((given) => (String(given?.['@enabled']) === 'true' ? given?.$ : undefined));

export const eurekaInstance = z.object({
  instanceId: maybeText,
  hostName: z.string(),
  ipAddr: z.string(),
  vipAddress: maybeText,
  status: z.string(),
  port,
  securePort: port,
  metadata: pairs,
});

export type EurekaInstance = z.output<typeof eurekaInstance>;

const applications = z.object({
  applications: z.object({ application: oneOrMore(z.object({ name: z.string(), instance: oneOrMore(z.unknown()) })) }),
});

/** Lists instances from the server's cache, which is up to 30 s old. */
export async function listEureka(
  http: RemoteHttp,
  path: string,
  signal: AbortSignal,
): Promise<(readonly [app: string, instance: EurekaInstance | Unusable])[]> {
  const { value } = await http.json({ path, signal }, applications);
  return value.applications.application.flatMap(({ instance, name }) =>
    instance.map((each) => [name, parse(each)] as const),
  );
}

function parse(value: unknown): EurekaInstance | Unusable {
  const { data, error } = eurekaInstance.safeParse(value);
  if (data !== undefined) return data;
  const id = pairs.parse(value)['instanceId'] ?? '*';
  return { id, reason: `its record is invalid at "${error.issues[0]?.path.join('.')}"`, isUnreadable: true };
}
