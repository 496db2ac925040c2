import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { z } from 'zod';

/** A member's container settings, from cluster-configs/compose.yaml. */
export interface ComposeService {
  readonly isReadOnly: boolean;
  readonly dropped: readonly string[];
  readonly securityOptions: readonly string[];
  /** Where its data and its configuration are, in the container. */
  readonly dataPath: string;
  readonly configurationPath: string;
}

const service = z.object({
  read_only: z.boolean(),
  cap_drop: z.array(z.string()),
  security_opt: z.array(z.string()),
  volumes: z.tuple([z.string(), z.string()]),
});
const compose = z.object({ services: z.record(z.string(), service) });

const file = join(import.meta.dirname, '../../../../cluster-configs/compose.yaml');

/** Reads the first service's settings, which all members share. */
export function readComposeService(): ComposeService {
  const { services } = compose.parse(parse(readFileSync(file, 'utf8'), { merge: true }));
  const [first] = Object.values(services);
  if (first === undefined) throw new Error(`${file} has no services`);
  const [dataPath = '', configurationPath = ''] = first.volumes.map((volume) => volume.split(':')[1] ?? '');
  return {
    isReadOnly: first.read_only,
    dropped: first.cap_drop,
    securityOptions: first.security_opt,
    dataPath,
    configurationPath,
  };
}
