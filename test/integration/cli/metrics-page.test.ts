import { expect, it } from 'vitest';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { GatewayMetrics } from '../../../src/gateway/telemetry/gateway-metrics.ts';
import { SyncMetrics } from '../../../src/sync/sync-metrics.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { readText } from '../../kit/project/project.ts';

/** Queries read the buckets of a histogram. */
function metricsIn(path: string): string[] {
  const named = readText(path).match(/\b(?:rollcall|process|nodejs)_\w+/g) ?? [];
  return named.map((name) => name.replace(/_bucket$/, ''));
}

function servedIn(text: string): (string | undefined)[] {
  return [...text.matchAll(/^# TYPE (\S+)/gm)].map(([, name]) => name);
}

it('the manual names each metric of members, gateways and syncs; alerts and dashboards use only these', async () => {
  const cluster = await startCluster();
  const pages = ['services', 'map', 'versions'].map((page) => `${cluster.webOf()}/metrics/${page}`);
  const texts = [`${cluster.httpOf()}/metrics`, ...pages].map(async (url) => (await fetch(url)).text());
  const metrics = (await Promise.all(texts)).join('');
  const ofGateway = await new GatewayMetrics(new Map()).text();
  const served = servedIn(metrics + ofGateway);
  expect(served.length).toBeGreaterThan(50);
  expect(new Set(metricsIn('docs/operating/metrics.md'))).toEqual(new Set(served));
  const ofSync = servedIn(await new SyncMetrics(new SystemClock()).text([]));
  expect(new Set(metricsIn('docs/guides/sync.md'))).toEqual(new Set(ofSync));
  for (const [file, namedMin] of [
    ['alerts.yaml', 20],
    ['grafana.json', 15],
    ['gateway-grafana.json', 6],
  ] as const) {
    const named = metricsIn(`cluster-configs/${file}`);
    expect(named.length).toBeGreaterThanOrEqual(namedMin);
    expect(named.filter((name) => !served.includes(name) && !ofSync.includes(name))).toEqual([]);
  }
});
