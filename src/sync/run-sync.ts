import { setMaxListeners } from 'node:events';
import type { Clock } from '../base/clock.ts';
import { SystemClock } from '../base/system-clock.ts';
import { letPoolRest } from '../base/system-pool.ts';
import { untilCalled } from '../base/until-called.ts';
import type { RollcallClient } from '../client/client.ts';
import { hostOf } from '../client/connection/addresses.ts';
import { pause } from '../client/connection/backoff.ts';
import { HttpServer } from '../daemon/http/http-server.ts';
import { operatingRoutes } from '../daemon/http/operating-routes.ts';
import { formatHostPort } from '../daemon/config/config-fields.ts';
import { openLog } from '../daemon/telemetry/logger.ts';
import type { SyncConfig } from './config.ts';
import { Link } from './link.ts';
import { failOnDeadSocket } from './registries/docker/dead-socket.ts';
import { socketPathIn } from './registries/docker/docker-host.ts';
import { SyncMetrics } from './sync-metrics.ts';
import { Quotas } from '../domain/limits/shared-quota.ts';

const graceMs = 1_000;
/** Docker stops the sync together with other containers, which must still be withdrawn. */
const dockerLingerMs = 1_000;
/** Compose starts no new container while an old one waits for a member that has stopped with it. */
const dockerStopMsMax = 2_000;

export interface SyncOptions {
  readonly config: SyncConfig;
  readonly client: RollcallClient;
  /** The addresses that the client was given. */
  readonly servers: readonly string[];
  readonly takesOver: boolean;
}

/** Runs a sync until the signal is aborted. Rejects if it cannot start, or needs a restart. */
export async function runSync({ client, config, servers, takesOver }: SyncOptions, signal: AbortSignal): Promise<void> {
  letPoolRest();
  const clock = new SystemClock();
  const log = openLog({ level: 'info', format: 'auto', memberId: 'sync', clock });
  const metrics = new SyncMetrics(clock);
  const links = config.registries.map(
    (registry) =>
      new Link({
        config: registry,
        client,
        memberHost: servers.length === 1 ? hostOf(servers[0] ?? '') : undefined,
        clock,
        takesOver,
        stopping: signal,
        logger: log.logger.child({ registry: registry.name }),
        onChanged: (...change) => metrics.changed(registry.name, ...change),
      }),
  );
  const http = new HttpServer({
    quotas: new Quotas(),
    clock,
    routes: operatingRoutes({
      metrics: { contentType: metrics.contentType, text: () => metrics.text(links) },
      health: () => healthOf(links),
    }),
    onError: (error) => log.logger.error({ err: error }, 'a request could not be answered'),
  });
  try {
    if (config.metrics !== '') {
      const port = await http.start(config.metrics.host, config.metrics.port);
      log.logger.info({ metrics: formatHostPort({ ...config.metrics, port }) }, 'serves');
    }
    await runLinks(links, { client, config }, clock, signal);
  } finally {
    await http.stop(graceMs);
    await log.close(graceMs);
  }
}

async function runLinks(
  links: readonly Link[],
  { client, config: { registries } }: Pick<SyncOptions, 'client' | 'config'>,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const end = new AbortController();
  setMaxListeners(0, end.signal);
  const engines = registries.filter(({ kind }) => kind === 'docker');
  const sockets = engines.flatMap(({ url }) => socketPathIn(url) ?? []);
  const stopped = untilCalled(() => () => undefined, signal).catch(() =>
    engines.length === 0 ? undefined : pause(clock, dockerLingerMs, end.signal),
  );
  const running = links.map((link) => link.run(end.signal));
  try {
    await Promise.race([stopped, ...running, ...sockets.map((path) => failOnDeadSocket(path, clock, end.signal))]);
  } finally {
    end.abort();
    const giveUp = engines.length === 0 ? undefined : clock.setTimer(dockerStopMsMax, () => client.close());
    await Promise.all(running).finally(() => giveUp?.cancel());
  }
}

/** A process waiting for the lock is healthy. The port is unauthenticated, so error details are omitted. */
function healthOf(links: readonly Link[]): { readonly serving: boolean; readonly failing: readonly string[] } {
  const failing = links.filter((link) => [link, ...link.directions].some(({ problem }) => problem !== ''));
  return { serving: failing.length === 0, failing: failing.map(({ name }) => name) };
}
