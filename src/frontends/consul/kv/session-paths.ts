import { needFeature } from '../../../registry/api/caught-up.ts';
import type { FollowedReplica } from '../../../registry/api/change-or-timeout.ts';
import type { KeysApi } from '../../../registry/api/config/keys-api.ts';
import { configTableName } from '../../../core/state-machine/tables/config-table.ts';
import {
  type KeySession,
  keySessionIn,
  keySessionsIn,
  keySessionsScope,
  type OpenedKeySession,
} from '../../../core/state-machine/tables/key-sessions.ts';
import {
  type ConsulResponse,
  type PathHandler,
  type ConsulRequest,
  NotFound,
  ServerError,
  requireMethod,
} from '../request.ts';
import { bodyOf, Fields } from '../body.ts';
import { parseJson } from '../json-text.ts';
import type { KeyChanges } from './key-changes.ts';
import { LazyJson } from '../responses/lazy-json.ts';
import type { Members } from '../members.ts';
import { BadRequest, durationMs } from '../parameters.ts';
import type { RegistrationWriter } from '../registrations/registration-writer.ts';
import type { Access } from '../../../registry/auth/access.ts';
import { serfHealth } from '../registrations/check-state.ts';
import { serviceTarget } from '../../../registry/auth/permissions.ts';
import { checkOneService } from '../nodes/id-lookup.ts';
import { mayChange } from '../registrations/registration-draft.ts';
import { type BoundCheck, healthyCheckIds } from './session-checks.ts';
import type { BlockingQueries } from '../blocking-queries.ts';

export interface SessionsOptions {
  readonly access: Access;
  /** The caller's node. Default: this member. */
  readonly nodeOf?: (request: ConsulRequest) => string;
  readonly keys: KeysApi;
  readonly changes: KeyChanges;
  readonly members: Pick<Members, 'withId'>;
  readonly writer: Pick<RegistrationWriter, 'caughtUp' | 'registered'>;
  readonly replica: FollowedReplica & { readonly memberId: string };
}

const limits = {
  bodyBytesMax: 64 * 1024,
  /** The JSON of `SessionDetails`. */
  aboutLengthMax: 8 * 1024,
  checksMax: 128,
  ttlMsMin: 10_000,
  ttlMsMax: 86_400_000,
  lockDelayMsMax: 60_000,
} as const;
const lockDelayMsDefault = 15_000;
const nanosecondsPerMs = 1_000_000;
/** A number below 1,000 means seconds, not nanoseconds. */
const secondsMsMax = 1_000 / nanosecondsPerMs;
const secondsFactor = 1_000 * nanosecondsPerMs;
/** A UUID of version 8, which Consul never generates. */
const sessionId = /^([0-9a-f]{8})-([0-9a-f]{4})-8([0-9a-f]{3})-8000-000000000000$/;

/** Fields of a session that are only stored and returned. */
interface SessionDetails {
  readonly name: string;
  readonly node: string;
  readonly ttl: string;
  readonly nodeChecks: readonly string[];
  /** The older field, which names checks of both kinds. */
  readonly checks?: readonly string[];
  readonly serviceChecks: readonly { readonly ID: string; readonly Namespace: string }[];
}

interface ShownSession {
  readonly ID: string;
  readonly Node: string;
}

/** Sessions that hold keys: `session/`. */
export class SessionPaths implements PathHandler {
  readonly #options: SessionsOptions;
  readonly #waiting: BlockingQueries;

  constructor(options: SessionsOptions, waiting: BlockingQueries) {
    this.#options = options;
    this.#waiting = waiting;
  }

  async respond(request: ConsulRequest, path: string): Promise<ConsulResponse | undefined> {
    const [, call = '', id = ''] = /^([^/]*)\/?(.*)$/s.exec(path) ?? [];
    if (call === 'info' || call === 'list' || call === 'node') return this.#read(request, call, id);
    if (call !== 'create' && call !== 'renew' && call !== 'destroy') return undefined;
    requireMethod('PUT', request);
    if (call === 'create') return { body: { ID: await this.#open(request) } };
    if (id === '') throw new BadRequest('Missing session');
    const { keys } = this.#options;
    const leaseId = leaseOf(id);
    if (call === 'destroy') {
      if (leaseId !== undefined) await keys.endSession(leaseId, request.caller);
      return { body: true };
    }
    const session = leaseId === undefined ? undefined : await keys.renewSession(leaseId, request.caller);
    if (session === undefined) throw new NotFound(`Session id '${id}' not found`);
    return { body: [this.#shown(session)] };
  }

  async #read(request: ConsulRequest, call: 'info' | 'list' | 'node', name: string): Promise<ConsulResponse> {
    requireMethod('GET', request);
    const { changes, keys, replica } = this.#options;
    const { caller, namespace } = request;
    const authorize = (): void => keys.authorizeSessionList(caller);
    const index = await this.#waiting.until(request, { authorize, ...changes.subject(keySessionsScope, () => true) });
    const found =
      call === 'info' ? [keySessionIn(replica.state.table(configTableName), leaseOf(name) ?? 0)] : this.#all();
    const body = LazyJson.array(found, (session) => {
      if (session?.namespace !== namespace || !keys.isSessionVisible(session, caller)) return [];
      return [this.#shown(session)].filter(({ Node }) => call !== 'node' || Node === name);
    });
    return { index, body };
  }

  /** Looks up each session separately, since the table may change while the response is sent. */
  *#all(): Generator<OpenedKeySession, void, undefined> {
    for (let after = 0; ;) {
      const [next] = keySessionsIn(this.#options.replica.state.table(configTableName), after);
      if (next === undefined) return;
      yield next;
      after = next.leaseId;
    }
  }

  async #open(consulRequest: ConsulRequest): Promise<string> {
    const { caller, namespace, request } = consulRequest;
    const { replica } = this.#options;
    await needFeature(replica, 'session', 'key-sessions');
    const body = await bodyOf(request, limits.bodyBytesMax);
    const fields = new Fields(body.length === 0 ? {} : (parseJson(body) ?? {}), '');
    const behavior = fields.text('Behavior');
    if (!['', 'release', 'delete'].includes(behavior)) {
      throw new ServerError(`Invalid Behavior setting '${behavior}': choose release or delete`);
    }
    const checks = fields.texts('Checks');
    const hasDefault = !fields.isGiven('NodeChecks') && (checks.length > 0 || !fields.isGiven('Checks'));
    const about: SessionDetails = {
      name: fields.text('Name'),
      node: fields.text('Node') || this.#nodeOf(consulRequest),
      ttl: fields.text('TTL'),
      nodeChecks: hasDefault ? [serfHealth.id] : fields.texts('NodeChecks'),
      ...(checks.some((id) => id !== serfHealth.id || !hasDefault) && { checks }),
      serviceChecks: fields.parts('ServiceChecks').map((each) => ({ ID: each.text('ID'), Namespace: '' })),
    };
    if (JSON.stringify(about).length > limits.aboutLengthMax) {
      throw new BadRequest(`Name, Node and checks are longer than ${limits.aboutLengthMax} characters; shorten them`);
    }
    const bound = await this.#boundChecks(about, consulRequest);
    const session: Omit<KeySession, 'leaseId'> = {
      namespace,
      ttlMs: ttlMsOf(about.ttl),
      lockDelayMs: lockDelayMsOf(fields),
      deletesKeys: behavior === 'delete',
      about: JSON.stringify(bound.length === 0 ? about : { ...about, bound }),
    };
    return sessionIdOf(await this.#options.keys.openSession(session, caller));
  }

  #nodeOf(request: ConsulRequest): string {
    return this.#options.nodeOf?.(request) ?? this.#options.replica.memberId;
  }

  /** Rejects a session whose node or checks do not exist, or whose checks are critical. */
  async #boundChecks(
    { checks = [], node, nodeChecks, serviceChecks }: SessionDetails,
    request: ConsulRequest,
  ): Promise<readonly BoundCheck[]> {
    const { members, replica, writer } = this.#options;
    const ids = new Set([...checks, ...nodeChecks, ...serviceChecks.map(({ ID }) => ID)]);
    if (ids.size > limits.checksMax) throw new BadRequest(`A session can name at most ${limits.checksMax} checks`);
    await writer.caughtUp(request.signal);
    const isImplicit = node === this.#nodeOf(request) || members.withId(node) !== undefined;
    if (!isImplicit && writer.registered.onNode(request.namespace, node).length === 0) {
      throw new ServerError(`Missing node registration for ${JSON.stringify(node)}: register it first`);
    }
    const record = writer.registered.recordEntry(request.namespace, node);
    const bound = [...ids].flatMap((id) => {
      if (id !== serfHealth.id) return this.#checkWithId(id, node, request);
      // Without an agent, nothing proves that a node is dead.
      return record?.checkIds.includes(id) ? { name: record.name, id } : [];
    });
    const critical = bound.find(({ id, name }) => !healthyCheckIds(replica.state, name).has(id));
    if (critical !== undefined) throw new ServerError(`Check '${critical.id}' is in critical state`);
    return record === undefined || isImplicit ? bound : [...bound, { name: record.name, id: '' }];
  }

  /**
   * Without an agent, a program may not know its node's name, so the caller's node or the only match is accepted too.
   */
  #checkWithId(id: string, node: string, request: ConsulRequest): BoundCheck {
    const { access, writer } = this.#options;
    const all = writer.registered.withCheck(request.namespace, id);
    const hasAgent = writer.registered.recordEntry(request.namespace, node)?.recordFields?.owner !== undefined;
    const on = (name: string): typeof all => all.filter((each) => each.node === name);
    const choices = hasAgent ? [on(node)] : [on(node), on(this.#nodeOf(request)), all.length === 1 ? all : []];
    const matches = choices.find(({ length }) => length > 0) ?? [];
    // Another team may use the same id on this node.
    const own = matches.filter(({ name }) => mayChange(access, request.caller, name));
    const readable = matches.filter(({ name }) => access.sees(request.caller, serviceTarget(name)));
    const meant = [own, readable].find(({ length }) => length > 0) ?? matches;
    checkOneService(access, { kind: 'check', id }, meant, 'Send a token that may register only one of them');
    const [found] = meant;
    if (found === undefined)
      throw new ServerError(`Missing check '${id}' registration on node ${JSON.stringify(node)}`);
    return { name: found.name, id };
  }

  #shown({ about, createRevision, deletesKeys, leaseId, lockDelayMs }: OpenedKeySession): ShownSession {
    const { checks, name, node, nodeChecks, serviceChecks, ttl } = JSON.parse(about) as SessionDetails;
    const index = this.#waiting.at(createRevision);
    const shown = {
      ID: sessionIdOf(leaseId),
      Name: name,
      Node: node,
      LockDelay: lockDelayMs * nanosecondsPerMs,
      Behavior: deletesKeys ? 'delete' : 'release',
      TTL: ttl,
      Checks: checks,
      NodeChecks: nodeChecks,
      ServiceChecks: serviceChecks.length === 0 ? null : serviceChecks,
      CreateIndex: index,
      ModifyIndex: index,
    };
    return shown;
  }
}

/** Encodes a lease id as a session id; empty for 0. */
export function sessionIdOf(leaseId: number): string {
  if (leaseId === 0) return '';
  const digits = leaseId.toString(16).padStart(15, '0');
  return `${digits.slice(0, 8)}-${digits.slice(8, 12)}-8${digits.slice(12)}-8000-000000000000`;
}

/** Returns undefined unless the id has Rollcall's format. */
export function leaseOf(id: string): number | undefined {
  const [, ...digits] = sessionId.exec(id) ?? [];
  const leaseId = Number.parseInt(digits.join(''), 16);
  return leaseId > 0 && Number.isSafeInteger(leaseId) ? leaseId : undefined;
}

/** Returns 0 for a session that lives until it is destroyed. */
function ttlMsOf(ttl: string): number {
  const ms = ttl === '' ? 0 : durationMs(ttl);
  const { ttlMsMax, ttlMsMin } = limits;
  if (ms === 0) return 0;
  if (ms === undefined) throw new ServerError(`Session TTL '${ttl}' invalid: invalid duration; write one like 15s`);
  if (ms < ttlMsMin || ms > ttlMsMax) {
    // Patroni parses the minimum from this message.
    throw new ServerError(`Invalid Session TTL '${Math.round(ms * nanosecondsPerMs)}', must be between [10s=24h0m0s]`);
  }
  return Math.ceil(ms);
}

function lockDelayMsOf(fields: Fields): number {
  const ms = fields.durationMs('LockDelay') ?? lockDelayMsDefault;
  return Math.min(Math.ceil(ms < secondsMsMax ? ms * secondsFactor : ms), limits.lockDelayMsMax);
}
