import type { Reason } from '../../../domain/errors.ts';
import type { Change, ChangeKind } from '../../../gen/responses.ts';
import type { ChangeEvent } from '../../../core/state-machine/types.ts';
import { metaOf } from '../../../core/state-machine/codecs/view-codec.ts';
import { causeNumbers } from '../../../core/watch/batch-encoder.ts';
import {
  parseDiscover,
  parseGetLease,
  parseListChanges,
  parseListNamespaces,
  parseListServices,
} from '../registry/parse-reads.ts';
import {
  parseBatchRegister,
  parseDeregister,
  parseGrantLease,
  parseRegister,
  parseRenewLease,
  parseRevokeLease,
  parseSetStatus,
  parseUpdate,
} from '../registry/parse-writes.ts';
import { aspectOf } from '../registry/service-changes.ts';
import { parseRestoreInstances } from '../restore/parse-restore.ts';
import { guardedWriteErrors, idempotentWriteErrors, readErrors } from './errors.ts';
import type { Methods } from './method.ts';

const pagedReadErrors: readonly Reason[] = [...readErrors, 'OUT_OF_HISTORY'];
const key = { service: 'web', id: 'a' };
const instance = { ...key, endpoints: [{ name: 'main', protocol: 'tcp', address: '10.0.0.1', port: 80 }] };

export const registryMethods: Methods<'Registry'> = {
  Register: {
    permission: { on: 'each', verb: 'register' },
    errors: ['ALREADY_REGISTERED', 'SUPERSEDED', 'UNKNOWN_INSTANCE', 'UNKNOWN_LEASE', ...idempotentWriteErrors],
    example: { instance, persistent: true },
    handle: async ({ registry, countUnknownFields }, request, caller) => {
      const parsed = parseRegister(request, caller.address?.());
      countUnknownFields(parsed.spec.unknownFields);
      const { header, incarnation, leaseId, ttlMs, replaced, chosen } = await registry.register(parsed, caller);
      return { header, incarnation, leaseId, ttlMs, replaced, instance: chosen };
    },
  },
  BatchRegister: {
    permission: { on: 'each', verb: 'register' },
    errors: ['ALREADY_REGISTERED', 'SUPERSEDED', 'UNKNOWN_INSTANCE', 'UNKNOWN_LEASE', ...idempotentWriteErrors],
    errorNote: 'If one item is rejected, nothing is registered; `BadRequest` names it, as in `items[3].if_absent`.',
    example: { items: [{ instance }], persistent: true },
    handle: ({ registry, countUnknownFields }, request, caller) => {
      const parsed = parseBatchRegister(request);
      for (const { spec } of parsed.items) countUnknownFields(spec.unknownFields);
      return registry.batchRegister(parsed, caller);
    },
  },
  Update: {
    permission: { on: 'each', verb: 'register' },
    errors: ['SUPERSEDED', 'CHANGED_MEANWHILE', 'UNKNOWN_INSTANCE', ...idempotentWriteErrors],
    example: { instance, incarnation: 1 },
    handle: ({ registry, countUnknownFields }, request, caller) => {
      const parsed = parseUpdate(request);
      countUnknownFields(parsed.spec.unknownFields);
      return registry.update(parsed, caller);
    },
  },
  SetStatus: {
    permission: { on: 'each', verb: 'register' },
    errors: ['SUPERSEDED', 'UNKNOWN_INSTANCE', ...idempotentWriteErrors],
    example: { key, status: 2 },
    handle: ({ registry }, request, caller) => registry.setStatus(parseSetStatus(request), caller),
  },
  Deregister: {
    permission: { on: 'each', verb: 'register' },
    errors: ['SUPERSEDED', ...idempotentWriteErrors],
    example: { key: { service: 'web', id: 'gone' } },
    handle: ({ registry }, request, caller) => registry.deregister(parseDeregister(request), caller),
  },
  GrantLease: {
    // A lock needs a lease too.
    permission: { on: 'some', verb: 'register', or: ['configure', 'lock'] },
    errors: idempotentWriteErrors,
    example: { ttlMs: 1_000 },
    handle: ({ registry }, request, caller) => registry.grantLease(parseGrantLease(request), caller),
  },
  RevokeLease: {
    permission: { on: 'owner' },
    errors: idempotentWriteErrors,
    example: { leaseId: 1 },
    handle: ({ registry }, request, caller) => registry.revokeLease(parseRevokeLease(request), caller),
  },
  RenewLease: {
    permission: { on: 'owner' },
    errors: ['UNKNOWN_LEASE', 'NO_LEADER'],
    example: { leaseId: 1 },
    handle: async ({ registry }, request, caller) => ({
      ttlMs: await registry.renewLease(parseRenewLease(request), caller),
    }),
  },
  GetLease: {
    permission: { on: 'owner' },
    errors: ['UNKNOWN_LEASE', ...readErrors],
    example: { leaseId: 1 },
    handle: async ({ registry }, request, caller) => {
      const { isSession, ...lease } = await registry.getLease(parseGetLease(request), caller);
      return { ...lease, session: isSession };
    },
  },
  Discover: {
    permission: { on: 'each', verb: 'read' },
    errors: pagedReadErrors,
    example: { service: 'web' },
    handle: async ({ registry }, request, caller) => {
      const page = await registry.discover(parseDiscover(request), caller);
      const { header, known, views, nextPageToken, firstRevision } = page;
      return { header, known, instances: views, nextPageToken, firstRevision };
    },
  },
  ListServices: {
    permission: { on: 'some', verb: 'read' },
    errors: pagedReadErrors,
    example: {},
    handle: ({ registry }, request, caller) => registry.listServices(parseListServices(request), caller),
  },
  ListNamespaces: {
    permission: { on: 'some', verb: 'read' },
    errors: pagedReadErrors,
    example: {},
    handle: ({ registry }, request, caller) => registry.listNamespaces(parseListNamespaces(request), caller),
  },
  ListChanges: {
    permission: { on: 'each', verb: 'read' },
    errors: readErrors,
    example: { service: 'web' },
    handle: async ({ registry }, request, caller) => {
      const page = await registry.listChanges(parseListChanges(request), caller);
      return { ...page, changes: page.changes.map(toChange) };
    },
  },
  RestoreInstances: {
    // Each write also needs the permission for its service.
    permission: { on: 'some', verb: 'register' },
    errors: guardedWriteErrors,
    errorNote: 'After an error, some instances may have been restored. A repeat reports them as REGISTERED.',
    example: { removals: [{ key, revision: 1 }], dryRun: true },
    handle: ({ restorer }, request, caller) => restorer.restore(parseRestoreInstances(request), caller),
  },
  Watch: {
    permission: { on: 'each', verb: 'read' },
    errors: [...readErrors, 'REMOTE_UNAVAILABLE'],
    errorNote:
      'An error of one watch ends only that watch: its ENDED response has `error_reason` and `error_message`. The ' +
      'whole stream ends with an error if a message cannot be read, the member stops, or the client does not read.',
    example: { create: { watchId: 1, service: 'web', once: true } },
  },
  KeepAlive: {
    permission: { on: 'owner' },
    errors: [],
    errorNote: 'A renewal that no leader confirms does not end the stream: its result is UNAVAILABLE.',
    example: { leaseIds: [1] },
  },
  Session: {
    // In addition, only its owner may resume a session.
    permission: { on: 'each', verb: 'register' },
    errors: ['UNKNOWN_SESSION', 'SESSION_TAKEN', 'SUPERSEDED', ...idempotentWriteErrors],
    errorNote:
      'A rejected operation does not end the stream: its result is REFUSED, with SUPERSEDED or UNKNOWN_INSTANCE as ' +
      '`error_reason`. A ping that no leader confirms gets `renewed` false; see also `SessionGoing`.',
    example: { open: { ttlMs: 3_000 } },
  },
};

function toChange(event: ChangeEvent): Change {
  const { by, name, revision } = event;
  const isPut = event.kind === 'put';
  return {
    revision,
    kind: toChangeKind(event),
    key: name,
    incarnation: isPut ? metaOf(event.view).incarnation : event.incarnation,
    instance: isPut ? event.view : undefined,
    removedInstance: isPut ? undefined : event.before,
    cause: isPut ? 'unspecified' : causeNumbers[event.cause],
    reason: isPut ? (by?.reason ?? '') : event.reason,
    timeMs: by?.wallMs ?? 0,
    identity: by?.actor ?? '',
    origin: by?.origin ?? '',
    aspect: aspectOf(event),
  };
}

function toChangeKind(event: ChangeEvent): ChangeKind {
  if (event.kind === 'delete') return 'removed';
  const { before, view } = event;
  return before !== undefined && metaOf(before).incarnation === metaOf(view).incarnation ? 'updated' : 'registered';
}
