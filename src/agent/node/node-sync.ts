import type { Clock, Timer } from '../../base/clock.ts';
import {
  agentHeaders,
  agentPaths,
  leaseNotHeld,
  nodeLimits,
  type SyncRequest,
  type SyncResponse,
} from '../../frontends/consul/agent-protocol.ts';
import { ServerError } from '../../frontends/consul/request.ts';
import { type AgentLog, messageOf } from '../log.ts';
import type { KnownPermissions } from '../members/known-permissions.ts';
import { type MemberPool, Unavailable } from '../members/member-pool.ts';
import type { MemberRequest, MemberResponse } from '../members/transport.ts';
import { type Identified, keyOf, type LocalCheck, type LocalService } from './definitions.ts';
import { LocalState, type SavedState } from './local-state.ts';
import { putRequest, Registrar } from './registrar.ts';
import { ownersIn, RemoteNode, type Repair, repairsOf } from './repairs.ts';
import { Replay } from './replay.ts';
import { followDefaultToken, ownerOf } from './spare-tokens.ts';

export interface NodeSyncOptions {
  readonly clock: Clock;
  readonly log: AgentLog;
  readonly members: MemberPool;
  readonly permissions: KnownPermissions;
  readonly defaultToken: () => string;
  readonly meta: () => SyncRequest['Meta'];
  readonly saved: SavedState | undefined;
  readonly save: (state: SavedState) => Promise<void>;
}

/** A third of the node's lease. */
const syncEveryMs = 10_000;
const retryMs = 2_000;

type Reported = readonly [response: SyncResponse, clusterId: string];
type Definition = LocalService | LocalCheck;

export interface Rejection {
  readonly message: string;
  readonly definition: Definition | undefined;
  readonly status: number;
}

/** Programs see this message too, and would mistake the members' original error for a problem with their own token. */
const ownTokenRejected =
  "The agent cannot hold the lease of its node: the members reject the agent's own token or certificate, not the " +
  "caller's. Import that token with `rollcall token create NAME --file FILE`, or give the agent a valid one and send " +
  'it SIGHUP. It needs a role with register=consul-nodes';

/** Keeps the members' view of the node equal to the agent's, and thereby renews the node's lease. */
export class NodeSync {
  readonly state: LocalState;
  readonly registrar: Registrar;
  readonly #options: NodeSyncOptions;
  readonly #replay: Replay;
  /** The services that were removed for their checks since the last report. */
  readonly #overdue = new Set<string>();
  #queue: Promise<unknown> = Promise.resolve();
  #queuedSync: Promise<void> | undefined;
  #timer: Timer | undefined;
  #soon: Timer | undefined;
  #reportedMs = -Infinity;
  #problems: readonly string[] = [];
  #rejections: readonly string[] = [];
  #rejected: readonly Rejection[] = [];
  #leaseProblem: string | undefined;
  #saveProblem: string | undefined;
  /** The cluster that the last sync reached; undefined if the sync failed. */
  #clusterId: string | undefined;
  #isStopped = false;

  constructor(options: NodeSyncOptions) {
    this.#options = options;
    this.state = new LocalState(options.saved, options.clock, (id, { status }) => {
      options.log.info(`check ${JSON.stringify(id)} is ${status}`);
      this.#syncSoon();
    });
    this.registrar = new Registrar(this.state, options.permissions, (request) => this.send(request));
    this.#replay = new Replay(this.state, options.members, options.permissions, options.log);
  }

  /** Why the members have not accepted the definitions from files in the last sync. */
  get rejections(): readonly string[] {
    return this.#rejections;
  }

  /** Why the members have rejected the last report, if they have. */
  get leaseProblem(): string | undefined {
    return this.#leaseProblem;
  }

  /** Why the members have rejected this check or its service in the last complete sync, if they have. */
  rejectionOf(check: LocalCheck): Rejection | undefined {
    return this.#rejected.find(
      ({ definition }) =>
        definition !== undefined && keyOf(definition) === keyOf('serviceId' in definition ? check : ownerOf(check)),
    );
  }

  /** Whether the last sync has succeeded, with the cluster that this response comes from. */
  isInSyncWith({ headers }: MemberResponse): boolean {
    return this.#clusterId !== undefined && (headers[agentHeaders.cluster] ?? this.#clusterId) === this.#clusterId;
  }

  /** Changes the registrations and saves them. No sync runs meanwhile, since it would remove what it does not list. */
  change<T>(change: () => Promise<T> | T): Promise<T> {
    return this.#enqueue(async () => {
      if (this.#isStopped) throw new ServerError('The agent is stopping');
      const result = await change();
      this.#syncSoon();
      await this.#save();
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
      const { clock, log } = this.#options;
      this.#queuedSync = undefined;
      this.#soon?.cancel();
      this.#soon = undefined;
      if (this.#isStopped) return;
      let problems: readonly string[];
      let nextMs = syncEveryMs;
      try {
        const rejected = (this.#rejected = await this.#reconcile());
        problems = rejected.map(({ message }) => message);
        this.#rejections = rejected.filter(({ definition }) => definition?.isFromFile).map(({ message }) => message);
      } catch (error) {
        if (this.#isStopped) return;
        const cause = error instanceof ServerError && typeof error.cause === 'string' ? ` (${error.cause})` : '';
        problems = [messageOf(error) + cause];
        this.#rejections = error instanceof Unavailable ? [] : problems;
        this.#clusterId = undefined;
        nextMs = retryMs;
      }
      await this.#save();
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
      return this.#save();
    });
  }

  /** Stops, and ends the lease. The agent's services disappear until it starts again. */
  leave(): Promise<void> {
    this.#isStopped = true;
    const nothing = { Services: [], ScopedServices: [], Checks: [], IsLeaving: true };
    return this.#enqueue(async () => {
      await this.#sendReport(nothing);
    });
  }

  /** A change has taken effect by now, so a full disk must not fail it. Each sync tries again. */
  async #save(): Promise<void> {
    const { log, permissions, save } = this.#options;
    const former = this.#saveProblem;
    const state = { permissions: permissions.saved(), ...this.state.saved() };
    this.#saveProblem = await save(state).then(() => undefined, messageOf);
    if (this.#saveProblem === former) return;
    if (this.#saveProblem === undefined) log.info('the state is saved again');
    else log.warn(`${this.#saveProblem}; until this is repaired, a restart of the agent loses the changes since`);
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
  async #reconcile(): Promise<readonly Rejection[]> {
    const { state } = this;
    for (const check of state.checks.values()) {
      const service = ownerOf(check);
      if (!state.services.has(keyOf(service)) || !state.isOverdue(check)) continue;
      this.#options.log.warn(`deregistered service ${JSON.stringify(service.id)}: its check was critical for too long`);
      state.removeService(service);
      if (this.#overdue.size < nodeLimits.servicesMax) this.#overdue.add(keyOf(service));
    }
    const { defaultToken, permissions } = this.#options;
    followDefaultToken(state, defaultToken());
    const [remote, clusterId] = await this.#report();
    for (const [key, { id }] of state.maintenance)
      if (id !== '' && !state.services.has(key)) state.maintenance.delete(key);
    const tokens = [...state.services.values(), ...state.checks.values()].flatMap(({ token }) => token ?? []);
    permissions.synced(remote.PermissionsRevision, new Set([defaultToken(), ...tokens]));
    state.cluster = { datacenter: remote.Datacenter ?? state.cluster.datacenter, isScoped: remote.IsScoped === true };
    const rejections: Rejection[] = [];
    let hasRegistered = false;
    const node = new RemoteNode(remote);
    for (const owner of ownersIn(state)) {
      const [service, stored] = [state.services.get(keyOf(owner)), node.service(owner)];
      if (service !== undefined) service.drain = stored?.Drain;
      if (service?.digest === '' && stored !== undefined) service.digest = stored.Digest;
      for (const repair of repairsOf(owner, state, node)) {
        const [{ body, status }, { definition }] = [await this.#repair(owner, repair), repair];
        hasRegistered ||= status === 200 && definition !== undefined;
        if (status === 200) continue;
        const message = `the members reject ${subjectOf(owner, repair)}: ${body.toString()}`;
        rejections.push({ message, definition, status });
      }
    }
    // A registration carries the status of its checks, but not their output.
    if (hasRegistered && state.checks.size > 0) await this.#report();
    this.#clusterId = clusterId;
    return rejections;
  }

  async #report(): Promise<Reported> {
    const delayed = await this.#replay.run();
    const reported = await this.#sendReport({ Overdue: [...this.#overdue], ...this.state.report(delayed) });
    this.#overdue.clear();
    return reported;
  }

  async #sendReport(report: Omit<SyncRequest, 'Meta'>): Promise<Reported> {
    const { clock, members, meta } = this.#options;
    const { body, headers, status } = await members.send(
      putRequest(agentPaths.sync, undefined, { Meta: meta(), ...report }),
    );
    const error = status === 200 ? undefined : leaseError(status, body.toString());
    this.#leaseProblem = error?.message;
    if (error !== undefined) throw error;
    this.#reportedMs = clock.monotonicMs();
    return [JSON.parse(body.toString()) as SyncResponse, String(headers[agentHeaders.cluster])];
  }

  #repair(owner: Identified, repair: Repair): Promise<MemberResponse> {
    const { registrar, state } = this;
    if (repair.kind === 'service') return registrar.service(repair.definition, repair.checks, repair.options);
    if (repair.kind === 'maintenance') return registrar.maintenance(repair.maintenance, [owner], repair.options);
    return registrar.check(repair.definition, state.servicesWithId(owner.id), repair.options);
  }
}

function subjectOf(owner: Identified, { definition, kind }: Repair): string {
  if (definition !== undefined) return `${kind} ${JSON.stringify(definition.id)}`;
  return `the maintenance of ${owner.id === '' ? 'the node' : `service ${JSON.stringify(owner.id)}`}`;
}

function leaseError(status: number, reason: string): ServerError {
  if (status === 501) return new ServerError('The members do not support agents; upgrade them first');
  if (status === 403) return new ServerError(ownTokenRejected, { cause: reason });
  return new ServerError(`The agent cannot hold the lease of its node: ${reason}`);
}
