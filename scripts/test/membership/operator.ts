import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { rollcall } from '../../../src/gen/rollcall.js';
import { isConverged, type Status, StatusClient } from '../../../test/kit/cluster/cluster-status.ts';
import { until } from '../../../test/kit/fixtures/waiting.ts';
import { launcher } from '../../../test/kit/processes/launcher.ts';

const { MemberKind } = rollcall.v1;
const joinMsMax = 120_000;
const commandMsMax = 120_000;

interface Member {
  readonly id: string;
  /** Where it serves clients. */
  readonly address: string;
  readonly isLearner: boolean;
  readonly process: ChildProcess;
}

/**
 * Runs a page's commands verbatim in a separate directory: each `rollcall serve` in its own terminal, all others in one
 * shell. As the page instructs, that shell first waits until all started members have joined and follow the leader. The
 * caller must call `stop`.
 */
export class Operator {
  readonly #directory: string;
  readonly #members: Member[] = [];
  readonly #status = new StatusClient();
  #exports = '';

  /** @param root The repository root, which contains the configurations. */
  constructor(directory: string, root: string) {
    this.#directory = directory;
    symlinkSync(join(root, 'cluster-configs'), join(directory, 'cluster-configs'));
    mkdirSync(join(directory, 'bin'));
    symlinkSync(launcher, join(directory, 'bin/rollcall'));
  }

  /** Writes ID.yaml: a copy of the file of member d with its own id and directory, and ports from `clientPort` on. */
  copyConfiguration(id: string, clientPort: number): void {
    const copy = readFileSync(join(this.#directory, 'cluster-configs/joining/d.yaml'), 'utf8')
      .replaceAll(/(: |\/)d$/gm, `$1${id}`)
      .replaceAll(/:744(\d)/g, (_, offset: string) => `:${clientPort + Number(offset)}`);
    writeFileSync(join(this.#directory, `${id}.yaml`), copy);
  }

  /** The client addresses of the running members. */
  get addresses(): string[] {
    return this.#running.map(({ address }) => address);
  }

  /** Runs one command line. Rejects with its error output if it fails. */
  async type(line: string): Promise<string> {
    if (line.startsWith('rollcall serve ')) {
      this.#serve(line);
      return '';
    }
    if (line.startsWith('export ')) {
      this.#exports += `${line}\n`;
      return '';
    }
    if (line.startsWith('rollcall ')) await this.settled();
    const options = { ...this.#options(), timeout: commandMsMax };
    const child = spawn('bash', ['-c', this.#exports + line], { ...options, stdio: ['ignore', 'pipe', 'pipe'] });
    const gone = once(child, 'exit') as Promise<[number | null]>;
    const [stdout, stderr, [code]] = await Promise.all([text(child.stdout), text(child.stderr), gone]);
    if (code !== 0) throw new Error(`"${line}" ended with ${code}: ${stderr.trim()}`);
    return stdout;
  }

  /** Resolves with the leader's status once all running members have joined as intended. */
  settled(): Promise<Status> {
    const expected = this.#running.map(({ id, isLearner }) => `${id}${isLearner ? ' learner' : ''}`).join(', ');
    return until(
      async () => {
        const running = this.#running;
        const statuses = await Promise.all(running.map(({ address }) => this.#status.ask(address)));
        const leader = statuses.find((status) => status !== undefined && status.leaderId === status.memberId);
        const follow = statuses.every((status) => status !== undefined && status.leaderId === leader?.memberId);
        return leader !== undefined && follow && running.every((member) => isIn(leader, member)) ? leader : undefined;
      },
      `the members ${expected}`,
      joinMsMax,
    );
  }

  /** Resolves once all running members have the same state. Call it only after writes have stopped. */
  async converged(): Promise<void> {
    await until(
      async () => {
        const statuses = await Promise.all(this.#running.map(({ address }) => this.#status.ask(address)));
        const answered = statuses.filter((status) => status !== undefined);
        return answered.length === statuses.length && isConverged(answered);
      },
      'the same state on all members',
      joinMsMax,
    );
  }

  /** The exit code of a member, once it has ended by itself. */
  async endOf(id: string): Promise<number | null> {
    const member = this.#members.find((one) => one.id === id);
    if (member === undefined) throw new Error(`no member ${id} was started`);
    await until(() => member.process.exitCode !== null, `member ${id} to end`, joinMsMax);
    return member.process.exitCode;
  }

  async stop(): Promise<void> {
    this.#status.close();
    await Promise.all(
      this.#running.map(async ({ process: child }) => {
        const gone = once(child, 'exit');
        child.kill('SIGTERM');
        const timer = setTimeout(() => child.kill('SIGKILL'), 10_000);
        await gone;
        clearTimeout(timer);
      }),
    );
  }

  get #running(): Member[] {
    return this.#members.filter(({ process: { exitCode, signalCode } }) => exitCode === null && signalCode === null);
  }

  #serve(line: string): void {
    const file = /--config (\S+)/.exec(line)?.[1] ?? '';
    const configuration = readFileSync(join(this.#directory, file), 'utf8');
    const id = /^memberId: (\S+)/m.exec(configuration)?.[1] ?? '';
    const address = /^listen:[^]*?^ {2}client: (\S+)/m.exec(configuration)?.[1] ?? '';
    const log = openSync(join(this.#directory, `${id}.log`), 'a');
    // `exec`, so that a signal reaches the member and not its shell.
    const child = spawn('bash', ['-c', `exec ${line}`], { ...this.#options(), stdio: ['ignore', log, log] });
    closeSync(log);
    this.#members.push({ id, address, isLearner: line.includes(' --learner'), process: child });
  }

  #options(): { readonly cwd: string; readonly env: NodeJS.ProcessEnv } {
    const path = `${join(this.#directory, 'bin')}:${process.env['PATH'] ?? ''}`;
    return { cwd: this.#directory, env: { ...process.env, PATH: path } };
  }
}

function isIn(leader: Status, { id, isLearner }: Member): boolean {
  const kind = leader.members.find(({ memberId }) => memberId === id)?.kind;
  return kind === MemberKind.MEMBER_KIND_VOTER || (isLearner && kind === MemberKind.MEMBER_KIND_LEARNER);
}
