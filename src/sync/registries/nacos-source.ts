import * as z from 'zod';
import { formatHostPort } from '../../daemon/config/config-fields.ts';
import { type SourceRecord, type Source, SyncError } from '../connector.ts';
import { mapConcurrently } from '../map-concurrently.ts';
import { described, maybeList, maybeText, pairs } from './fields.ts';
import { polled } from './polled.ts';
import { type Remote, secretIn } from './remote-http.ts';

const pageSize = 1_000;

const login = z.object({ accessToken: z.string(), tokenTtl: z.number() });
const servicePage = z.object({ count: z.number(), doms: maybeList(z.string()) });
const host = z.object({
  ip: z.string(),
  port: z.number(),
  weight: z.number(),
  healthy: z.boolean(),
  enabled: z.boolean(),
  clusterName: maybeText,
  metadata: pairs,
});
const hosts = z.object({ hosts: z.array(host) });

/** Reads from Nacos through its v1 API. The scope is `NAMESPACE/GROUP`; either may be empty. */
export function nacosSource(remote: Remote): Source {
  const { clock, config, http, names } = remote;
  const [namespaceId = '', group = ''] = config.scope.split('/');
  let token = { accessToken: '', untilMs: 0 };
  const list = async (signal: AbortSignal): Promise<ReadonlyMap<string, readonly SourceRecord[]>> => {
    if (config.user !== '' && clock.monotonicMs() >= token.untilMs) {
      const body = new URLSearchParams({ username: config.user, password: await secretIn(config.passwordFile) });
      const { value } = await http.json({ method: 'POST', path: '/v1/auth/login', body, signal }, login);
      token = { accessToken: value.accessToken, untilMs: clock.monotonicMs() + value.tokenTtl * 500 };
    }
    const query = { namespaceId, groupName: group || 'DEFAULT_GROUP', accessToken: token.accessToken };
    const wanted = (await servicesOf(remote, query, signal)).filter((name) => names.wants(name));
    const found = await mapConcurrently(wanted, async (serviceName) => {
      const { value } = await http.json(
        { path: '/v1/ns/instance/list', query: { ...query, serviceName }, signal },
        hosts,
      );
      return [serviceName, value.hosts.map(foundOf).sort((a, b) => (a.id < b.id ? -1 : 1))] as const;
    });
    return new Map(found);
  };
  return polled(remote, (signal) =>
    list(signal).catch((error: unknown) => {
      // A server that has restarted may not know the token.
      token = { accessToken: '', untilMs: 0 };
      throw error;
    }),
  );
}

async function servicesOf(
  { http }: Remote,
  query: Readonly<Record<string, string>>,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const names = new Set<string>();
  for (let pageNo = 1; ; pageNo++) {
    const call = { path: '/v1/ns/service/list', query: { ...query, pageNo, pageSize }, signal };
    const { count, doms } = (await http.json(call, servicePage)).value;
    const known = names.size;
    for (const name of doms) names.add(name);
    if (names.size >= count) return [...names];
    if (names.size === known) throw new SyncError(`Nacos has listed ${known} of its ${count} services`);
  }
}

function foundOf({ clusterName, enabled, healthy, ip, metadata, port, weight }: z.output<typeof host>): SourceRecord {
  const protocol = metadata['protocol'] ?? (metadata['secure'] === 'true' ? 'https' : 'http');
  const server = formatHostPort({ host: ip, port });
  return {
    ...described(metadata),
    id: ['', 'DEFAULT'].includes(clusterName) ? server : `${server}#${clusterName}`,
    endpoints: [{ name: 'main', protocol, address: ip, port }],
    weight: Math.ceil(weight * 100),
    // Its clients call no instance of weight 0.
    status: !enabled || weight <= 0 ? 'draining' : healthy ? 'up' : 'down',
  };
}
