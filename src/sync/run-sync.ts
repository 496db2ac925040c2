import { setMaxListeners } from 'node:events';
import { SystemClock } from '../base/system-clock.ts';
import { letPoolRest } from '../base/system-pool.ts';
import type { RollcallClient } from '../client/client.ts';
import { HttpServer } from '../daemon/http/http-server.ts';
import { operatingRoutes } from '../daemon/http/operating-routes.ts';
import { formatHostPort } from '../daemon/config/config-fields.ts';
import { openLog } from '../daemon/telemetry/logger.ts';
import type { SyncConfig } from './config.ts';
import { Link } from './link.ts';
import { SyncMetrics } from './sync-metrics.ts';
import { Quotas } from '../domain/limits/shared-quota.ts';

const graceMs = 1_000;

export interface SyncOptions {
  readonly config: SyncConfig;
  readonly client: RollcallClient;
  readonly takesOver: boolean;
}

/** Runs a sync until the signal is aborted. Rejects if it cannot start. */
export async function runSync({ client, config, takesOver }: SyncOptions, signal: AbortSignal): Promise<void> {
  letPoolRest();
  setMaxListeners(0, signal);
  const clock = new SystemClock();
  const log = openLog({ level: 'info', format: 'auto', memberId: 'sync', clock });
  const metrics = new SyncMetrics(clock);
  const links = config.registries.map(
    (registry) =>
      new Link({
        config: registry,
        client,
        clock,
        takesOver,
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
    await Promise.all(links.map((link) => link.run(signal)));
  } finally {
    await http.stop(graceMs);
    await log.close(graceMs);
  }
}

/** A process waiting for the lock is healthy. The port is unauthenticated, so error details are omitted. */
function healthOf(links: readonly Link[]): { readonly serving: boolean; readonly failing: readonly string[] } {
  const failing = links.filter((link) => [link, ...link.directions].some(({ problem }) => problem !== ''));
  return { serving: failing.length === 0, failing: failing.map(({ name }) => name) };
}
