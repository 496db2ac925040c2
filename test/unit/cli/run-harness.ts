import { constants } from 'node:os';
import { vi } from 'vitest';
import type { CliIo, PassedSignal } from '../../../src/cli/context.ts';
import { runCli } from '../../../src/cli/program.ts';
import { ChildCommand, type ChildOptions } from '../../../src/cli/run/child-command.ts';
import * as localCheck from '../../../src/cli/run/local-check.ts';
import { LockGuard } from '../../../src/cli/run/lock-runner.ts';
import * as portOwner from '../../../src/cli/run/port-owner.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import type { Instance } from '../../../src/client/types.ts';
import { Captured, testIo } from '../../kit/fixtures/run-cli.ts';
import { VirtualCluster } from '../../kit/support/client/virtual-cluster.ts';
import { VirtualNetwork } from '../../kit/support/client/virtual-network.ts';

/** Stands in for the process `server PORT`. Any signal ends it. */
class FakeChild implements Pick<ChildCommand, 'name' | 'running' | 'exited' | 'ended' | 'stop'> {
  readonly name = 'server';
  readonly port: number;
  readonly greeting: string | undefined;
  readonly exited: Promise<number>;
  running = true;
  healthy = true;
  stopped: { readonly signal: NodeJS.Signals; readonly graceMs: number | undefined } | undefined;
  #resolve: (code: number) => void = () => undefined;

  constructor({ command, environment }: ChildOptions) {
    this.port = Number(command[1]);
    this.greeting = environment['GREETING'];
    this.exited = new Promise((resolve) => (this.#resolve = resolve));
  }

  exit(code: number): void {
    this.running = false;
    this.#resolve(code);
  }

  ended(): Promise<number> {
    return this.exited;
  }

  stop(signal: NodeJS.Signals, graceMs?: number): Promise<number> {
    if (this.running) this.stopped = { signal, graceMs };
    this.exit(128 + constants.signals[signal]);
    return this.exited;
  }
}

export interface Run {
  readonly exitCode: Promise<number>;
  readonly stderr: string;
  signal(signal: PassedSignal): void;
  says(text: string): Promise<void>;
}

/** Runs `rollcall run` and `rollcall lock` against a real member on virtual time. Processes and checks are fakes. */
export class RunHarness {
  readonly net: VirtualNetwork;
  readonly cluster: VirtualCluster;
  readonly client: RollcallClient;
  readonly children: FakeChild[] = [];
  readonly checkTimes: number[] = [];
  /** When the guard of a lock would kill the command. */
  guardDeadlineMs = 0;
  /** As Linux does. */
  showsSockets = true;
  onStart: (child: FakeChild) => unknown = () => undefined;

  static async start(): Promise<RunHarness> {
    const net = new VirtualNetwork();
    return new RunHarness(net, await VirtualCluster.start(net));
  }

  private constructor(net: VirtualNetwork, cluster: VirtualCluster) {
    this.net = net;
    this.cluster = cluster;
    this.client = net.client(cluster.addresses);
    vi.spyOn(ChildCommand, 'check').mockReturnValue();
    vi.spyOn(ChildCommand, 'start').mockImplementation(async (options) => {
      const child = new FakeChild(options);
      this.children.push(child);
      this.onStart(child);
      return child as unknown as ChildCommand;
    });
    vi.spyOn(localCheck, 'runCheck').mockImplementation(async (check) => {
      this.checkTimes.push(this.nowMs);
      const port = check.kind === 'script' ? undefined : localCheck.addressOf(check).port;
      return this.children.some((each) => each.running && each.healthy && each.port === port)
        ? undefined
        : { why: 'refused' };
    });
    const socketsAt = (port: number): string[] =>
      this.children.flatMap((each, i) =>
        this.showsSockets && each.running && each.healthy && each.port === port ? `${i}` : [],
      );
    vi.spyOn(portOwner, 'socketsAt').mockImplementation(async (port) => socketsAt(port));
    vi.spyOn(portOwner, 'isForeign').mockImplementation(
      async (port, older) => older.length > 0 && socketsAt(port).every((each) => older.includes(each)),
    );
    vi.spyOn(LockGuard.prototype, 'allow').mockImplementation((ms) => {
      this.guardDeadlineMs = Math.max(this.guardDeadlineMs, this.nowMs + ms);
    });
  }

  get nowMs(): number {
    return this.net.clock.monotonicMs();
  }

  /** The process that was started last. */
  get child(): FakeChild {
    const child = this.children.at(-1);
    if (child === undefined) throw new Error('no command was started');
    return child;
  }

  async instance(): Promise<Instance | undefined> {
    return (await this.client.discover({ service: 'web' })).instances[0];
  }

  /** Runs the instance web/web-PORT. */
  run(options: readonly string[] = [], port: number = 1): Run {
    const instance = ['web', '--id', `web-${port}`, '--endpoint', `main=http://127.0.0.1:${port}`];
    return this.cli('run', ...instance, ...options, '--', 'server', `${port}`);
  }

  async registered(options: readonly string[] = [], port: number = 1): Promise<Run> {
    const run = this.run(options, port);
    await run.says('registered web/');
    return run;
  }

  cli(...args: readonly string[]): Run {
    const stderr = new Captured();
    const listeners = new Set<(signal: PassedSignal) => void>();
    const onSignal: CliIo['onSignal'] = (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    };
    const io = { ...testIo({ stderr, runtime: this.net.runtime() }), onSignal };
    return {
      exitCode: runCli(['--server', this.cluster.addresses.join(), ...args], io),
      get stderr() {
        return stderr.text;
      },
      signal: (signal) => listeners.forEach((listener) => listener(signal)),
      says: (text) => this.net.until(() => stderr.text.includes(text), text),
    };
  }

  stop(): void {
    this.net.stop();
    vi.restoreAllMocks();
  }
}
