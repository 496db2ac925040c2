import { originOf, syncKey } from '../../domain/instances/copy-marks.ts';
import { hostKey, hostName } from '../../domain/instances/host.ts';
import { ClientError } from '../../client/client-error.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { DrainScope } from '../../client/types.ts';

/** The origins of the selected instances that are synced copies. Empty if the caller lacks read permission. */
export async function originsOf(
  client: RollcallClient,
  { namespace, service }: { readonly namespace: string; readonly service: string },
  selector: DrainScope,
): Promise<readonly string[]> {
  const filter = { metadata: [{ key: syncKey, exists: true }] } as const;
  try {
    const { instances } = await client.discover({ namespace, service, filter, consistency: 'stale' });
    const chosen = instances.filter(({ endpoints, id, metadata, version, zone }) => {
      const own = { id, version, zone, host: hostName(endpoints[0]?.address ?? '', metadata[hostKey]), all: true };
      return Object.entries(selector).every(([field, value]) => own[field as keyof typeof own] === value);
    });
    return chosen.flatMap(({ metadata }) => originOf(metadata) ?? []);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return [];
  }
}
