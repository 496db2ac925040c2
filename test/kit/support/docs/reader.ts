import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { freePorts, freePortRange } from '../../fixtures/free-ports.ts';
import { Scratch } from '../../fixtures/scratch.ts';
import { until } from '../../fixtures/waiting.ts';
import { launcher } from '../../processes/launcher.ts';
import { root } from '../../project/project.ts';
import { expectGrpcurl } from './grpcurl.ts';
import type { Step } from './page-blocks.ts';
import { TerminalCommand } from './terminal.ts';

const ports = /\b(?:74|80)\d\d\b/g;
const devMember = '127.0.0.1:7400';
const localMembers = '127.0.0.1:7410,127.0.0.1:7420,127.0.0.1:7430';
/** Commands that go on until Ctrl-C. */
const stays = /^(?:rollcall (?:dev|serve|gateway|run|watch)\b|node (?:\S+ 80\d\d|service\.mjs)$)/;
/** Warnings that a member logs when other tests starve it of CPU. */
export const slownessWarnings =
  /^\{"level":"warn",.*"msg":"(?:the event loop stood still[a-z ]*|a slow [a-z ]+)"\}\n/gm;

/** Runs a page's commands in a separate directory. Replaces the page's ports, which may be in use, with free ones. */
export class Reader {
  readonly #directory = new Scratch().path;
  readonly #ports = new Map<string, string>();
  readonly #commands: TerminalCommand[] = [];
  #programs = 0;
  #members = localMembers;
  #membersAreNew = false;
  /** A shell prefix that sets the page's environment variables for later commands. */
  #variables = '';

  /** @param program The file that the `rollcall` command runs. */
  static async of(page: string, program: string = launcher): Promise<Reader> {
    const reader = new Reader();
    const folder = 'cluster-configs/three-members';
    const files = readdirSync(join(root, folder)).map((name) => join(folder, name));
    const texts = files.map((file) => readFileSync(join(root, file), 'utf8'));
    const named = [...new Set([devMember, page, ...texts].flatMap((text) => text.match(ports) ?? []))];
    for (const [i, port] of (await freePorts(named.length)).entries()) reader.#ports.set(named[i] ?? '', `${port}`);
    // `rollcall init` takes the two ports after that of the clients.
    for (const [, client] of page.matchAll(/\w=127\.0\.0\.1:(\d+)/g)) {
      const row = await freePortRange(3);
      for (const i of [0, 1, 2]) reader.#ports.set(`${Number(client) + i}`, `${row + i}`);
    }
    // `rollcall dev` takes the three ports after it.
    for (const [, client = ''] of page.matchAll(/rollcall dev +--port (74\d\d)/g)) {
      reader.#ports.set(client, `${await freePortRange(4)}`);
    }
    mkdirSync(join(reader.#directory, folder), { recursive: true });
    for (const [i, file] of files.entries()) reader.write(file, texts[i] ?? '');
    mkdirSync(join(reader.#directory, 'node_modules'));
    mkdirSync(join(reader.#directory, '.bin'));
    symlinkSync(program, join(reader.#directory, '.bin/rollcall'));
    // Match terminal output: curl would otherwise print a progress meter when piped.
    writeFileSync(join(reader.#directory, '.curlrc'), 'silent\nshow-error\n');
    symlinkSync(root, join(reader.#directory, 'node_modules/rollcall'));
    symlinkSync(join(root, 'node_modules/@grpc'), join(reader.#directory, 'node_modules/@grpc'));
    return reader;
  }

  write(file: string, text: string): void {
    writeFileSync(join(this.#directory, file), this.#real(text));
  }

  /** Runs a command and compares its output with the page. Long-running commands are left running. */
  async type({ command, output }: Step): Promise<void> {
    if (command.startsWith('grpcurl ')) {
      await expectGrpcurl(this.#real(command));
      return;
    }
    if (command.startsWith('set -a; ')) {
      this.#variables = `${command}; `;
      return;
    }
    if (command.startsWith('export ROLLCALL_SERVER=')) {
      this.#variables += `${this.#real(command)}; `;
      return;
    }
    const isMember = command.startsWith('rollcall serve ');
    // The wait runs this command. On a busy machine, a second run could meet an election.
    if (this.#membersAreNew && command === 'rollcall status' && output === undefined) return this.#membersServe();
    if (!isMember) await this.#membersServe();
    const running = this.#start(command);
    if (command === 'rollcall dev') await this.#findMember(running);
    if (isMember) this.#membersAreNew = true;
    else if (command.startsWith('rollcall gateway '))
      await running.until('it to serve', () => running.output.includes('serves'));
    else if (output !== undefined) await this.#compare(running, output);
    if (!stays.test(command)) await expectSuccess(running);
  }

  /** Ctrl-C in the terminals whose command contains the text. */
  async stop(text: string): Promise<void> {
    await Promise.all(this.#commands.filter(({ line }) => line.includes(text)).map((command) => command.end()));
  }

  /** Runs a program to completion. */
  async run(program: string): Promise<void> {
    const file = `program-${(this.#programs += 1)}.mjs`;
    this.write(file, program);
    const running = this.#start(`exec node ${file}`);
    await expectSuccess(running);
  }

  /** Compiles TypeScript programs against the package's types, and returns the diagnostics. */
  compile(programs: readonly string[]): string {
    const files = programs.map((program, i) => {
      this.write(`compiled-${i}.mts`, program);
      return `compiled-${i}.mts`;
    });
    const options = ['--noEmit', '--strict', '--skipLibCheck', '--target', 'es2023', '--module', 'nodenext'];
    const types = ['--types', 'node', '--typeRoots', join(root, 'node_modules/@types')];
    const tsc = [join(root, 'node_modules/typescript/bin/tsc'), ...options, ...types, ...files];
    const run = spawnSync(process.execPath, tsc, { cwd: this.#directory, encoding: 'utf8' });
    return `${run.stdout}${run.stderr}`;
  }

  /** Stops running commands with Ctrl-C. The members come last, so that services can deregister. */
  async leave(): Promise<void> {
    const services = this.#commands.filter(({ line }) => !/\brollcall (?:dev|serve)\b/.test(line));
    for (const commands of [services, this.#commands]) await Promise.all(commands.map((command) => command.end()));
  }

  #start(line: string): TerminalCommand {
    const command = this.#real(line)
      .replace(/^rollcall dev$/, '$& --port 0')
      .replace(/^rollcall (?!.*(?:[;|]|&&))/s, 'exec $&');
    const PATH = `${join(this.#directory, '.bin')}:${process.env['PATH']}`;
    const env = { ...process.env, PATH, ROLLCALL_SERVER: this.#real(this.#members), CURL_HOME: this.#directory };
    // Keep Python's output buffered, because the pages omit what its server prints.
    const running = new TerminalCommand(this.#variables + command, this.#directory, { ...env, PYTHONUNBUFFERED: '' });
    this.#commands.push(running);
    return running;
  }

  async #compare(running: TerminalCommand, output: readonly string[]): Promise<void> {
    const interruptedAt = output.indexOf('^C');
    const before = patternOf(interruptedAt < 0 ? output : output.slice(0, interruptedAt));
    await running.until(`${before}`, () => before.test(this.#shown(running.output)));
    if (interruptedAt >= 0) await running.interrupt();
    expectShown(
      this.#shown(running.output),
      output.filter((line) => line !== '^C'),
    );
  }

  async #findMember(dev: TerminalCommand): Promise<void> {
    const address = /clients \(gRPC\) +127\.0\.0\.1:(\d+)/;
    await dev.until('where it serves', () => address.test(dev.output));
    this.#ports.set('7400', address.exec(dev.output)?.[1] ?? '');
    this.#members = devMember;
  }

  /** Waits for newly started members to bootstrap their cluster. */
  async #membersServe(): Promise<void> {
    if (!this.#membersAreNew) return;
    await until(async () => (await this.#start('rollcall status').exitCode()) === 0, 'the members to serve');
    this.#membersAreNew = false;
  }

  #real(text: string): string {
    return text.replace(ports, (port) => this.#ports.get(port) ?? port);
  }

  #shown(output: string): string {
    let text = output.replace(slownessWarnings, '').replaceAll(`${hostname()}-`, 'laptop-');
    for (const [port, real] of this.#ports) text = text.replaceAll(real, port);
    return comparable(text);
  }
}

async function expectSuccess(running: TerminalCommand): Promise<void> {
  const exitCode = await running.exitCode();
  expect({ exitCode, output: exitCode === 0 ? '' : running.output }).toEqual({ exitCode: 0, output: '' });
}

function expectShown(output: string, shown: readonly string[]): void {
  expect(output).toMatch(patternOf(shown));
}

/** Masks output that varies between runs: counters, ports, ages, free space, versions, leader and column widths. */
export function comparable(text: string): string {
  return (
    text
      .replace(/\b(incarnation|revision) \d+/g, '$1 N')
      .replace(/\b\d{5}\b/g, 'PORT')
      .replace(/\b[\d.]+ ?(?:ms|s|GiB)\b/g, '#')
      .replace(/\b(?:leader|follower) +(\d+) +(?:-|#)/g, 'ROLE $1 #')
      .replace(/\b[abc] leads/g, 'ID leads')
      .replace(/ \d+\.\d+\.\d+(?:-dev)? /g, ' VERSION ')
      // Advice names the program as it was started.
      .replaceAll('npx rollcall ', 'rollcall ')
      .replace(/ {2,}/g, ' ')
      .trimEnd()
  );
}

export function patternOf(lines: readonly string[]): RegExp {
  const parts = comparable(lines.join('\n')).split('\n');
  const escaped = parts.map((line) => line.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').replaceAll('\\.\\.\\.', '[^]*'));
  return new RegExp(`^${escaped.join('\n')}$`);
}
