// Compares the relay of `rollcall run` with Envoy as a TCP proxy, both with mutual TLS. See `--help`.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { RequestOptions } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createCa, issue } from '../../src/server/tls/certificate-authority.ts';
import { startRegistry } from '../../src/testkit/index.ts';
import { runCommand } from '../../test/kit/processes/command.ts';
import { freePorts } from '../../test/kit/fixtures/free-ports.ts';
import { killOnExit, launcher } from '../../test/kit/processes/launcher.ts';
import { listening } from '../../test/kit/scenarios/rig/waiting.ts';
import { integerOption, readOptions } from '../command-line.ts';
import { type Load, median, percentile, send, usedSeconds } from './gateway/proxy-load.ts';

const help = `Usage: npm run bench -- relay [options]    (after npm run build and .ci/install identity)

Sends HTTP calls in turn through the relay and through Envoy with one worker. Both end mutual TLS, check the caller's
identity, and pass the bytes on. Prints the medians of the rounds. Linux only.

  --rounds N    rounds per proxy (default 5)
  --calls N     small calls per round (default 20000)
`;

const { values } = readOptions({
  options: {
    rounds: { type: 'string', default: '5' },
    calls: { type: 'string', default: '20000' },
    help: { type: 'boolean', default: false },
  },
});

const idOf = (service: string): string => `spiffe://rollcall/ns/default/sa/${service}`;

function envoyBootstrap(port: number, programPort: number, pem: string, roots: string): object {
  const at = (port_value: number): object => ({ socket_address: { address: '127.0.0.1', port_value } });
  const typed = (type: string, fields: object): object => ({
    name: type,
    typed_config: { '@type': `type.googleapis.com/envoy.extensions.${type}`, ...fields },
  });
  const transport_socket = typed('transport_sockets.tls.v3.DownstreamTlsContext', {
    require_client_certificate: true,
    common_tls_context: {
      tls_certificates: [{ certificate_chain: { filename: pem }, private_key: { filename: pem } }],
      validation_context: {
        trusted_ca: { filename: roots },
        match_typed_subject_alt_names: [{ san_type: 'URI', matcher: { exact: idOf('web') } }],
      },
    },
  });
  const filters = [typed('filters.network.tcp_proxy.v3.TcpProxy', { stat_prefix: 'pay', cluster: 'pay' })];
  const endpoints = [{ lb_endpoints: [{ endpoint: { address: at(programPort) } }] }];
  return {
    static_resources: {
      listeners: [{ address: at(port), filter_chains: [{ filters, transport_socket }] }],
      clusters: [{ name: 'pay', load_assignment: { cluster_name: 'pay', endpoints } }],
    },
  };
}

/** One round at one proxy. */
async function measure(child: ChildProcess, options: RequestOptions, calls: number): Promise<Record<string, number>> {
  const run = async (
    path: string,
    count: number,
    load: Load,
  ): Promise<{ us: number; perSecond: number; ms: number[] }> => {
    const [before, startMs] = [usedSeconds(child), performance.now()];
    const ms = await send({ ...options, path }, Math.ceil(count), load);
    const perSecond = (1_000 * ms.length) / (performance.now() - startMs);
    return { ms, perSecond, us: ((usedSeconds(child) - before) / ms.length) * 1e6 };
  };
  const [small, alone] = [await run('/', calls, {}), await run('/', calls / 4, { lanes: 1 })];
  const [large, fresh] = [
    await run('/large', calls / 100, { lanes: 4 }),
    await run('/', calls / 100, { lanes: 4, reconnects: true }),
  ];
  return {
    'processor time of a call, µs': small.us,
    'calls per second, 32 at a time': small.perSecond,
    'median latency, one at a time, µs': 1_000 * median(alone.ms),
    '99th percentile, µs': 1_000 * percentile(alone.ms, 99),
    'processor time of 1 MiB, µs': large.us,
    'MiB per second': large.perSecond,
    'processor time of a new connection, µs': fresh.us,
  };
}

async function main(): Promise<void> {
  if (values.help) return void process.stdout.write(help);
  const [rounds, calls] = [integerOption('rounds', values.rounds, 1), integerOption('calls', values.calls, 1)];
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-relay-'));
  const write = (name: string, text: string): string => (
    writeFileSync(join(directory, name), text), join(directory, name)
  );
  const nowMs = Date.now();
  const root = await createCa('root', nowMs);
  const [pay, web] = [
    await issue(root, { name: 'pay', uri: idOf('pay'), hosts: [], nowMs }),
    await issue(root, { name: 'web', uri: idOf('web'), hosts: [], nowMs }),
  ];
  const [pem, roots] = [write('pay.pem', pay.certificate + pay.key), write('roots.pem', root.certificate)];
  const [programPort = 0, relayPort = 0, envoyPort = 0] = await freePorts(3);
  const [small, large] = [Buffer.alloc(200), Buffer.alloc(1024 * 1024)];
  const program = createServer(({ url }, response) => response.end(url === '/' ? small : large)).listen(
    programPort,
    '127.0.0.1',
  );
  const registry = await startRegistry();
  const server = ['--server', registry.address];
  await runCommand(['callers', 'pay', '--mode', 'enforce', '--allow', idOf('web'), ...server], 30_000);
  const files = ['--identity', join(directory, 'identity'), '--identity-certificate', pem, '--identity-roots', roots];
  const endpoint = ['--endpoint', `main=http://127.0.0.1:${relayPort}`, '--relay', `${programPort}`];
  const bootstrap = write('envoy.json', JSON.stringify(envoyBootstrap(envoyPort, programPort, pem, roots)));
  const stdio = 'inherit';
  const subjects = [
    {
      port: relayPort,
      child: spawn(
        process.execPath,
        [launcher, 'run', 'pay', '--quiet', ...server, ...files, ...endpoint, '--', 'sleep', '3600'],
        { stdio },
      ),
    },
    {
      port: envoyPort,
      child: spawn('envoy', ['-c', bootstrap, '--concurrency', '1', '--disable-hot-restart', '-l', 'error'], { stdio }),
    },
  ].map((each) => ({ ...each, results: [] as Record<string, number>[] }));
  for (const { child } of subjects) killOnExit(child);
  const tls = {
    host: '127.0.0.1',
    ca: root.certificate,
    cert: web.certificate,
    key: web.key,
    checkServerIdentity: () => undefined,
  };
  // The first round is a warm-up.
  for (let round = 0; round <= rounds; round++) {
    for (const { child, port, results } of subjects) {
      await listening(port);
      results.push(await measure(child, { ...tls, port }, calls));
    }
  }
  process.stdout.write('| | relay | Envoy | ratio |\n|---|---|---|---|\n');
  for (const name of Object.keys(subjects[0]?.results[0] ?? {})) {
    const [ours = 0, theirs = 0] = subjects.map(({ results }) =>
      median(results.slice(1).map((each) => each[name] ?? 0)),
    );
    process.stdout.write(`| ${name} | ${ours.toFixed(0)} | ${theirs.toFixed(0)} | ${(ours / theirs).toFixed(2)} |\n`);
  }
  await Promise.all(subjects.map(({ child }) => (child.kill(), once(child, 'exit'))));
  program.close();
  await registry.stop();
  rmSync(directory, { recursive: true, force: true });
}

await main();
