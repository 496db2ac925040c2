import type {
  BatchRegisterAnswer,
  DeregisterAnswer,
  DiscoverAnswer,
  GetLeaseAnswer,
  GrantLeaseAnswer,
  Header,
  ListChangesAnswer,
  ListNamespacesAnswer,
  ListServicesAnswer,
  RegisterAnswer,
  RenewAnswer,
  RevokeLeaseAnswer,
  UpdateAnswer,
} from '../../registry/api/types.ts';
import { unreachable } from '../../base/assert.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';
import type { BatchOutcome, ChangeEvent } from '../../core/state-machine/types.ts';
import { metaOf } from '../../core/state-machine/codecs/view-codec.ts';
import { causeNumbers } from '../../core/watch/batch-encoder.ts';
import { writeHeader } from './render-header.ts';

// Answers of rollcall.v1.Registry as bytes; the numbers are those of the fields in proto/rollcall/v1/registry.proto.
// One writer is enough: a render function writes a whole message without giving way, and returns a copy.
const writer = new WireWriter();
const batchStatuses: Readonly<Record<BatchOutcome['status'], number>> = { registered: 1, replaced: 2, kept: 3 };

export function renderRegister(answer: RegisterAnswer): Uint8Array {
  begin(answer.header);
  writer.uint(2, answer.incarnation).uint(3, answer.leaseId).uint(4, answer.ttlMs).bool(5, answer.replaced);
  if (answer.chosen !== undefined) writer.bytesPresent(6, answer.chosen);
  return writer.finishPooled();
}

export function renderBatchRegister(answer: BatchRegisterAnswer): Uint8Array {
  begin(answer.header);
  writer.uint(2, answer.leaseId).uint(3, answer.ttlMs);
  for (const { status, incarnation } of answer.results) {
    writer.beginMessage(4).uint(1, batchStatuses[status]).uint(2, incarnation).endMessage();
  }
  return writer.finishPooled();
}

/** Of SetStatus as well. */
export function renderUpdate(answer: UpdateAnswer): Uint8Array {
  begin(answer.header);
  writer.bool(2, answer.changed);
  return writer.finishPooled();
}

export function renderDeregister(answer: DeregisterAnswer): Uint8Array {
  begin(answer.header);
  writer.bool(2, answer.existed);
  return writer.finishPooled();
}

export function renderGrantLease(answer: GrantLeaseAnswer): Uint8Array {
  begin(answer.header);
  writer.uint(2, answer.leaseId).uint(3, answer.ttlMs);
  return writer.finishPooled();
}

export function renderRevokeLease(answer: RevokeLeaseAnswer): Uint8Array {
  begin(answer.header);
  writer.bool(2, answer.existed).uint(3, answer.instances);
  return writer.finishPooled();
}

export function renderRenewLease(ttlMs: number): Uint8Array {
  writer.reset();
  return writer.uint(1, ttlMs).finishPooled();
}

export function renderGetLease(answer: GetLeaseAnswer): Uint8Array {
  begin(answer.header);
  writer.uint(2, answer.ttlMs).uint(3, answer.instances).bool(4, answer.isSession);
  return writer.finishPooled();
}

/** Answers for `results[from, to)`: those of one request. */
export function renderKeepAlive(results: readonly RenewAnswer[], from: number, to: number): Uint8Array {
  writer.reset();
  for (const result of results.slice(from, to)) {
    writer.beginMessage(1);
    writer.uint(1, result.leaseId).uint(2, renewStatusNumber(result.status)).uint(3, result.ttlMs);
    writer.endMessage();
  }
  return writer.finishPooled();
}

/** The views go in as the bytes that are kept; nothing of them is decoded. */
export function renderDiscover(answer: DiscoverAnswer): Uint8Array {
  begin(answer.header);
  writer.bool(2, answer.known);
  for (const view of answer.views) writer.bytesPresent(3, view);
  writer.string(4, answer.nextPageToken).uint(5, answer.firstRevision);
  return writer.finishPooled();
}

export function renderListServices(answer: ListServicesAnswer): Uint8Array {
  begin(answer.header);
  for (const service of answer.services) {
    writer.beginMessage(2);
    writer.string(1, service.namespace).string(2, service.service);
    writer.uint(3, service.instances).uint(4, service.modifyRevision);
    writer.endMessage();
  }
  writer.string(3, answer.nextPageToken).uint(4, answer.firstRevision);
  return writer.finishPooled();
}

export function renderListNamespaces(answer: ListNamespacesAnswer): Uint8Array {
  begin(answer.header);
  for (const { namespace, services } of answer.namespaces) {
    writer.beginMessage(2).string(1, namespace).uint(2, services).endMessage();
  }
  writer.string(3, answer.nextPageToken).uint(4, answer.firstRevision);
  return writer.finishPooled();
}

export function renderListChanges(answer: ListChangesAnswer): Uint8Array {
  begin(answer.header);
  for (const event of answer.changes) {
    const { by, name, revision } = event;
    const isPut = event.kind === 'put';
    writer.beginMessage(2).uint(1, revision).uint(2, changeKindNumber(event));
    writer.beginMessage(3).string(1, name.namespace).string(2, name.service).string(3, name.id).endMessage();
    writer.uint(4, isPut ? metaOf(event.view).incarnation : event.incarnation);
    if (isPut) writer.bytesPresent(5, event.view);
    else writer.uint(6, causeNumbers[event.cause]);
    writer.string(7, isPut ? (by?.reason ?? '') : event.reason);
    if (by !== undefined) writer.uint(8, by.wallMs).string(9, by.actor).string(10, by.origin);
    writer.endMessage();
  }
  return writer.uint(3, answer.nextBeforeRevision).finishPooled();
}

function changeKindNumber(event: ChangeEvent): number {
  if (event.kind === 'delete') return 3;
  const { before, view } = event;
  return before !== undefined && metaOf(before).incarnation === metaOf(view).incarnation ? 2 : 1;
}

/** Begins a message with its header, which is field 1 of each. */
function begin(header: Header): void {
  // A message that failed half-way in an earlier call must not be sent with this one.
  writer.reset();
  writeHeader(writer, 1, header);
}

/** A switch is faster than a table, and each renewal passes here. */
function renewStatusNumber(status: RenewAnswer['status']): number {
  switch (status) {
    case 'renewed':
      return 1;
    case 'unknown':
      return 2;
    case 'unavailable':
      return 3;
    default:
      return unreachable(status);
  }
}
