// What Consul's clients read beyond the native fields of an instance, as Rollcall's Consul API stores it in
// `InstanceSpec.consul`. Copies use only fields that members of every version know.
import * as z from 'zod';

const texts = z.record(z.string(), z.string());
export const taggedAddresses = z.record(z.string(), z.object({ Address: z.string(), Port: z.number() }));

export const consulDetails = z.object({
  id: z.string(),
  node: z.object({
    name: z.string(),
    address: z.string(),
    id: z.string().optional(),
    meta: texts.optional(),
    tagged: texts.optional(),
  }),
  checks: z.array(z.object({ id: z.string(), name: z.string(), type: z.string(), status: z.string().optional() })),
  /** In its original case. */
  name: z.string().optional(),
  tags: z.array(z.string()).optional(),
  isAtNode: z.literal(true).optional(),
  tagged: taggedAddresses.optional(),
  warningWeight: z.number().optional(),
  /** This field and the next two occur only in originals. */
  warning: z.literal(true).optional(),
  address: z.string().optional(),
  meta: texts.optional(),
});

export type ConsulDetails = z.output<typeof consulDetails>;
