import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { freePorts } from '../../../test/kit/fixtures/free-ports.ts';
import { Cluster } from '../../../test/kit/cluster/cluster.ts';
import { planMembers } from '../../../test/kit/cluster/member-plan.ts';
import { until } from '../../../test/kit/fixtures/waiting.ts';
import { killOnExit } from '../../../test/kit/processes/launcher.ts';

/** Three servers that serve the Consul API. */
export interface Servers {
  readonly name: string;
  readonly urls: readonly string[];
  readonly pids: readonly number[];
  stop(): Promise<unknown>;
}

const startMsMax = 60_000;

export async function startRollcall(directory: string): Promise<Servers> {
  const members = await planMembers(3, true);
  const cluster = new Cluster({ directory, members });
  cluster.startAll();
  await cluster.ready(startMsMax);
  return {
    name: 'Rollcall',
    urls: members.map(({ web }) => `http://127.0.0.1:${web}`),
    pids: members.map(({ id }) => cluster.pidOf(id) ?? 0),
    stop: () => cluster.stop(),
  };
}

/** @param program The Consul executable. */
export async function startConsul(program: string, directory: string): Promise<Servers> {
  const ports = await freePorts(12);
  // Versions before 1.14 reject this key.
  const isOld = /^Consul v?1\.(?:\d|1[0-3])\./.test(execFileSync(program, ['version'], { encoding: 'utf8' }));
  const grpcTls = isOld ? {} : { grpc_tls: -1 };
  const servers = [0, 1, 2].map((i) => {
    const [http = 0, server = 0, lan = 0, wan = 0] = ports.slice(i * 4);
    return { http, server, lan, wan };
  });
  const children = servers.map(({ http, lan, server, wan }, i): ChildProcess => {
    const folder = join(directory, `server-${i}`);
    mkdirSync(folder, { recursive: true });
    const configuration = {
      server: true,
      bootstrap_expect: 3,
      node_name: `server-${i}`,
      data_dir: join(folder, 'data'),
      bind_addr: '127.0.0.1',
      client_addr: '127.0.0.1',
      retry_join: servers.map((each) => `127.0.0.1:${each.lan}`),
      retry_interval: '1s',
      // Keeps Consul from contacting its update service.
      disable_update_check: true,
      disable_anonymous_signature: true,
      log_level: 'error',
      limits: { http_max_conns_per_client: 10_000 },
      ports: { http, server, serf_lan: lan, serf_wan: wan, dns: -1, https: -1, grpc: -1, ...grpcTls },
    };
    const file = join(folder, 'configuration.json');
    writeFileSync(file, JSON.stringify(configuration));
    const child = spawn(program, ['agent', '-config-file', file], {
      stdio: 'ignore',
      env: { ...process.env, CHECKPOINT_DISABLE: '1' },
    });
    killOnExit(child);
    return child;
  });
  const urls = servers.map(({ http }) => `http://127.0.0.1:${http}`);
  await untilLed(urls);
  return {
    name: 'Consul',
    urls,
    pids: children.map(({ pid = 0 }) => pid),
    stop: async () => {
      for (const child of children) child.kill('SIGINT');
      await pause(2_000);
      for (const child of children) child.kill('SIGKILL');
    },
  };
}

async function untilLed(urls: readonly string[]): Promise<void> {
  const isLed = async (url: string): Promise<boolean> => {
    try {
      const response = await fetch(`${url}/v1/catalog/nodes`);
      return response.ok && ((await response.json()) as unknown[]).length === urls.length;
    } catch {
      return false;
    }
  };
  await until(
    async () => (await Promise.all(urls.map(isLed))).every(Boolean),
    'the servers to find each other',
    startMsMax,
  );
}
