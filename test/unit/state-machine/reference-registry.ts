import { must } from '../../../src/base/assert.ts';
import { rejectionTextV1 } from '../../../src/core/state-machine/apply/rejection-texts-v1.ts';
import type {
  BatchItem,
  ChangeEvent,
  Command,
  CommandBody,
  CommandResult,
  InstanceName,
  LeaseChange,
  Lifetime,
  RejectionProblem,
  RejectionReason,
  RemovalCause,
  SessionChange,
  SessionOperation,
  SessionOutcome,
  StateMachineLimits,
} from '../../../src/core/state-machine/types.ts';
import { fittingOf, judged, leaseRejected, rejectedBy, specRevisionOf } from './reference-checks.ts';
import {
  causeOf,
  type End,
  historyRecord,
  identityBytes,
  identityText,
  keyOf,
  ownerOf,
  plain,
  type ReferenceChange,
  type ReferenceInstance,
  type ReferenceLease,
  type ReferenceRequest,
  type ReferenceSession,
  sha256,
  viewOf,
} from './reference-encodings.ts';

type Body<Kind extends CommandBody['kind']> = Extract<CommandBody, { kind: Kind }>;
/**
 * The reference model for RegistryState: plain objects, derived values recomputed on every use, and encodings written
 * byte by byte.
 */
export class ReferenceRegistry {
  readonly limits: StateMachineLimits;
  featureLevel = 1;
  revision = 0;
  replicatedTimeMs = 0;
  nextLeaseId = 1;
  nextSequence = 0;
  instances: ReferenceInstance[] = [];
  leases: ReferenceLease[] = [];
  sessions: ReferenceSession[] = [];
  requests: ReferenceRequest[] = [];
  removals = new Map<string, number>();
  /** All changes ever made, and the part that the history retains. */
  log: ChangeEvent[] = [];
  history: ReferenceChange[] = [];
  floor = 0;
  results: CommandResult[] = [];
  events: ChangeEvent[] = [];
  leaseChanges: LeaseChange[] = [];
  sessionChanges: SessionChange[] = [];
  #wallMs = 0;
  #term = 0;
  #command: Command | undefined;

  constructor(limits: StateMachineLimits) {
    this.limits = limits;
  }

  beginEntry(term: number, wallMs: number, elapsedMs: number): void {
    this.results = [];
    this.events = [];
    this.leaseChanges = [];
    this.sessionChanges = [];
    this.#term = term;
    this.#wallMs = wallMs;
    this.replicatedTimeMs += elapsedMs;
    this.requests = this.requests.filter(
      (request) => this.replicatedTimeMs - request.timeMs < this.limits.requestIdTtlMs,
    );
  }

  command(command: Command): void {
    const eventsBefore = this.log.length;
    this.#command = command;
    this.results.push(this.#once(command));
    this.#forget(this.log.length - eventsBefore);
  }

  find(name: InstanceName): ReferenceInstance | undefined {
    return this.instances.find((instance) => keyOf(instance.name) === keyOf(name));
  }

  lease(leaseId: number): ReferenceLease | undefined {
    return this.leases.find((lease) => lease.leaseId === leaseId);
  }

  session(sessionId: number): ReferenceSession | undefined {
    return this.sessions.find((session) => session.sessionId === sessionId);
  }

  membersOf(leaseId: number): ReferenceInstance[] {
    return this.sorted().filter((instance) => instance.leaseId === leaseId);
  }

  sorted(): ReferenceInstance[] {
    return this.instances.toSorted((a, b) => (keyOf(a.name) < keyOf(b.name) ? -1 : 1));
  }

  #once(command: Command): CommandResult {
    const { requestId } = command;
    const identity = identityText(command);
    const first = this.requests.find((request) => request.requestId === requestId);
    if (requestId === '') return this.#run(command);
    if (first?.identity === identity) return first.result;
    if (first !== undefined) return this.refused('REQUEST_ID_REUSED', 'request_id', 'request-id-reused');
    if (this.requests.length >= this.limits.requestIdsMax) {
      return this.refused('OVERLOADED', 'request_id', 'request-ids-full');
    }
    const result = this.#run(command);
    this.requests.push({
      sequence: this.nextSequence,
      timeMs: this.replicatedTimeMs,
      requestId,
      identity,
      fingerprint: sha256(identityBytes(command)).subarray(0, 16),
      result,
    });
    this.nextSequence += 1;
    return result;
  }

  #run({ body, reason }: Command): CommandResult {
    switch (body.kind) {
      case 'register':
      case 'register-chosen':
        return this.#register(body);
      case 'set-status':
      case 'change-table':
      case 'mark-drained':
      case 'change-instances':
        throw new Error(`${body.kind} has its own tests`);
      case 'judge-instances':
        return this.#judge(body);
      case 'raise-lease-ids':
        if (body.leaseId > this.nextLeaseId) this.nextLeaseId = body.leaseId;
        return { kind: 'lease-ids-raised', revision: this.revision, leaseId: this.nextLeaseId };
      case 'update':
      case 'update-at':
        return this.#update(body);
      case 'deregister':
        return this.#deregister(body, reason);
      case 'grant-lease': {
        const leaseId = this.#grant(body.ttlMs, false);
        return { kind: 'lease-granted', revision: this.revision, leaseId, ttlMs: body.ttlMs };
      }
      case 'revoke-lease': {
        const lease = this.lease(body.leaseId);
        if (lease !== undefined && lease.end === '') return this.#end(lease, 'revoked', reason);
        const remaining = this.membersOf(body.leaseId).length;
        return { kind: 'lease-ended', revision: this.revision, existed: false, instances: 0, remaining };
      }
      case 'expire-lease': {
        const lease = this.lease(body.leaseId);
        if (lease === undefined || lease.end !== '') return this.refused('UNKNOWN_LEASE', 'lease_id', 'lease-absent');
        if (body.term !== this.#term) {
          return this.refused('UNKNOWN_LEASE', 'term', 'expiry-of-other-term', this.#term);
        }
        if (body.epoch === lease.epoch) return this.#end(lease, 'expired', reason);
        return this.refused('UNKNOWN_LEASE', 'epoch', 'expiry-of-other-epoch', lease.epoch);
      }
      case 'reap-lease':
        return this.#reap(body.leaseId);
      case 'batch-register':
        return this.#batch(body);
      case 'open-session': {
        const sessionId = this.#grant(body.ttlMs, false);
        this.sessions.push({ sessionId, attachment: 1, result: undefined, lost: new Map(), moreLost: false });
        return this.#opened(sessionId);
      }
      case 'attach-session': {
        const session = this.session(body.sessionId);
        if (session === undefined) return this.#noSession();
        if (body.attachment < session.attachment) return this.#taken(session);
        if (body.attachment > session.attachment) {
          session.attachment = body.attachment;
          this.#restart(body.sessionId);
          this.sessionChanges.push({ kind: 'attached', sessionId: body.sessionId, attachment: body.attachment });
        }
        return this.#opened(body.sessionId);
      }
      case 'write-session':
        return this.#write(body);
      case 'close-session': {
        const session = this.session(body.sessionId);
        if (session === undefined) return this.#noSession();
        if (body.attachment !== session.attachment) return this.#taken(session);
        return this.#end(must(this.lease(body.sessionId), 'lease'), 'closed', reason);
      }
    }
  }

  #register(body: Body<'register' | 'register-chosen'>): CommandResult {
    const { name } = body;
    const old = this.find(name);
    const rejection = rejectedBy(this, { ...body, keepEqual: false }, '', 0) ?? leaseRejected(this, body.lifetime);
    if (rejection !== undefined) return rejection;
    const leaseId = this.#take(body.lifetime);
    const ttlMs = leaseId === 0 ? 0 : must(this.lease(leaseId), 'lease').ttlMs;
    this.revision += 1;
    this.#start(name, body.spec, leaseId);
    const { revision } = this;
    const result = { revision, incarnation: revision, leaseId, ttlMs, replaced: old !== undefined };
    if (body.kind === 'register') return { kind: 'registered', ...result };
    return { kind: 'registered-chosen', ...result, spec: body.spec };
  }

  #batch({ lifetime, items }: Body<'batch-register'>): CommandResult {
    for (const [i, item] of items.entries()) {
      const rejection = rejectedBy(this, item, `items[${i}].`, i);
      if (rejection !== undefined) return rejection;
    }
    const denial = leaseRejected(this, lifetime);
    if (denial !== undefined) return denial;
    const leaseId = this.#take(lifetime);
    const ttlMs = leaseId === 0 ? 0 : must(this.lease(leaseId), 'lease').ttlMs;
    const isKept = ({ name, spec, keepEqual }: BatchItem): boolean => {
      const old = this.find(name);
      return keepEqual && lifetime.kind === 'persistent' && old?.leaseId === 0 && Buffer.from(old.spec).equals(spec);
    };
    if (!items.every(isKept)) this.revision += 1;
    const outcomes = items.map((item) => {
      const old = this.find(item.name);
      if (isKept(item)) return { status: 'kept', incarnation: must(old, 'kept').incarnation } as const;
      this.#start(item.name, item.spec, leaseId);
      return { status: old === undefined ? 'registered' : 'replaced', incarnation: this.revision } as const;
    });
    return { kind: 'batch-registered', revision: this.revision, leaseId, ttlMs, items: outcomes };
  }

  #take(lifetime: Lifetime): number {
    if (lifetime.kind === 'ttl') return this.#grant(lifetime.ttlMs, true);
    if (lifetime.kind === 'lease') this.#restart(lifetime.leaseId);
    return lifetime.kind === 'lease' ? lifetime.leaseId : 0;
  }

  #restart(leaseId: number): void {
    const lease = must(this.lease(leaseId), 'lease');
    lease.epoch += 1;
    this.leaseChanges.push({ kind: 'live', leaseId, epoch: lease.epoch, ttlMs: lease.ttlMs });
  }

  /** A new incarnation at this revision. */
  #start(name: InstanceName, spec: Uint8Array, leaseId: number): void {
    const old = this.find(name);
    this.#put({
      name,
      spec,
      incarnation: this.revision,
      createRevision: old?.createRevision ?? this.revision,
      modifyRevision: this.revision,
      createTimeMs: old?.createTimeMs ?? this.#wallMs,
      modifyTimeMs: this.#wallMs,
      leaseId,
      specRevision: 0,
      failure: 0,
      failingSinceMs: 0,
    });
    if (old === undefined || old.leaseId === leaseId) return;
    this.#lose(old, this.revision);
    this.#dropEmpty(old.leaseId);
  }

  #lose({ leaseId, name }: ReferenceInstance, incarnation: number): void {
    const session = this.session(leaseId);
    if (session === undefined) return;
    if (session.lost.size < this.limits.lostPerSessionMax) session.lost.set(keyOf(name), { name, incarnation });
    else session.moreLost = true;
    const cause = incarnation === 0 ? 'deregistered' : 'superseded';
    this.sessionChanges.push({ kind: 'lost', sessionId: leaseId, lost: { name, cause, incarnation } });
  }

  #opened(sessionId: number): CommandResult {
    const { attachment, result } = must(this.session(sessionId), 'session');
    const { ttlMs } = must(this.lease(sessionId), 'lease');
    const lastSequence = result?.sequence ?? 0;
    return { kind: 'session-opened', revision: this.revision, sessionId, ttlMs, attachment, lastSequence };
  }

  #write({ sessionId, attachment, sequence, operations }: Body<'write-session'>): CommandResult {
    const session = this.session(sessionId);
    if (session === undefined) return this.#noSession();
    if (session.attachment !== attachment) return this.#taken(session);
    const last = session.result?.sequence ?? 0;
    if (session.result !== undefined && sequence === last) {
      const { length } = session.result.outcomes;
      if (length === operations.length) return session.result;
      return this.refused('REQUEST_ID_REUSED', 'write.sequence', 'write-differs', length);
    }
    if (sequence < last) return this.refused('SUPERSEDED', 'write.sequence', 'write-applied', last);
    if (sequence > last + 1) return this.refused('INVALID_FIELD', 'write.sequence', 'write-missing', last);
    const revisionBefore = this.revision;
    const open = (): void => {
      if (this.revision === revisionBefore) this.revision += 1;
    };
    const outcomes = operations.map((operation) => this.#operation(session, operation, open));
    session.result = { kind: 'session-written', revision: this.revision, sequence, outcomes };
    return session.result;
  }

  #operation(session: ReferenceSession, operation: SessionOperation, open: () => void): SessionOutcome {
    const { name } = operation;
    const old = this.find(name);
    const done = (status: SessionOutcome['status'], incarnation: number): SessionOutcome => {
      return { status, incarnation, reason: '' };
    };
    const superseded = { status: 'refused', incarnation: old?.incarnation ?? 0, reason: 'SUPERSEDED' } as const;
    const isMine = old?.leaseId === session.sessionId;
    const isEqual = 'spec' in operation && old !== undefined && Buffer.from(old.spec).equals(operation.spec);
    if (operation.kind === 'register') {
      if (operation.restore) {
        const mayBeLost = session.lost.has(keyOf(name)) || (old === undefined && session.moreLost);
        if (isMine && isEqual) return done('unchanged', old.incarnation);
        if (mayBeLost) return superseded;
        if (old !== undefined && old.incarnation !== operation.ownIncarnation) return superseded;
      }
      session.lost.delete(keyOf(name));
      open();
      this.#start(name, operation.spec, session.sessionId);
      return done(old === undefined ? 'registered' : 'replaced', this.revision);
    }
    if (old === undefined) {
      if (operation.kind === 'deregister') return done('absent', 0);
      return { status: 'refused', incarnation: 0, reason: 'UNKNOWN_INSTANCE' };
    }
    if (!isMine || ![0, old.incarnation].includes(operation.incarnation)) return superseded;
    if (operation.kind === 'update') {
      if (isEqual) return done('unchanged', old.incarnation);
      open();
      this.#respec(old, operation.spec);
      return done('updated', old.incarnation);
    }
    open();
    this.#remove(old, 'deregistered', operation.reason);
    return done('deregistered', 0);
  }

  #update(body: Body<'update' | 'update-at'>): CommandResult {
    const old = this.find(body.name);
    if (old === undefined) return this.refused('UNKNOWN_INSTANCE', 'instance.id', 'instance-absent');
    if (old.incarnation !== body.incarnation) {
      return this.refused('SUPERSEDED', 'incarnation', 'instance-there', old.incarnation);
    }
    if (old.leaseId !== 0 && this.lease(old.leaseId)?.end !== '') {
      return this.refused('UNKNOWN_INSTANCE', 'instance.id', 'instance-ending');
    }
    const hasSeen = (revision: number): boolean => revision >= specRevisionOf(old) && revision <= old.modifyRevision;
    if ('modifyRevision' in body && !hasSeen(body.modifyRevision)) {
      return this.refused('CHANGED_MEANWHILE', 'if_modify_revision', 'instance-changed', old.modifyRevision);
    }
    if (Buffer.from(old.spec).equals(body.spec)) return { kind: 'updated', revision: this.revision, changed: false };
    this.revision += 1;
    this.#respec(old, body.spec);
    return { kind: 'updated', revision: this.revision, changed: true };
  }

  #respec(old: ReferenceInstance, spec: Uint8Array): void {
    const { revision: modifyRevision } = this;
    this.#put({ ...old, spec, modifyRevision, modifyTimeMs: this.#wallMs, specRevision: 0 });
  }

  #judge({ term, verdicts }: Body<'judge-instances'>): CommandResult {
    const changed = term === this.#term ? judged(this, verdicts, this.#wallMs) : [];
    if (changed.length > 0) this.revision += 1;
    for (const instance of changed) this.#put({ ...instance, modifyRevision: this.revision });
    return { kind: 'judged', revision: this.revision, changed: changed.length };
  }

  #deregister(body: Body<'deregister'>, reason: string): CommandResult {
    const old = this.find(body.name);
    if (old === undefined) return { kind: 'deregistered', revision: this.revision, existed: false };
    if (body.incarnation !== 0 && body.incarnation !== old.incarnation) {
      return this.refused('SUPERSEDED', 'incarnation', 'instance-there', old.incarnation);
    }
    this.revision += 1;
    this.#lose(old, 0);
    this.#remove(old, 'deregistered', reason);
    this.#dropEmpty(old.leaseId);
    return { kind: 'deregistered', revision: this.revision, existed: true };
  }

  #grant(ttlMs: number, implicit: boolean): number {
    const leaseId = this.nextLeaseId;
    this.nextLeaseId += 1;
    const owner = ownerOf(must(this.#command, 'command'), this.featureLevel);
    this.leases.push({ leaseId, epoch: 1, ttlMs, implicit, end: '', endReason: '', owner });
    this.leaseChanges.push({ kind: 'live', leaseId, epoch: 1, ttlMs });
    return leaseId;
  }

  #end(lease: ReferenceLease, end: End, reason: string): CommandResult {
    if (this.session(lease.leaseId) !== undefined) {
      this.sessions = this.sessions.filter(({ sessionId }) => sessionId !== lease.leaseId);
      this.sessionChanges.push({ kind: 'ended', sessionId: lease.leaseId, end });
    }
    lease.end = end;
    lease.endReason = reason;
    const instances = this.membersOf(lease.leaseId).length;
    const remaining = this.#removeSome(lease);
    return { kind: 'lease-ended', revision: this.revision, existed: true, instances, remaining };
  }

  #reap(leaseId: number): CommandResult {
    const lease = this.lease(leaseId);
    const none = { kind: 'lease-ended', revision: this.revision, existed: false, instances: 0, remaining: 0 } as const;
    if (lease === undefined) return none;
    if (lease.end === '') return this.refused('UNKNOWN_LEASE', 'lease_id', 'lease-not-ended');
    const before = this.membersOf(leaseId).length;
    const remaining = this.#removeSome(lease);
    return { ...none, revision: this.revision, existed: true, instances: before - remaining, remaining };
  }

  #removeSome(lease: ReferenceLease): number {
    const members = this.membersOf(lease.leaseId);
    const causes = { '': 'deregistered', closed: 'deregistered', expired: 'lease-expired', revoked: 'lease-revoked' };
    const cause = causes[lease.end] as 'deregistered' | 'lease-expired' | 'lease-revoked';
    if (members.length > 0) this.revision += 1;
    for (const member of fittingOf(this, members)) {
      this.#remove(member, cause, lease.endReason);
    }
    const remaining = this.membersOf(lease.leaseId).length;
    if (remaining === 0) this.leases = this.leases.filter((other) => other !== lease);
    this.leaseChanges.push({ kind: 'ended', leaseId: lease.leaseId, remaining });
    return remaining;
  }

  #dropEmpty(leaseId: number): void {
    const lease = this.lease(leaseId);
    if (lease === undefined || this.membersOf(leaseId).length > 0) return;
    if (!lease.implicit && lease.end === '') return;
    this.leases = this.leases.filter((other) => other !== lease);
    this.leaseChanges.push({ kind: 'ended', leaseId, remaining: 0 });
  }

  #put(instance: ReferenceInstance): void {
    const old = this.find(instance.name);
    this.instances = [...this.instances.filter((other) => other !== old), instance];
    const before = old === undefined ? undefined : plain(viewOf(old));
    const view = plain(viewOf(instance));
    this.#happened({ kind: 'put', revision: this.revision, name: instance.name, view, before });
  }

  #remove(instance: ReferenceInstance, cause: RemovalCause, reason: string): void {
    this.instances = this.instances.filter((other) => other !== instance);
    const service = `${instance.name.namespace}/${instance.name.service}`;
    this.removals.set(service, this.revision);
    if (!this.instances.some((other) => keyOf(other.name).startsWith(`${service}/`))) this.removals.delete(service);
    const { name, incarnation } = instance;
    const before = plain(viewOf(instance));
    this.#happened({ kind: 'delete', revision: this.revision, name, incarnation, cause, reason, before });
  }

  #happened(event: ChangeEvent): void {
    this.events.push(event);
    const kept = { ...event, ...causeOf(must(this.#command, 'command'), this.#wallMs, this.featureLevel) };
    this.log.push(kept);
    const index = this.history.filter(({ event: { revision } }) => revision === event.revision).length;
    this.history.push({ event: kept, index });
  }

  #forget(added: number): void {
    for (let left = 8 + 2 * added; left > 0; left -= 1) {
      const first = this.history[0];
      if (first === undefined) return;
      const bytes = this.history.reduce((sum, { event }) => sum + historyRecord(event).length, 0);
      const isOver =
        this.revision - this.floor > this.limits.historyRevisionsMax || bytes > this.limits.historyBytesMax;
      if (first.index === 0 && !isOver) return;
      this.floor = first.event.revision;
      this.history.shift();
    }
  }

  #noSession(): CommandResult {
    return this.refused('UNKNOWN_SESSION', 'open.session_id', 'session-absent');
  }

  #taken({ attachment }: ReferenceSession): CommandResult {
    return this.refused('SESSION_TAKEN', 'open.session_id', 'session-taken', attachment);
  }

  refused(reason: RejectionReason, field: string, problem: RejectionProblem, found = 0, item = 0): CommandResult {
    const facts = { problem, found, item };
    const why =
      this.featureLevel >= 3 ? facts : { message: rejectionTextV1(must(this.#command, 'command').body, facts) };
    return { kind: 'refused', revision: this.revision, reason, field, ...why };
  }
}
