// dig and Node's resolver ask a real member, directly and through dnsmasq with the file of examples/mesh/dns.
import { execFile, spawn, spawnSync } from 'node:child_process';
import { Resolver } from 'node:dns/promises';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import type { RollcallClient } from '../../../src/client/client.ts';
import { productDefaults, startCluster } from '../../kit/cluster/test-cluster.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { killOnExit } from '../../kit/processes/launcher.ts';
import { root } from '../../kit/project/project.ts';

async function dig(port: number, ...words: readonly string[]): Promise<string> {
  return (await promisify(execFile)('dig', ['@127.0.0.1', '-p', `${port}`, ...words])).stdout;
}

async function fill(client: RollcallClient, count: number): Promise<void> {
  const all = Array.from({ length: count }, (_, i) => {
    const endpoints = [{ name: 'main', protocol: 'http', address: `10.0.${i >> 8}.${i & 0xff}`, port: 8_000 }];
    return { service: `s${count}`, id: `i${i}`, endpoints };
  });
  for (let at = 0; at < count; at += 1_000) {
    await client.batchRegister({ instances: all.slice(at, at + 1_000), lifetime: { persistent: true } });
  }
}

it('dig, Node and dnsmasq get right answers for 0, 1, 50 and 5,000 instances', async (context) => {
  if (['dig', 'dnsmasq'].some((tool) => spawnSync(tool, ['-v']).status !== 0)) context.skip('needs dig and dnsmasq');
  const cluster = await startCluster({ processes: true, configuration: productDefaults });
  const client = cluster.client();
  const { dns = 0 } = cluster.member();
  const [forwarder = 0] = await freePorts(1);
  const file = cluster.scratch.file('dnsmasq.conf');
  writeFileSync(file, readFileSync(join(root, 'examples/mesh/dns/dnsmasq.conf'), 'utf8').replace('7453', `${dns}`));
  const alone = ['--no-daemon', '--no-resolv', '--bind-interfaces', '--listen-address=127.0.0.1'];
  const dnsmasq = spawn('dnsmasq', [...alone, `--port=${forwarder}`, `--conf-file=${file}`], { stdio: 'ignore' });
  killOnExit(dnsmasq);
  onTestFinished(() => void dnsmasq.kill('SIGKILL'));
  for (const count of [1, 50, 5_000]) await fill(client, count);
  await until(() => dig(forwarder, 'consul', 'SOA').catch(() => undefined), 'dnsmasq');

  for (const port of [dns, forwarder]) {
    const count = async (...words: readonly string[]) =>
      new Set((await dig(port, '+short', ...words)).match(/.+/g)).size;
    for (const way of ['+notcp', '+tcp']) {
      expect(await dig(port, way, 's0.service.consul')).toContain('status: NXDOMAIN');
      expect(await dig(port, way, '+short', 's1.service.consul', 'SRV')).toBe('1 100 8000 0a000000.addr.consul.\n');
      expect([await count(way, 's50.service.consul'), await count(way, 's50.service.consul', 'SRV')]).toEqual([50, 50]);
      expect(await count(way, 's5000.service.consul')).toBeGreaterThan(70);
      expect(await count(way, 's5000.service.consul', 'SRV')).toBeGreaterThan(100);
    }
    const resolver = new Resolver();
    resolver.setServers([`127.0.0.1:${port}`]);
    expect(await resolver.resolve4('s1.service.consul')).toEqual(['10.0.0.0']);
    await expect(resolver.resolve6('s1.service.consul')).rejects.toMatchObject({ code: 'ENODATA' });
  }
});
