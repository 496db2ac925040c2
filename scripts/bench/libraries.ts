// Compares a call through each client library with the same HTTP client and a fixed address. See `--help`.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { RollcallClient } from '../../src/client/client.ts';
import { libraryProgram } from '../../test/kit/processes/library-programs.ts';
import { Cluster } from '../../test/kit/cluster/cluster.ts';
import { planMembers } from '../../test/kit/cluster/member-plan.ts';
import { exitWithError, integerOption, readOptions } from '../command-line.ts';
import { figure, median } from './cluster/table.ts';

const help = `Usage: npm run bench -- libraries [options] [LANGUAGE...]

Calls one local HTTP server, one call at a time. Each round calls it by its service name through the library, and by
its address with the same HTTP client. Needs \`npm run build\`, and \`make programs\` in each folder of clients/.

  --calls N    calls of each kind in a round (default 300)
  --rounds N   default 31
`;

const { positionals, values } = readOptions({
  allowPositionals: true,
  options: {
    calls: { type: 'string', default: '300' },
    rounds: { type: 'string', default: '31' },
    help: { type: 'boolean', default: false },
  },
});
const calls = integerOption('calls', values.calls, 1);
const rounds = integerOption('rounds', values.rounds, 1);

/** Each takes SERVICE URL CALLS ROUNDS, and prints a `Round` on each line. */
const programs = new Map<string, readonly string[]>([
  ['typescript', [process.execPath, '--import', 'tsx', join(import.meta.dirname, 'libraries/typescript.ts')]],
  ...(['go', 'python', 'java'] as const).map((language) => [language, [libraryProgram(language, 'bench')]] as const),
]);

interface Round {
  readonly libraryMs: number;
  readonly fixedMs: number;
}

/** Returns the URL of the backend. */
async function register(backend: Server, servers: string): Promise<string> {
  await once(backend.listen(0, '127.0.0.1'), 'listening');
  const { address, port } = backend.address() as AddressInfo;
  const client = new RollcallClient({ servers });
  const endpoints = [{ name: 'main', protocol: 'http', address, port }];
  const instance = { service: 'web', id: 'web-1', endpoints };
  await client.register({ instance, lifetime: { persistent: true } }).finally(() => client.close());
  return `http://${address}:${port}/`;
}

/** Returns a row of the table. */
async function measure(language: string, servers: string, url: string): Promise<string> {
  const [file = '', ...args] = programs.get(language) ?? [];
  const { stdout } = await promisify(execFile)(file, [...args, 'web', url, `${calls}`, `${rounds}`], {
    env: { ...process.env, ROLLCALL_SERVER: servers, ROLLCALL_SERVICE: language },
    timeout: 600_000,
  });
  const lines = stdout.trim().split('\n');
  const results = lines.map((line) => JSON.parse(line) as Round);
  const time = (key: keyof Round): string => `${figure((median(results.map((each) => each[key])) * 1_000) / calls)} us`;
  const ratio = median(results.map(({ fixedMs, libraryMs }) => libraryMs / fixedMs));
  return `| ${language} | ${time('libraryMs')} | ${time('fixedMs')} | ${ratio.toFixed(2)} |\n`;
}

async function main(): Promise<void> {
  const languages = positionals.length > 0 ? positionals : [...programs.keys()];
  for (const language of languages) {
    const file = programs.get(language)?.[0];
    if (file === undefined) exitWithError(`unknown language "${language}"; choose ${[...programs.keys()].join(', ')}`);
    if (!existsSync(file)) exitWithError(`${file} is missing; run: make -C clients/${language} programs`);
  }
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-libraries-'));
  const cluster = new Cluster({ directory, members: await planMembers(1) });
  const backend = createServer((_request, response) => response.end('ok'));
  try {
    cluster.startAll();
    await cluster.ready(60_000);
    const servers = cluster.clientAddresses.join();
    const url = await register(backend, servers);
    process.stdout.write('| language | library | fixed address | median ratio |\n|---|---|---|---|\n');
    for (const language of languages) process.stdout.write(await measure(language, servers, url));
  } finally {
    backend.close();
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

if (values.help) process.stdout.write(help);
else await main();
