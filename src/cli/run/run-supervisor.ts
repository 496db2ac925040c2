import { type Clock, timerMsMax } from '../../base/clock.ts';
import { pause } from '../../client/connection/backoff.ts';
import type { RollcallClient } from '../../client/client.ts';
import { settingsMark } from '../../domain/instances/marks.ts';
import type { LostInstance } from '../../client/session/session-types.ts';
import type { InstanceInput } from '../../client/types.ts';
import { exitReason, signalReason } from '../../domain/released-texts.ts';
import { ignoreRejection } from '../unless-rejected.ts';
import { downReason } from './down-reason.ts';
import type { Check } from './local-check.ts';
import { addressOf, runCheck, targetOf } from './local-check.ts';
import { ChildCommand } from './child-command.ts';
import { type CliContext, clockOf, type PassedSignal, typedName } from '../context.ts';
import { CliError, cliErrorOf, exitCodes } from '../exit-codes.ts';
import { isForeign, socketsAt } from './port-owner.ts';
import type { Change, RunConfig } from './run-config.ts';
import { drainInstance } from './run-drain.ts';
import type { RunIdentity } from './run-identity.ts';
import { lostError, Presence, whyLost } from './run-presence.ts';
import { type RunPlan, runTimes, withVariables } from './run-plan.ts';
import { failureSummary } from '../output/retry-text.ts';
import { formatDuration } from '../values.ts';

/** Runs one command and keeps it registered while it is ready. */
export class Supervisor {
  #plan: RunPlan;
  readonly #config: RunConfig | undefined;
  readonly #identity: RunIdentity | undefined;
  readonly #context: CliContext;
  readonly #clock: Clock;
  readonly #client: RollcallClient;
  #presence: Presence;
  readonly #name: string;
  #child: ChildCommand | undefined;
  /** Signals received before the command started. */
  readonly #early: PassedSignal[] = [];
  /** Aborted when the command exits or is being stopped. Cancels its checks. */
  readonly #ending = new AbortController();
  /** Aborted when the command has ended: nobody can call it any more. */
  readonly #ended = new AbortController();
  #leaving: Promise<void> | undefined;
  #stopping = false;
  /** The last signal to end the command. */
  #stoppedBy: PassedSignal | undefined;
  /** Resolves when the current restart has succeeded or failed. */
  #restarting: Promise<unknown> | undefined;
  /** Checks that have failed in a row, once the command was ready. */
  #failures = 0;
  /** The command was ready, or need not be. */
  #ready = false;
  /** The sockets at which a check passed before the command started, by port. */
  readonly #older = new Map<number, readonly string[]>();
  /** A check target at which another process responds. */
  #other: string | undefined;
  /** Thrown at the end instead of returning the exit code of the command. */
  #failure: Error | undefined;

  /** @param config The settings of the command, if it gets any. */
  constructor(plan: RunPlan, context: CliContext, client: RollcallClient, config?: RunConfig, identity?: RunIdentity) {
    const { instance } = plan;
    this.#identity = identity;
    this.#config = config;
    this.#plan = config === undefined ? plan : withVariables(plan, config.variables);
    this.#context = context;
    this.#clock = clockOf(context);
    this.#client = client;
    this.#name = `${typedName(context, instance.service)}/${instance.id}`;
    this.#presence = this.#newPresence(instance);
  }

  #newPresence(instance: InstanceInput): Presence {
    return new Presence({
      client: this.#client,
      clock: this.#clock,
      instance,
      ttlMs: this.#plan.ttlMs,
      listener: {
        onRegistered: ({ incarnation, replaced }) => {
          this.#notice(`${replaced ? 'took over' : 'registered'} ${this.#name}: incarnation ${incarnation}`);
        },
        onDeregistered: () => this.#notice(`deregistered ${this.#name}`),
        onAway: (error) => {
          const isRejected = error.code === 'PERMISSION_DENIED' || error.code === 'UNAUTHENTICATED';
          const what = isRejected ? 'the registry refuses this' : 'the registry does not answer';
          this.#warn(`${what} (${failureSummary(error)}); ${this.#commandName} keeps running`);
        },
        onBack: () => this.#notice('the registry answers again'),
        onRestored: () => this.#notice(`registered ${this.#name} again: its session had ended`),
        onLost: (lost) => this.#lost(lost),
        onRejected: (error) => this.#fail(cliErrorOf(error)),
      },
    });
  }

  /** @returns The exit code of the command. @throws CliError if it cannot be started or had to be stopped. */
  async run(): Promise<number> {
    const stopListening = this.#context.io.onSignal((signal) => this.#onSignal(signal));
    try {
      if (!this.#plan.isRelayed) await this.#probeBeforeStart();
      const child = await this.#start();
      for (const signal of this.#early) this.#onSignal(signal);
      this.#identity?.run((metadata) => this.#announce(metadata)).catch((error: Error) => this.#fail(error));
      this.#supervise().catch((error: Error) => this.#fail(error));
      this.#followConfig().catch((error: Error) => this.#fail(error));
      const exitCode = await this.#untilEnded(child);
      this.#ended.abort();
      this.#reportUnready(exitCode);
      await this.#leave(exitReason(exitCode));
      // Processes that the command has left running would keep its port.
      await this.#child?.stop('SIGTERM');
      if (this.#failure !== undefined) throw this.#failure;
      return exitCode;
    } finally {
      stopListening();
    }
  }

  async #start(): Promise<ChildCommand> {
    const { command, environment, graceMs } = this.#plan;
    const child = await ChildCommand.start({ command, environment, graceMs, warn: (text) => this.#warn(text) });
    this.#child = child;
    void child.exited.then(() => this.#identity?.suspend());
    // Deliver a stop signal that arrived during a restart, while no process was running.
    if (this.#stoppedBy !== undefined) void child.stop(this.#stoppedBy);
    return child;
  }

  #announce(added: Readonly<Record<string, string>>): void {
    const { instance } = this.#plan;
    this.#plan = { ...this.#plan, instance: { ...instance, metadata: { ...instance.metadata, ...added } } };
    this.#presence.addMetadata(added).catch((error: Error) => this.#fail(error));
  }

  async #untilEnded(first: ChildCommand): Promise<number> {
    for (;;) {
      const exitCode = await (this.#child ?? first).exited;
      if (this.#restarting === undefined) return exitCode;
      await this.#restarting;
    }
  }

  async #followConfig(): Promise<void> {
    await this.#config?.follow({
      ended: this.#ending.signal,
      notify: (signal) => this.#child?.notify(signal) ?? true,
      restart: (change) => this.#restart(change),
      report: (text) => this.#warn(text),
      settle: (isRejected) =>
        void this.#presence.mark(settingsMark, isRejected).catch((error: Error) => this.#fail(error)),
    });
  }

  /**
   * Restarts the command with new settings, and rolls back if it does not become ready.
   *
   * @throws CliError if it cannot be started with them. The current process then keeps running.
   */
  async #restart(change: Change): Promise<void> {
    const next = withVariables(this.#plan, change.apply());
    try {
      ChildCommand.check(next);
    } catch (error) {
      change.revert();
      throw error;
    }
    this.#notice(`the settings have changed: restarting ${this.#commandName}`);
    await this.#drain();
    if (this.#isEnding || this.#child?.running !== true) return;
    const restarted = this.#replace(next, change);
    this.#restarting = restarted.catch(() => {});
    let isReady = false;
    try {
      isReady = await restarted;
    } finally {
      this.#restarting = undefined;
      // If the command is not ready, the checks continue, and the first pass marks the instance up again.
      this.#failures = isReady ? 0 : this.#plan.checkFailures;
      if (!this.#isEnding) await this.#presence.setStatus(isReady ? 'up' : 'down');
    }
  }

  /** Resolves with whether a process became ready, with either the new or the previous settings. */
  async #replace(next: RunPlan, { isOutdated, revert }: Change): Promise<boolean> {
    if (await this.#runAgain(next, isOutdated)) return true;
    // If the process hangs and newer settings have arrived, try those instead of rolling back.
    if (this.#isEnding || (this.#child?.running === true && isOutdated())) return false;
    this.#warn(`${this.#commandName} does not get ready with its new settings: it gets the former ones again`);
    const former = withVariables(next, revert());
    const failed = this.#child;
    let isReady = await this.#runAgain(former, isOutdated);
    // Nothing is serving, so retry until the command starts.
    while (this.#child === failed && !this.#isEnding) {
      await this.#pause(runTimes.startAgainMs);
      isReady = await this.#runAgain(former, isOutdated);
    }
    return isReady;
  }

  /** Replaces the process. Resolves with whether the next one got ready. */
  async #runAgain(plan: RunPlan, isOutdated: () => boolean): Promise<boolean> {
    await this.#child?.stop('SIGTERM');
    if (this.#isEnding) return false;
    try {
      this.#plan = { ...plan, instance: this.#plan.instance };
      const child = await this.#start();
      await this.#untilReady(() => this.#isEnding || !child.running || isOutdated());
      return child.running && !isOutdated();
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      this.#warn(error.message);
      return false;
    }
  }

  /** If something responds before the command runs, it is another process, and would be registered by mistake. */
  async #probeBeforeStart(): Promise<void> {
    // Skip script checks: they can do anything, and may depend on the command.
    const checks = this.#plan.readiness.filter((check) => check.kind !== 'script');
    const responses = await Promise.all(checks.map((check) => runCheck(check, runTimes.lookBeforeMs)));
    for (const open of checks.filter((_, i) => responses[i] === undefined)) {
      const sockets = await socketsAt(addressOf(open).port);
      // The command's own socket can be told from these, once that process has left or shares the port.
      this.#older.set(addressOf(open).port, sockets);
      this.#other = targetOf(open);
      if (sockets.length > 0) continue;
      const hint = 'stop that process, or choose another port; if it is a proxy of the command, use --check-command';
      throw new CliError(exitCodes.other, `${this.#other} answers before ${this.#commandName} is started`, hint);
    }
  }

  /** Like `#check`, but it also fails if the response comes from another program. */
  async #checkReady(check: Check, timeoutMs: number): Promise<{ readonly why: string } | undefined> {
    const failure = await this.#check(check, timeoutMs);
    if (failure !== undefined || check.kind === 'script' || this.#plan.isRelayed) return failure;
    const { port } = addressOf(check);
    if (!(await isForeign(port, this.#older.get(port) ?? [], this.#plan.environment))) return undefined;
    this.#other = targetOf(check);
    return { why: `another process answers at ${this.#other}; if it is a proxy of the command, use --check-command` };
  }

  async #supervise(): Promise<void> {
    const passed = await this.#untilReady();
    if (this.#isEnding) return;
    this.#ready = true;
    await Promise.all([this.#presence.join(), this.#watchHealth(), this.#probeAdvertised(passed)]);
  }

  /**
   * Returns the check that has passed; undefined if the run ends before, or there is no check.
   *
   * @throws CliError if that takes too long.
   */
  async #untilReady(isOver = (): boolean => this.#isEnding): Promise<Check | undefined> {
    const { readiness, checkTimeoutMs, startTimeoutMs = Number.POSITIVE_INFINITY } = this.#plan;
    const startedMs = this.#clock.monotonicMs();
    let isReported = false;
    while (readiness.length > 0 && !isOver()) {
      const responses = await Promise.all(readiness.map((check) => this.#checkReady(check, checkTimeoutMs)));
      if (responses.includes(undefined)) return readiness[responses.indexOf(undefined)];
      const waitedMs = this.#clock.monotonicMs() - startedMs;
      if (isOver()) return undefined;
      if (waitedMs >= startTimeoutMs) {
        const message = `${this.#commandName} is not ready after ${formatDuration(startTimeoutMs)}: ${responses[0]?.why}`;
        const hint = 'see its output; correct --endpoint or --check, or allow more time with --start-timeout';
        throw new CliError(exitCodes.timeout, message, hint, { reason: 'NOT_READY', field: 'start-timeout' });
      }
      if (!isReported && waitedMs >= runTimes.readyReportMs) {
        isReported = true;
        const state = this.#ready ? 'not called' : 'not registered';
        this.#warn(`${state} yet, because ${this.#commandName} is not ready: ${responses[0]?.why}`);
      }
      const untilReportMs = isReported ? Number.POSITIVE_INFINITY : runTimes.readyReportMs - waitedMs;
      await this.#pause(Math.min(this.#readyPauseMs(waitedMs), untilReportMs, startTimeoutMs - waitedMs));
    }
    return undefined;
  }

  /** Frequent checks must not keep the command busy. Probing a closed port costs it nothing. */
  #readyPauseMs(waitedMs: number): number {
    const { health, checkIntervalMs } = this.#plan;
    return health === undefined || waitedMs < runTimes.readyQuickMs ? runTimes.readyIntervalMs : checkIntervalMs;
  }

  /** Clients use the registered address, but the check may have reached another address with the same port. */
  async #probeAdvertised(passed: Check | undefined): Promise<void> {
    const { instance, checkTimeoutMs } = this.#plan;
    if (passed === undefined || passed.kind === 'script') return;
    const { host, port } = addressOf(passed);
    const announced = instance.endpoints.find((endpoint) => endpoint.port === port);
    if (announced === undefined || announced.address === host) return;
    const check = { kind: 'tcp', host: announced.address, port } as const;
    const why = (await runCheck(check, checkTimeoutMs))?.why;
    if (why === undefined || this.#isEnding) return;
    this.#warn(
      `${this.#name} is registered at ${targetOf(check)}, which accepts no connection from here (${why}), although ` +
        `${targetOf(passed)} does: make ${this.#commandName} listen there, or correct --endpoint`,
    );
  }

  #reportUnready(exitCode: number): void {
    const [first] = this.#plan.readiness;
    if (this.#ready || this.#stopping || first === undefined) return;
    if (this.#other !== undefined) {
      const ended = `${this.#commandName} exited with ${exitCode}`;
      this.#warn(`${this.#name} is left as it was: ${ended}, and another process answers at ${this.#other}`);
      return;
    }
    const advice =
      exitCode === 0 ? '; if it continues in the background, start it so that it stays in the foreground' : '';
    this.#warn(
      `${this.#name} was not registered: ${this.#commandName} exited with ${exitCode} before ${targetOf(first)} ` +
        `answered${advice}`,
    );
  }

  async #watchHealth(): Promise<void> {
    const { checkFailures, checkIntervalMs, checkTimeoutMs } = this.#plan;
    const isDown = (): boolean => this.#failures >= checkFailures;
    for (;;) {
      await this.#pause(checkIntervalMs);
      if (this.#isEnding) return;
      const { health, readiness } = this.#plan;
      // Without a check, an instance is down only if it did not get ready after a restart, or its relay is closed.
      const isSuspect = this.#failures > 0 || this.#identity?.unready !== undefined;
      const checks = health === undefined ? readiness.filter(() => isSuspect) : [health];
      if (checks.length === 0 || this.#presence.over || this.#restarting !== undefined) continue;
      const responses = await Promise.all(checks.map((check) => this.#check(check, checkTimeoutMs)));
      if (this.#isEnding) return;
      if (this.#restarting !== undefined) continue;
      const wasDown = isDown();
      const failure = responses.includes(undefined) ? undefined : responses[0];
      this.#failures = failure === undefined ? 0 : this.#failures + 1;
      if (isDown() === wasDown) continue;
      if (wasDown) this.#notice('its check passes again: the instance is up');
      else this.#warn(`its check fails (${failure?.why}): the instance is down`);
      // Not awaited: the checks continue while the registry does not respond, and the last status is sent then.
      this.#presence.setStatus(wasDown ? 'up' : 'down', failure?.reason).catch((error: Error) => this.#fail(error));
    }
  }

  #onSignal(signal: PassedSignal): void {
    const child = this.#child;
    if (child === undefined) this.#early.push(signal);
    else if (signal !== 'SIGTERM' && signal !== 'SIGINT') child.signal(signal);
    else if (!this.#stopping) this.#stop(signal);
    else {
      if (child.kill()) this.#warn(`second signal: killing ${this.#commandName}`);
      this.#presence.abandon();
    }
  }

  /**
   * Runs a check that is cancelled when the run ends. It also fails while the relay does not listen. `reason` is for
   * all readers of the service.
   */
  async #check(check: Check, timeoutMs: number): Promise<Readonly<Record<'reason' | 'why', string>> | undefined> {
    const failure = await runCheck(check, timeoutMs, this.#ending.signal);
    if (failure !== undefined) return { why: failure.why, reason: downReason(check, failure) };
    const why = this.#identity?.unready;
    return why === undefined ? undefined : { why, reason: 'its relay is closed' };
  }

  /** Leaves the registry before the signal, so that clients stop calling first. */
  #stop(signal: PassedSignal): void {
    if (this.#stopping) return;
    this.#stopping = true;
    this.#ending.abort();
    const reason = signalReason(signal);
    this.#drain(reason)
      .then(() => this.#leave(reason))
      .then(() => {
        this.#stoppedBy = signal;
        return this.#child?.stop(signal);
      })
      .catch((error: Error) => {
        this.#failure ??= error;
        this.#child?.kill();
      });
  }

  /** Drains the instance and waits for its watchers. With a reason, it is then deregistered. */
  async #drain(reason?: string): Promise<void> {
    const { drainMs: timeoutMs, instance } = this.#plan;
    if (timeoutMs === undefined) return;
    const { signal } = this.#ended;
    const drain = { client: this.#client, clock: this.#clock, presence: this.#presence, instance, timeoutMs, signal };
    const watchers = await drainInstance(drain, reason);
    if (watchers === undefined || signal.aborted) return;
    const late = `has not acknowledged within ${formatDuration(timeoutMs)} that ${this.#name} stops`;
    this.#warn(`${watchers} ${late}; stopping ${this.#commandName}`);
  }

  #leave(reason: string): Promise<void> {
    this.#ending.abort();
    this.#leaving ??= this.#presence
      .leave(reason, Math.min(runTimes.leaveMs, this.#context.timeoutMs))
      .then((error) => {
        if (error === undefined) return;
        const ttl = formatDuration(this.#plan.ttlMs);
        this.#warn(
          `could not confirm the deregistration (${failureSummary(error)}); ${this.#name} expires within ${ttl}`,
        );
      });
    return this.#leaving;
  }

  #lost(lost: LostInstance): void {
    if (this.#plan.exitWhenSuperseded && lost.cause !== 'deregistered') {
      this.#fail(lostError(lost));
      return;
    }
    this.#warn(`${this.#name} is no longer registered: ${whyLost(lost)}; ${this.#commandName} keeps running`);
    if (lost.cause !== 'deregistered') this.#registerAgain().catch((error: Error) => this.#fail(error));
  }

  /** Registers again once the id is free: the other process may have been started by mistake and failed at once. */
  async #registerAgain(): Promise<void> {
    const { id, namespace = '', service } = this.#plan.instance;
    const signal = this.#ending.signal;
    // Nobody waits for this watcher to acknowledge anything.
    const watch = this.#client.watch({ namespace, service, filter: { ids: [id] }, acks: false, signal });
    try {
      for await (const _ of watch) if (watch.instances.size === 0) break;
    } catch (error) {
      ignoreRejection(error);
      return;
    }
    if (this.#isEnding) return;
    const isServing = this.#restarting === undefined && this.#failures < this.#plan.checkFailures;
    this.#presence = this.#newPresence({ ...this.#plan.instance, ...(isServing ? {} : { status: 'down' }) });
    await this.#presence.join();
  }

  /** Stops the command and ends the run with `error`. */
  #fail(error: Error): void {
    if (this.#stopping) return;
    this.#failure = error;
    this.#stop('SIGTERM');
  }

  get #isEnding(): boolean {
    return this.#ending.signal.aborted;
  }

  get #commandName(): string {
    return this.#plan.command[0] ?? '';
  }

  async #pause(ms: number): Promise<void> {
    await pause(this.#clock, Math.min(Math.max(1, ms), timerMsMax), this.#ending.signal);
  }

  #notice(text: string): void {
    if (!this.#plan.quiet) this.#warn(text);
  }

  #warn(text: string): void {
    this.#context.output.message(`rollcall: ${text}`);
  }
}
