import { expect, it, vi } from 'vitest';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { GatewayMetrics } from '../../../src/gateway/telemetry/gateway-metrics.ts';
import { SyncMetrics } from '../../../src/sync/sync-metrics.ts';
import { readText } from '../../kit/project/project.ts';
import { devDocument, startDev } from '../../kit/support/cli/rollcall-process.ts';

/** Queries read the buckets of a histogram. */
function metricsIn(path: string): string[] {
  const named = readText(path).match(/\b(?:rollcall|process|nodejs)_\w+/g) ?? [];
  return named.map((name) => name.replace(/_bucket$/, ''));
}

function servedIn(text: string): (string | undefined)[] {
  return [...text.matchAll(/^# TYPE (\S+)/gm)].map(([, name]) => name);
}

it('the manual names each metric of members, gateways and syncs; alerts and dashboards use only these', async () => {
  const { process: dev } = await startDev();
  try {
    const { http, web } = JSON.parse(devDocument.exec(dev.stdout)?.[0] ?? '') as { http: string; web: string };
    // The feature level rises a moment after the start.
    await vi.waitUntil(async () => (await fetch(`http://${web}/metrics/versions`)).ok, 20_000);
    const pages = await Promise.all(
      [`${http}/metrics`, ...['services', 'map', 'versions'].map((page) => `${web}/metrics/${page}`)].map((at) =>
        fetch(`http://${at}`),
      ),
    );
    const metrics = (await Promise.all(pages.map((page) => page.text()))).join('');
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
  } finally {
    await dev.kill();
  }
});
