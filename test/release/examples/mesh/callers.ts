import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Client, credentials } from '@grpc/grpc-js';
import { freePorts } from '../../../kit/fixtures/free-ports.ts';
import { sleep } from '../../../kit/fixtures/waiting.ts';
import { killOnExit } from '../../../kit/processes/launcher.ts';
import { root } from '../../../kit/project/project.ts';
import type { CallerName } from './backends.ts';

export const examples = join(root, 'examples/mesh');
const python = join(root, 'clients/python/.venv/bin/python');

/** Go and Java take minutes to build, so only ROLLCALL_MESH=all runs them. */
const isWhole = process.env['ROLLCALL_MESH'] === 'all';
export const callerNames: readonly CallerName[] = [
  'envoy',
  'python',
  'node',
  ...(isWhole ? (['go', 'java'] as const) : []),
];

const commands: Readonly<Record<Exclude<CallerName, 'envoy'>, readonly string[]>> = {
  python: [python, join(examples, 'caller.py')],
  node: [process.execPath, join(examples, 'caller.js')],
  go: [join(examples, 'go/build/caller')],
  java: ['java', '-cp', `${examples}/java/target/classes:${examples}/java/target/dependency/*`, 'Caller'],
};

/** Undefined: nothing is missing. */
export function missingTool(): string | undefined {
  if (spawnSync('envoy', ['--version']).status !== 0) return 'needs envoy';
  const hasPython = spawnSync(python, ['-c', 'import grpc']).status === 0;
  return hasPython ? undefined : 'needs grpcio: run `make -C clients/python programs`';
}

/** The examples as processes. Each calls the service web again and again. */
export class Callers {
  /** The calls that have failed, by caller. */
  readonly failures = new Map<CallerName, string[]>();
  /** What the processes have written to standard error. */
  log = '';
  readonly #directory: string;
  readonly #serverPort: number;
  readonly #children: ChildProcess[] = [];
  #isStopped = false;

  /** @param directory Where the processes run, and find their certificates. */
  constructor(directory: string, serverPort: number) {
    this.#directory = directory;
    this.#serverPort = serverPort;
  }

  async startWithTls(): Promise<void> {
    for (const name of callerNames) {
      if (name === 'envoy') continue;
      // These two read no certificates for the members from their bootstrap. On one machine they need none.
      const isPlain = name === 'node' || name === 'java';
      const bootstrap = this.#write('bootstrap-tls.json', (text) =>
        isPlain ? text.replace('"tls"', '"insecure"') : text,
      );
      const [file = '', ...args] = commands[name];
      const child = this.#spawn(file, [...args, 'xds:///web'], { GRPC_XDS_BOOTSTRAP: bootstrap });
      createInterface(child.stdout as NodeJS.ReadableStream).on(
        'line',
        (line) => line === 'SERVING' || this.#failed(name, line),
      );
    }
    void this.#callThrough(await this.startEnvoy('envoy-sidecar-tls.yaml'));
  }

  /** Resolves with the port of its listener. */
  async startEnvoy(file: string, change = (text: string): string => text): Promise<number> {
    const [port = 0] = await freePorts(1);
    const path = this.#write(file, (text) => change(text).replace(/\b(?:15001|8080|8443)\b/g, `${port}`));
    this.#spawn('envoy', ['-c', path, '--concurrency', '1', '--disable-hot-restart', '-l', 'warning'], {});
    return port;
  }

  stop(): void {
    this.#isStopped = true;
    for (const child of this.#children) child.kill('SIGKILL');
  }

  async #callThrough(port: number): Promise<void> {
    const options = {
      'grpc.default_authority': 'web',
      'grpc.primary_user_agent': 'envoy',
      'grpc.max_reconnect_backoff_ms': 500,
    };
    const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), options);
    await new Promise((resolve) => client.waitForReady(Date.now() + 60_000, resolve));
    const same = (bytes: Buffer): Buffer => bytes;
    while (!this.#isStopped) {
      const error = await new Promise<Error | null>((resolve) => {
        client.makeUnaryRequest('/grpc.health.v1.Health/Check', same, same, Buffer.alloc(0), resolve);
      });
      if (error !== null) this.#failed('envoy', error.message);
      await sleep(20);
    }
    client.close();
  }

  #failed(name: CallerName, line: string): void {
    this.failures.set(name, [...(this.failures.get(name) ?? []).slice(-9), line]);
  }

  #write(file: string, change: (text: string) => string): string {
    const path = join(this.#directory, `${this.#children.length}-${file}`);
    writeFileSync(path, change(readFileSync(join(examples, file), 'utf8').replaceAll('7400', `${this.#serverPort}`)));
    return path;
  }

  #spawn(file: string, args: readonly string[], variables: Readonly<Record<string, string>>): ChildProcess {
    // gRPC would send its calls to a proxy that the environment names.
    const env = { PATH: process.env['PATH'], ...variables };
    const child = spawn(file, args, { cwd: this.#directory, env, stdio: ['ignore', 'pipe', 'pipe'] });
    child.stderr.on('data', (bytes: Buffer) => (this.log += bytes.toString()));
    killOnExit(child);
    this.#children.push(child);
    return child;
  }
}
