import { hostname } from 'node:os';
import { isLinux } from '../../base/system-platform.ts';
import type { Clock } from '../../base/clock.ts';
import { pause } from '../../client/connection/backoff.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { ConfigChange } from '../../client/config/config-types.ts';
import type { Lock } from '../../client/locks/lock-types.ts';
import { restartLockOf } from '../../domain/settings/restart-lock.ts';
import { type CliContext, clockOf, type PassedSignal, silentMs } from '../context.ts';
import { CliError } from '../exit-codes.ts';
import { isSame, savedSettings, type Settings, settingsOf, variablesOf, writeSettings } from './run-settings.ts';
import { retryNotice, failureSummary } from '../output/retry-text.ts';

/** Which settings the command of `rollcall run` gets, and how. */
export interface ConfigPlan {
  readonly service: string;
  /** The id of the instance. */
  readonly instance: string;
  /** Ends in a slash. */
  readonly prefix: string;
  /** Undefined: pass the settings as environment variables. */
  readonly directory: string | undefined;
  /** Undefined: the command is not notified of changes. */
  readonly onChange: 'restart' | PassedSignal | undefined;
  /** Variables that `run` sets itself. */
  readonly reserved: readonly string[];
}

/** The command that gets the settings. */
export interface Configured {
  readonly ended: AbortSignal;
  /** Signals a settings change. Returns false if the command has no handler, so the signal would kill it. */
  notify(signal: PassedSignal): boolean;
  /** Restarts the command with new settings, and rolls back if it does not become ready. */
  restart(change: Change): Promise<void>;
  report(text: string): void;
  /** Says whether the command has kept former settings, since the present ones have failed. */
  settle(isRejected: boolean): void;
}

/** One change of the settings. */
export interface Change {
  /** Installs the new settings. @throws CliError on failure, leaving the previous settings in place. */
  readonly apply: () => Variables;
  /** Restores the previous settings. */
  readonly revert: () => Variables;
  /** The settings have changed again. */
  readonly isOutdated: () => boolean;
}

export type Variables = Readonly<Record<string, string>>;

/** Debounce delay, so that a burst of changes causes one restart. */
const settleMs = 1_000;
const retryMs = 1_000;
const rejectedRetryMs = 10_000;

/** Supplies a command with its initial settings and with later changes. */
export class RunConfig {
  readonly #plan: ConfigPlan;
  readonly #clock: Clock;
  readonly #client: RollcallClient;
  readonly #namespace: string;
  readonly #output: CliContext['output'];
  readonly #closed = new AbortController();
  readonly #changes: AsyncIterator<ConfigChange>;
  /** The settings that the command has now. */
  #present: Settings = new Map();
  #latest: Settings = new Map();
  /** The cluster that the latest settings come from. */
  #clusterId = '';
  /** The settings that were tried last, even if they failed. */
  #tried: Settings = new Map();
  #wake: (() => void) | undefined;
  #command: Configured | undefined;

  /** Waits indefinitely for the initial settings. @throws CliError if they are unusable. */
  static async open(plan: ConfigPlan, context: CliContext, client: RollcallClient): Promise<RunConfig> {
    const { output } = context;
    const clock = clockOf(context);
    const startedMs = clock.monotonicMs();
    let isReported = false;
    const config = new RunConfig(plan, context, client, (error) => {
      if (isReported || clock.monotonicMs() - startedMs < silentMs) return;
      isReported = true;
      output.message(`rollcall: the command waits for its settings: ${retryNotice(error)}`);
    });
    await config.#read();
    // Later outages are not reported: the command keeps its current settings.
    isReported = true;
    if (config.#latest.size === 0) output.message(`rollcall: there is no key that begins with ${plan.prefix}`);
    if (plan.onChange !== undefined && plan.onChange !== 'restart' && !isLinux()) {
      const risk = `only Linux shows whether the command handles ${plan.onChange}, which ends it otherwise`;
      output.message(`rollcall: ${risk}; in a script, start the program with exec`);
    }
    config.#apply(config.#latest);
    return config;
  }

  private constructor(
    plan: ConfigPlan,
    context: CliContext,
    client: RollcallClient,
    onInterrupted: (error: ClientError) => void,
  ) {
    const { namespace } = context;
    this.#plan = plan;
    this.#clock = clockOf(context);
    this.#client = client;
    this.#namespace = namespace;
    this.#output = context.output;
    const { signal } = this.#closed;
    const onDenied = (error: ClientError): void => {
      if (this.#command === undefined) throw error;
      this.#command.report(`it keeps its settings until it may read them again: ${failureSummary(error)}`);
    };
    const { directory, prefix } = plan;
    if (directory !== undefined) ({ clusterId: this.#clusterId, settings: this.#latest } = savedSettings(directory));
    this.#changes = client.config.watch({ namespace, prefix, allowStale: true, signal, onDenied, onInterrupted });
  }

  /** The environment variables to start the command with. */
  get variables(): Variables {
    return this.#variablesOf(this.#present);
  }

  /** Notifies the command of changes until it has ended. */
  async follow(command: Configured): Promise<void> {
    this.#command = command;
    command.ended.addEventListener('abort', () => this.close());
    if (command.ended.aborted) this.close();
    await Promise.all([this.#readAll(command), this.#notifyAll(command)]);
  }

  close(): void {
    this.#closed.abort();
    this.#wake?.();
  }

  async #readAll(command: Configured): Promise<void> {
    try {
      while (await this.#read()) this.#wake?.();
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      command.report(`its settings can no longer be watched: ${failureSummary(error)}`);
    }
  }

  async #read(): Promise<boolean> {
    const next = await this.#changes.next();
    if (next.done === true) return false;
    const { entries, header, lacksSecrets } = next.value;
    const { instance, prefix } = this.#plan;
    // Without its secrets, the command might fall back to a default password.
    if (lacksSecrets) return this.#read();
    const settings = settingsOf(entries.values(), prefix, instance);
    // The files of an earlier run may be the last copy.
    if (settings.size === 0 && this.#latest.size > 0 && header.clusterId !== this.#clusterId) {
      this.#output.message(`rollcall: the cluster is new, and has no settings under ${prefix}; keeping the last ones`);
      return true;
    }
    this.#latest = settings;
    this.#clusterId = header.clusterId;
    return true;
  }

  async #notifyAll(command: Configured): Promise<void> {
    const { signal } = this.#closed;
    while (!signal.aborted) {
      const isOld = isSame(this.#latest, this.#present) || this.#latest === this.#tried;
      if (isOld) {
        command.settle(!isSame(this.#latest, this.#present));
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
        continue;
      }
      await pause(this.#clock, settleMs, signal);
      if (signal.aborted) return;
      try {
        await this.#notify(command);
      } catch (error) {
        if (!(error instanceof CliError)) throw error;
        command.report(`it keeps its former settings: ${error.message}`);
      }
    }
  }

  async #notify(command: Configured): Promise<void> {
    const { onChange } = this.#plan;
    if (onChange !== 'restart') {
      this.#tried = this.#latest;
      this.#apply(this.#latest);
      if (onChange !== undefined) {
        const next = command.notify(onChange)
          ? `sending ${onChange}`
          : `it handles no ${onChange}, which would end it, and reads them at its next start`;
        command.report(`its settings have changed: ${next}`);
      }
      return;
    }
    // Take the lock first, so that instances of the service never stop together.
    const lock = await this.#turn(command);
    try {
      const [latest, former] = [this.#latest, this.#present];
      if (this.#closed.signal.aborted || isSame(latest, former)) return;
      this.#tried = latest;
      await command.restart({
        apply: () => this.#apply(latest),
        revert: () => this.#revert(former),
        isOutdated: () => !isSame(this.#latest, latest),
      });
    } finally {
      await lock?.unlock().catch(() => {});
    }
  }

  /** Waits until no other instance of the service is restarting. */
  async #turn(command: Configured): Promise<Lock | undefined> {
    const { signal } = this.#closed;
    const name = restartLockOf(this.#plan.service);
    let isReported = false;
    while (!signal.aborted) {
      try {
        return await this.#client.lock(name, { namespace: this.#namespace, reason: hostname(), signal });
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        if (signal.aborted) return undefined;
        if (!error.retryable && !isReported) {
          isReported = true;
          command.report(`it keeps its former settings until it gets the lock ${name}: ${failureSummary(error)}`);
        }
        await pause(this.#clock, error.retryable ? retryMs : rejectedRetryMs, signal);
      }
    }
    return undefined;
  }

  #apply(settings: Settings): Variables {
    const variables = this.#variablesOf(settings);
    const { directory, prefix } = this.#plan;
    if ('PATH' in variables && !('PATH' in this.variables)) {
      const name = [...settings.keys()].find((each) => each.toUpperCase() === 'PATH');
      const effect = 'replaces $PATH, in which programs are searched';
      this.#output.message(`rollcall: the setting ${prefix}${name} ${effect}; rename it if you do not want that`);
    }
    if (directory !== undefined) {
      try {
        writeSettings(directory, settings, this.#clusterId);
      } catch (error) {
        // Some files may have changed already. At startup there are no previous settings to restore.
        if (this.#present.size > 0) this.#revert(this.#present);
        throw error;
      }
    }
    this.#present = settings;
    return variables;
  }

  /** Best effort: the command continues even if the directory cannot be written. */
  #revert(former: Settings): Variables {
    const { directory } = this.#plan;
    this.#present = former;
    try {
      if (directory !== undefined) writeSettings(directory, former, this.#clusterId);
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
    }
    return this.#variablesOf(former);
  }

  #variablesOf(settings: Settings): Variables {
    const { directory, reserved } = this.#plan;
    return directory === undefined ? variablesOf(settings, reserved) : {};
  }
}
