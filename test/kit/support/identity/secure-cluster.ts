import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { vi } from 'vitest';
import { freePortRange } from '../../fixtures/free-ports.ts';
import { Scratch } from '../../fixtures/scratch.ts';
import { RollcallProcess } from '../cli/rollcall-process.ts';
import { cli, type CliResult } from '../../fixtures/run-cli.ts';

export const waiting = { timeout: 60_000, interval: 200 };

/** A cluster from `rollcall init --enforce`, which an operator prepares for identities as the guide says. */
export class SecureCluster {
  readonly scratch = new Scratch();
  readonly folder = this.scratch.file('cluster');
  readonly ids: readonly string[];
  readonly servers: readonly string[];
  readonly #members = new Map<string, RollcallProcess>();
  readonly #programs: RollcallProcess[] = [];

  private constructor(ports: readonly number[]) {
    this.ids = ports.map((_, i) => String.fromCharCode(97 + i));
    this.servers = ports.map((port) => `127.0.0.1:${port}`);
  }

  /** It has no issuers yet. */
  static async start(count: number): Promise<SecureCluster> {
    const cluster = new SecureCluster(await Promise.all(Array.from({ length: count }, () => freePortRange(3))));
    const { folder, ids, servers } = cluster;
    await cluster.admin(
      'init',
      '--enforce',
      '--members',
      ids.map((id, i) => `${id}=${servers[i]}`).join(),
      '--directory',
      folder,
    );
    for (const id of ids) {
      const text = readFileSync(cluster.config(id), 'utf8').replace(
        /^dataDirectory:.*$/m,
        `dataDirectory: ${cluster.data(id)}`,
      );
      writeFileSync(cluster.config(id), `${text}audit:\n  file: ${join(folder, id, 'audit.jsonl')}\n`);
    }
    await cluster.startMembers();
    return cluster;
  }

  config(id: string): string {
    return join(this.folder, id, 'member.yaml');
  }

  data(id: string): string {
    return this.scratch.file(`data-${id}`);
  }

  async startMembers(): Promise<void> {
    for (const id of this.ids) this.#members.set(id, new RollcallProcess(['serve', '--config', this.config(id)]));
    await vi.waitFor(() => this.admin('roots'), waiting);
  }

  async stopMembers(): Promise<void> {
    await Promise.all([...this.#members.values()].map((member) => member.kill()));
  }

  /** Runs a command as the operator. */
  attempt(...args: readonly string[]): Promise<CliResult> {
    const own = (file: string): string => join(this.folder, 'clients/operator', file);
    const credentials = ['--ca', own('ca.crt'), '--certificate', own('client.crt'), '--key', own('client.key')];
    return cli('--server', this.servers.join(), '--timeout', '50s', ...credentials, ...args);
  }

  /** Like `attempt`, but resolves with the output, and rejects if the command fails. */
  async admin(...args: readonly string[]): Promise<string> {
    const { exitCode, stderr, stdout } = await this.attempt(...args);
    if (exitCode !== 0) throw new Error(`rollcall ${args.join(' ')} ended with ${exitCode}: ${stderr}`);
    return stdout;
  }

  /** Creates a root with its issuers, and makes the cluster trust it. Resolves with its id. */
  async addRoot(): Promise<string> {
    const made = await this.admin('certs', 'issuers', '--new-root', '--directory', this.folder, '--output', 'json');
    const listed = await this.admin('roots');
    const { roots } = JSON.parse(made) as { roots: { id: string; file: string }[] };
    const { file = '', id = '' } = roots.findLast((root) => !listed.includes(root.id)) ?? {};
    await this.admin('roots', 'add', file);
    return id;
  }

  /** The variables of a program whose token may read everything, and has these permissions for its service. */
  async environmentOf(service: string, verbs: string = 'register,identify'): Promise<Record<string, string>> {
    const file = this.scratch.file(`${service}.token`);
    if (!existsSync(file)) writeFileSync(file, await this.admin('token', 'create', service));
    const reads = ['--allow', 'read=*', '--allow', 'read=key:default/*'];
    await this.admin('role', 'set', service, '--for', `token:${service}`, '--allow', `${verbs}=${service}`, ...reads);
    return {
      ROLLCALL_SERVER: this.servers.join(),
      ROLLCALL_CA: join(this.folder, 'clients/operator/ca.crt'),
      ROLLCALL_TOKEN_FILE: file,
    };
  }

  /** Starts `rollcall`, which runs until `close` at the latest. */
  spawn(args: readonly string[], environment: NodeJS.ProcessEnv): RollcallProcess {
    const program = new RollcallProcess(args, environment);
    this.#programs.push(program);
    return program;
  }

  async close(): Promise<void> {
    await Promise.all(this.#programs.map((program) => program.kill()));
    await this.stopMembers();
    this.scratch.remove();
  }
}
