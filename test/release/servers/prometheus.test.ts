// What docs/operating/metrics.md promises: Prometheus finds the instances by itself.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { productDefaults, startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { readText } from '../../kit/project/project.ts';

it('Prometheus scrapes the instances that are registered', async (context) => {
  if (spawnSync('prometheus', ['--version']).status !== 0) context.skip('needs the command prometheus');
  const cluster = await startCluster({ processes: true, configuration: productDefaults });
  const { directory } = cluster;
  const [http, web] = [new URL(cluster.httpOf()).host, new URL(cluster.webOf()).host];
  const [address, port] = http.split(':');
  const endpoints = [{ name: 'metrics', protocol: 'http', address, port: Number(port) }];
  const headers = { 'content-type': 'application/json' };
  const body = JSON.stringify({ instance: { service: 'web', id: 'web-1', endpoints }, persistent: true });
  await fetch(`http://${web}/api/v1/registry/register`, { method: 'POST', headers, body });
  const examples = readText('docs/operating/metrics.md').matchAll(/^```yaml\n(.*?)^```/gms);
  const example = must(
    [...examples].map(([, text = '']) => text).find((text) => text.includes('/sd/')),
    'the example',
  );
  const file = join(directory, 'prometheus.yml');
  writeFileSync(file, `global: { scrape_interval: 1s }\n${example.replace('127.0.0.1:7403', web)}`);
  const [own] = await freePorts(1);
  const args = [
    `--config.file=${file}`,
    `--storage.tsdb.path=${directory}/tsdb`,
    `--web.listen-address=127.0.0.1:${own}`,
  ];
  const prometheus = spawn('prometheus', args, { stdio: 'ignore' });
  cleanUp(() => prometheus.kill('SIGKILL') && once(prometheus, 'exit'));
  const metric = await until(async () => {
    const response = await fetch(`http://127.0.0.1:${own}/api/v1/query?query=up==1`).catch(() => undefined);
    if (response?.ok !== true) return undefined;
    const { data } = (await response.json()) as { data: { result: { metric: object }[] } };
    return data.result[0]?.metric;
  }, 'a scrape');
  expect(metric).toMatchObject({ instance: http, service: 'web' });
});
