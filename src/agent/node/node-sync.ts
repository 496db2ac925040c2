import type { Clock, Timer } from '../../base/clock.ts';
import {
  agentPaths,
  leaseNotHeld,
  type SyncRequest,
  type SyncResponse,
} from '../../frontends/consul/agent-protocol.ts';
import { ServerError } from '../../frontends/consul/request.ts';
import { type AgentLog, messageOf } from '../log.ts';
import type { MemberPool } from '../members/member-pool.ts';
import type { MemberRequest, MemberResponse } from '../members/transport.ts';
import { LocalState, type SavedState } from './local-state.ts';
import { putRequest, Registrar } from './registrar.ts';

export interface NodeSyncOptions {
  readonly clock: Clock;
  readonly log: AgentLog;
  readonly members: MemberPool;
  readonly meta: () => SyncRequest['Meta'];
  readonly saved: SavedState | undefined;
  readonly save: (state: SavedState) => Promise<void>;
}

/** A third of the node's lease. */
const syncEveryMs = 10_000;
const retryMs = 2_000;

type Repair = readonly [subject: string, run: () => Promise<MemberResponse>];

/** Keeps the members' view of the node equal to the agent's, and thereby renews the node's lease. */
export class NodeSync {
  readonly state: LocalState;
  readonly registrar: Registrar;
  readonly #options: NodeSyncOptions;
  #queue: Promise<unknown> = Promise.resolve();
  #queuedSync: Promise<void> | undefined;
  #timer: Timer | undefined;
  #soon: Timer | undefined;
  #reportedMs = -Infinity;
  #problems: readonly string[] = [];
  #isStopped = false;

  constructor(options: NodeSyncOptions) {
    this.#options = options;
    this.state = new LocalState(options.saved, options.clock, (id, { status }) => {
      options.log.info(`check ${JSON.stringify(id)} is ${status}`);
      this.#syncSoon();
    });
    this.registrar = new Registrar(this.state, (request) => this.send(request));
  }

  /** What has failed in the last sync. */
  get problems(): readonly string[] {
    return this.#problems;
  }

  /** Changes the registrations and saves them. No sync runs meanwhile, since it would remove what it does not list. */
  change<T>(change: () => Promise<T> | T): Promise<T> {
    return this.#enqueue(async () => {
      if (this.#isStopped) throw new ServerError('The agent is stopping');
      const result = await change();
      this.#syncSoon();
      await this.#options.save(this.state.saved());
      return result;
    });
  }

  /** Sends a request that needs the node's lease. Call it only within `change`. */
  async send(request: MemberRequest): Promise<MemberResponse> {
    const { clock, members } = this.#options;
    // A long queue must not delay the renewal.
    if (!members.isDown && clock.monotonicMs() - this.#reportedMs > syncEveryMs) await this.#report();
    const response = await members.send(request);
    if (response.status !== leaseNotHeld) return response;
    await this.#report();
    return members.send(request);
  }

  /** Resolves after a sync that begins after this call. Never rejects. */
  sync(): Promise<void> {
    return (this.#queuedSync ??= this.#enqueue(async () => {
      const { clock, log, save } = this.#options;
      this.#queuedSync = undefined;
      this.#soon?.cancel();
      this.#soon = undefined;
      if (this.#isStopped) return;
      const problems: string[] = [];
      let nextMs = syncEveryMs;
      try {
        problems.push(...(await this.#reconcile()));
      } catch (error) {
        problems.push(messageOf(error));
        nextMs = retryMs;
      }
      await save(this.state.saved()).catch((error: unknown) => problems.push(messageOf(error)));
      for (const problem of problems) if (!this.#problems.includes(problem)) log.warn(problem);
      if (problems.length === 0 && this.#problems.length > 0) log.info('the node is in sync again');
      this.#problems = problems;
      this.#timer?.cancel();
      this.#timer = clock.setTimer(nextMs, () => void this.sync());
    }));
  }

  /** Leaves the lease running, so that a restart goes unnoticed. */
  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#enqueue(() => {
      this.#timer?.cancel();
      this.#soon?.cancel();
      this.state.stop();
      return this.#options.save(this.state.saved()).catch((error: unknown) => this.#options.log.warn(messageOf(error)));
    });
  }

  /** A sync covers the whole node, so a larger node collects its changes for longer: up to half a second. */
  #syncSoon(): void {
    const { checks, services } = this.state;
    this.#soon ??= this.#options.clock.setTimer((checks.size + services.size) / 4, () => void this.sync());
  }

  #enqueue<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(task);
    this.#queue = result.catch(() => undefined);
    return result;
  }

  /** Resolves with the members' rejections. */
  async #reconcile(): Promise<readonly string[]> {
    const { state } = this;
    for (const { id, serviceId } of state.checks.values()) {
      if (!state.services.has(serviceId) || state.running(id)?.isOverdue !== true) continue;
      this.#options.log.warn(`deregistered service ${JSON.stringify(serviceId)}: its check was critical for too long`);
      state.removeService(serviceId);
    }
    const rejections: string[] = [];
    for (const [subject, run] of this.#repairs(await this.#report())) {
      const { body, status } = await run();
      if (status !== 200) rejections.push(`the members reject ${subject}: ${body.toString()}`);
    }
    return rejections;
  }

  async #report(): Promise<SyncResponse> {
    const { clock, members, meta } = this.#options;
    const { state } = this;
    const report: SyncRequest = { Meta: meta(), Services: [...state.services.keys()], Checks: state.reports() };
    const { body, status } = await members.send(putRequest(agentPaths.sync, undefined, report));
    if (status === 501) throw new ServerError('The members do not support agents; upgrade them first');
    if (status !== 200) throw new ServerError(`The agent cannot hold the lease of its node: ${body.toString()}`);
    this.#reportedMs = clock.monotonicMs();
    return JSON.parse(body.toString()) as SyncResponse;
  }

  /** The node comes first, so that no service is offered while its node should be out. */
  *#repairs(remote: SyncResponse): Generator<Repair, void, undefined> {
    const { registrar, state } = this;
    const digests = new Map(remote.Services.map(({ Digest, ID }) => [ID, Digest]));
    const checkIds = new Set(remote.Checks);
    const checked = [...state.checks.values()].map(({ serviceId }) => serviceId);
    for (const id of new Set(['', ...state.services.keys(), ...checked])) {
      const [service, digest, checks] = [state.services.get(id), digests.get(id), state.checksOf(id)];
      const subject = id === '' ? 'the node' : `service ${JSON.stringify(id)}`;
      if (service?.digest === '' && digest !== undefined) service.digest = digest;
      if (service !== undefined && (digest === undefined || service.digest !== digest)) {
        yield [subject, () => registrar.service(service, checks, { isLost: digest === undefined })];
      } else {
        for (const check of checks) {
          const isLost = !checkIds.has(check.id);
          if (!isLost && check.isAccepted === true) continue;
          yield [`check ${JSON.stringify(check.id)}`, () => registrar.check(check, { isLost })];
        }
      }
      const maintenance = state.maintenance.get(id);
      if (maintenance !== undefined && maintenance.isEnabled !== remote.Maintenance.includes(id)) {
        yield [`the maintenance of ${subject}`, () => registrar.maintenance(maintenance)];
      }
    }
  }
}
