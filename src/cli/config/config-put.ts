import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { ConfigEntry, ConfigWritten, PutConfigOptions } from '../../client/config/config-types.ts';
import { keptFlagsOf } from './entry-flags.ts';

export interface PutFlags {
  readonly reason?: string | undefined;
  readonly ifVersion?: number | undefined;
  readonly ifAbsent?: boolean | undefined;
  /** Undefined: unchanged. */
  readonly secret?: boolean | undefined;
  /** False: skip schema validation. */
  readonly schema?: boolean | undefined;
  /** Undefined: unchanged. */
  readonly flags?: number | undefined;
}

/** Attempt limit for conflicts with concurrent writers. */
const attemptsMax = 5;

/** Sets a value and preserves unspecified attributes, so that omitting --secret never reveals a secret. */
export async function putPreserving(
  client: RollcallClient,
  namespace: string,
  key: string,
  value: Uint8Array,
  { flags, ifAbsent = false, ifVersion, reason, schema = true, secret }: PutFlags,
): Promise<ConfigWritten> {
  for (let attempt = 1; ; attempt++) {
    const present = ifAbsent ? undefined : await presentOf(client, namespace, key);
    const options: PutConfigOptions = {
      namespace,
      checkSchema: schema,
      flags: flags ?? keptFlagsOf(present),
      secret: secret ?? (present?.secret || undefined),
      reason,
      ...(ifVersion === undefined ? seen(present) : { ifVersion }),
    };
    try {
      return await client.config.put(key, value, options);
    } catch (error) {
      const isOvertaken =
        error instanceof ClientError && ['CHANGED_MEANWHILE', 'ALREADY_REGISTERED'].includes(error.reason);
      const isConditional = ifAbsent || ifVersion !== undefined;
      if (!isOvertaken || isConditional || attempt === attemptsMax) throw error;
    }
  }
}

/** Placeholder for a key that the user may not read. Members keep it secret if it is. */
const unread = { version: undefined, flags: 0, secret: undefined };

type Present = Pick<ConfigEntry, 'version' | 'flags' | 'secret'> | typeof unread | undefined;

function seen(present: Present): Pick<PutConfigOptions, 'ifVersion' | 'ifAbsent'> {
  if (present === undefined) return { ifAbsent: true };
  return present.version === undefined ? {} : { ifVersion: present.version };
}

async function presentOf(client: RollcallClient, namespace: string, key: string): Promise<Present> {
  try {
    return (await client.config.get(key, { namespace })).entry;
  } catch (error) {
    if (!(error instanceof ClientError) || error.reason !== 'PERMISSION_DENIED') throw error;
    return unread;
  }
}
