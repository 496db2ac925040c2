import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, cpSync, existsSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { must } from '../../../../src/base/assert.ts';
import { killOnExit } from '../../processes/launcher.ts';
import { undoProgram } from '../shim/build-shim.ts';
import { type MemberEndpoints, memberConfiguration } from './member-configuration.ts';
import {
  type Capability,
  endsInTime,
  type Place,
  type PlaceName,
  type PlaceOptions,
  type ProgramResult,
} from './place.ts';

/** One member as a process of this machine. */
export interface LocalMember {
  readonly endpoints: MemberEndpoints;
  readonly httpAddress: string;
  readonly ip: string;
  /** The command prefix that enters the member's network. */
  readonly prefix: readonly string[];
}

const launcher = join(import.meta.dirname, '../../../../dist/cli/launcher.cjs');

/** Runs members as local processes from `dist/`. The caller supplies their addresses and any network namespaces. */
export class LocalPlace implements Place {
  onStart: (id: string) => void = () => undefined;
  readonly name: PlaceName;
  readonly abilities: ReadonlySet<Capability>;
  readonly ids: readonly string[];
  readonly initial: readonly string[];
  readonly #options: PlaceOptions;
  readonly #members: ReadonlyMap<string, LocalMember>;
  readonly #processes = new Map<string, ChildProcess>();
  readonly #onClose: () => Promise<void>;
  #closing: Promise<void> | undefined;

  /** @param onClose Cleans up the environment after all members have exited. */
  constructor(
    name: PlaceName,
    abilities: readonly Capability[],
    options: PlaceOptions,
    members: readonly LocalMember[],
    onClose: () => Promise<void>,
  ) {
    this.name = name;
    this.abilities = new Set(abilities);
    this.ids = members.map(({ endpoints }) => endpoints.id);
    this.initial = this.ids.slice(0, options.members);
    this.#options = options;
    this.#members = new Map(members.map((member) => [member.endpoints.id, member]));
    this.#onClose = onClose;
    const initial = members.slice(0, options.members).map(({ endpoints }) => endpoints);
    for (const { endpoints } of members) {
      writeFileSync(this.#fileOf(endpoints.id, 'yaml'), memberConfiguration(endpoints, initial, '16 MiB'));
    }
  }

  clientAddressOf(id: string): string {
    return this.#member(id).endpoints.client;
  }

  httpAddressOf(id: string): string {
    return this.#member(id).httpAddress;
  }

  peerAddressOf(id: string): string {
    return this.#member(id).endpoints.peer;
  }

  ipOf(id: string): string {
    return this.#member(id).ip;
  }

  start(id: string): Promise<void> {
    this.onStart(id);
    const log = openSync(this.#fileOf(id, 'log'), 'a');
    const [command = '', ...args] = [...this.#member(id).prefix, ...this.#commandOf(id)];
    const env = { ...process.env, ...this.#shimOf(id) };
    // With a separate process group, Ctrl-C reaches only the harness, which shuts down gracefully.
    const child = spawn(command, args, { stdio: ['ignore', log, log], env, detached: true });
    closeSync(log);
    killOnExit(child);
    this.#processes.set(id, child);
    child.once('exit', () => {
      if (this.#processes.get(id) === child) this.#processes.delete(id);
    });
    return Promise.resolve();
  }

  async end(id: string, signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    const child = this.#processes.get(id);
    if (child === undefined) return;
    const gone = once(child, 'exit');
    child.kill(signal);
    await endsInTime(id, gone, () => Promise.resolve(child.kill('SIGKILL')));
  }

  pause(id: string): Promise<void> {
    this.#processes.get(id)?.kill('SIGSTOP');
    return Promise.resolve();
  }

  resume(id: string): Promise<void> {
    this.#processes.get(id)?.kill('SIGCONT');
    return Promise.resolve();
  }

  isRunning(id: string): Promise<boolean> {
    return Promise.resolve(this.#processes.has(id));
  }

  run(id: string, command: readonly string[]): Promise<ProgramResult> {
    return runProgram([...this.#member(id).prefix, ...command]);
  }

  dataPathOf(id: string): string {
    return this.#member(id).endpoints.dataDirectory;
  }

  copyData(id: string, to: string): Promise<void> {
    cpSync(this.dataPathOf(id), to, { recursive: true });
    return Promise.resolve();
  }

  logOf(id: string): Promise<string> {
    const file = this.#fileOf(id, 'log');
    return Promise.resolve(existsSync(file) ? readFileSync(file, 'utf8') : '');
  }

  controlFileOf(id: string): string | undefined {
    return this.#options.shim === undefined ? undefined : join(this.#faultsOf(id), 'control');
  }

  async undoUnsynced(id: string): Promise<number> {
    const program = join(dirname(must(this.#options.shim, 'a shim')), undoProgram);
    const ran = await runProgram([process.execPath, program, this.dataPathOf(id), this.#faultsOf(id)]);
    if (ran.exitCode !== 0) throw new Error(`${undoProgram} for member ${id}: ${ran.output}`);
    return Number(ran.output);
  }

  close(): Promise<void> {
    return (this.#closing ??= this.#close());
  }

  async #close(): Promise<void> {
    await Promise.all(this.ids.map((id) => this.end(id, 'SIGKILL')));
    await this.#onClose();
  }

  #commandOf(id: string): readonly string[] {
    const { commandOf } = this.#options;
    if (commandOf === undefined) return [process.execPath, launcher, 'serve', '--config', this.#fileOf(id, 'yaml')];
    return commandOf(
      this.#member(id).endpoints,
      this.initial.map((one) => this.#member(one).endpoints),
    );
  }

  #shimOf(id: string): Readonly<Record<string, string>> {
    const { shim } = this.#options;
    if (shim === undefined) return {};
    return { LD_PRELOAD: shim, ROLLCALL_FAULTS: this.#faultsOf(id), ROLLCALL_FAULTS_DATA: this.dataPathOf(id) };
  }

  #faultsOf(id: string): string {
    const path = join(this.#options.directory, 'faults', id);
    mkdirSync(path, { recursive: true });
    return path;
  }

  #fileOf(id: string, ending: 'yaml' | 'log'): string {
    return join(this.#options.directory, `${id}.${ending}`);
  }

  #member(id: string): LocalMember {
    return must(this.#members.get(id), `member ${id}`);
  }
}

/** Never rejects: a program that cannot be started has an exit code too. */
export function runProgram([command = '', ...args]: readonly string[]): Promise<ProgramResult> {
  return new Promise((resolve) => {
    execFile(command, args, (error, stdout, stderr) => {
      const code = error === null ? 0 : typeof error.code === 'number' ? error.code : 127;
      resolve({ exitCode: code, output: `${stdout}${stderr}${code === 127 ? (error?.message ?? '') : ''}` });
    });
  });
}
