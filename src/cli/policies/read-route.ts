import type { RollcallClient } from '../../client/client.ts';
import { byMainEndpoint } from '../../client/resolve/main-endpoints.ts';
import { failOpenIn } from '../../client/traffic/fail-open.ts';
import type { Header, TrafficPolicy } from '../../client/types.ts';
import { type VersionCalls, versionCalls } from '../../format/route-text.ts';

/** The route of a service, and what each version gets now. */
export async function readRoute(
  client: RollcallClient,
  namespace: string,
  service: string,
): Promise<{ header: Header; policy: TrafficPolicy | null; versions: VersionCalls[] }> {
  const { header, policies } = await client.listPolicies({ namespace, service });
  const policy = policies.find(({ route }) => route !== undefined) ?? null;
  const { instances } = await client.discover({ namespace, service });
  const { restoredRevision } = await client.status();
  const choosable = byMainEndpoint(instances, restoredRevision);
  const versions = versionCalls(policy?.route?.shares ?? [], choosable, failOpenIn(policies, service));
  return { header, policy, versions };
}
