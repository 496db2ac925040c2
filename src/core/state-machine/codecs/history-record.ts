/*
 * A change as the history stores it.
 *
 *   record = format revision kind namespace service id [wallMs actor origin reason]
 *            (hasBefore [before] view | cause reason before)
 */
import { assert } from '../../../base/assert.ts';
import { decodeStrictly, readChoice, readFlag } from '../../../base/encoding/strict-decode.ts';
import { WireReader } from '../../../base/encoding/wire-reader.ts';
import type { WireWriter } from '../../../base/encoding/wire-writer.ts';
import type { ServiceName } from '../interfaces.ts';
import { LoadedNames, skipInstanceId, skipText } from '../persistence/loaded-names.ts';
import { LoadedView } from '../persistence/loaded-view.ts';
import type { ChangeCause, ChangeEvent, InstanceName, RemovalCause } from '../types.ts';
import { metaOf } from './view-codec.ts';

const historyFormat = 1;
/** This format has the author of the change after the name. */
const historyFormatOfCause = 2;
/** List indexes are stored on disk: append only. */
const kinds = ['put', 'delete'] as const;
export const causes = ['deregistered', 'lease-expired', 'lease-revoked'] as const satisfies readonly RemovalCause[];

/** Writes a record up to its views. */
export function begin(
  writer: WireWriter,
  revision: number,
  kind: (typeof kinds)[number],
  name: InstanceName,
  by?: ChangeCause,
): WireWriter {
  writer.reset();
  writer
    .byte(by === undefined ? historyFormat : historyFormatOfCause)
    .varint(revision)
    .byte(kinds.indexOf(kind))
    .sizedString(name.namespace)
    .sizedString(name.service)
    .sizedString(name.id);
  if (by === undefined) return writer;
  return writer.varint(by.wallMs).sizedString(by.actor).sizedString(by.origin).sizedString(by.reason);
}

export function readRevision(reader: WireReader): number {
  const format = reader.byte();
  const isKnown = format === historyFormat || format === historyFormatOfCause;
  assert(isKnown, () => `history record of format ${format}`);
  return reader.varint();
}

/** Reads only the start of a record. */
export function decodeHead(record: Uint8Array): ServiceName & { readonly revision: number } {
  const reader = new WireReader(record);
  const revision = readRevision(reader);
  readChoice(reader, kinds, 'change');
  return { revision, namespace: reader.sizedString(), service: reader.sizedString() };
}

export function decodeEvent(record: Uint8Array): ChangeEvent {
  return decodeStrictly('history record', record, (reader) => {
    const revision = readRevision(reader);
    const kind = readChoice(reader, kinds, 'change');
    const name = { namespace: reader.sizedString(), service: reader.sizedString(), id: reader.sizedString() };
    const by = record[0] === historyFormatOfCause ? { by: readCause(reader) } : {};
    if (kind === 'put') {
      const before = readFlag(reader) ? reader.sized() : undefined;
      return { kind, revision, name, view: reader.sized(), before, ...by };
    }
    const cause = readChoice(reader, causes, 'cause');
    const reason = reader.sizedString();
    const before = reader.sized();
    return { kind, revision, name, incarnation: metaOf(before).incarnation, cause, reason, before, ...by };
  });
}

function readCause(reader: WireReader): ChangeCause {
  return {
    wallMs: reader.varint(),
    actor: reader.sizedString(),
    origin: reader.sizedString(),
    reason: reader.sizedString(),
  };
}

export class ChangeChecker {
  readonly #names = new LoadedNames();
  readonly #view = new LoadedView();

  /**
   * Throws unless `apply` can have written the record, and returns its service. Reads what `decodeEvent` reads, but
   * makes no strings, since a start checks every record.
   */
  check(record: Uint8Array, revision: number): ServiceName {
    return decodeStrictly('history record', record, (reader) => this.#check(reader, record, revision));
  }

  #check(reader: WireReader, record: Uint8Array, revision: number): ServiceName {
    const found = readRevision(reader);
    assert(found === revision, () => `history: revision ${found} at ${revision}`);
    const kind = readChoice(reader, kinds, 'change');
    const service = this.#names.read(reader, record);
    skipInstanceId(reader, record);
    if (record[0] === historyFormatOfCause) {
      reader.varint();
      for (let texts = 0; texts < 3; texts += 1) skipText(reader, record);
    }
    if (kind === 'delete') {
      readChoice(reader, causes, 'cause');
      skipText(reader, record);
    }
    if (kind === 'delete' || readFlag(reader)) {
      assert(this.#checkView(reader, record) < revision, 'history: previous view from the future');
    }
    if (kind === 'put') {
      assert(this.#checkView(reader, record) === revision, 'history: view of another revision');
    }
    return service;
  }

  /** Checks the view that follows, and returns the revision of its last change. */
  #checkView(reader: WireReader, record: Uint8Array): number {
    const start = reader.skipSized();
    this.#view.check(record, start, reader.offset);
    return this.#view.modifyRevision;
  }
}

/** Counts services from 0, in the order in which records name them. A service may get more than one number. */
export class ServiceNumbers {
  readonly #names = new LoadedNames();
  readonly #numbers = new Map<ServiceName, number>();

  of(record: Uint8Array): number {
    const reader = new WireReader(record);
    readRevision(reader);
    readChoice(reader, kinds, 'change');
    const name = this.#names.read(reader, record);
    const known = this.#numbers.get(name);
    return known ?? this.#numbers.set(name, this.#numbers.size).size - 1;
  }
}
