import { assert } from '../../../base/assert.ts';
import {
  byte,
  bytes,
  checked,
  fields,
  flag,
  listOf,
  type Shape,
  text,
  variant,
  varint,
} from '../../../base/encoding/record-shape.ts';
import { instanceKey } from '../keys.ts';
import { isInstanceName } from '../names.ts';
import { type CommandBody, type CommandKind, stateMachineLimits } from '../types.ts';
import type { BatchItem, InstanceChange, InstanceName, Lifetime, SessionOperation } from '../types.ts';

/**
 * Limits on commands. The API rejects requests that exceed them. A member halts on a command beyond them, so changing
 * one needs a feature level, as for `stateMachineLimits`.
 */
export const commandLimits = {
  actorBytesMax: 256,
  originBytesMax: 256,
  reasonBytesMax: 256,
  specBytesMax: 1024 * 1024,
  ttlMsMax: 86_400_000,
  /** Items per batch, or operations per session write. Each may produce an event in the same revision. */
  itemsMax: stateMachineLimits.eventsPerRevisionMax,
} as const;

type Fields<Kind extends CommandKind> = Omit<Extract<CommandBody, { readonly kind: Kind }>, 'kind'>;

/** @param what Field name for the error message. */
export function shortText(bytesMax: number, what: string): Shape<string> {
  return checked(text, (value) => {
    // No text has fewer UTF-8 bytes than code units, nor more than three times as many.
    const length = value.length * 3 <= bytesMax ? value.length : Buffer.byteLength(value, 'utf8');
    assert(length <= bytesMax, () => `command: ${what} of ${length} bytes, at most ${bytesMax}`);
  });
}

/** A text that is only displayed. Members compose such texts from names of any length, so writing cuts it to fit. */
export function displayText(bytesMax: number, what: string): Shape<string> {
  const [shape, encoder, space] = [shortText(bytesMax, what), new TextEncoder(), new Uint8Array(bytesMax)];
  return {
    write: (writer, value) =>
      shape.write(writer, value.length * 3 <= bytesMax ? value : value.slice(0, encoder.encodeInto(value, space).read)),
    read: (reader) => shape.read(reader),
  };
}

function above0(what: string): Shape<number> {
  return checked(varint, (value) => assert(value > 0, () => `command: ${what} 0`));
}

/** Every instance has a name, so this avoids the generic lookups of `fields`. */
const name: Shape<InstanceName> = {
  write: (writer, value) => {
    assert(isInstanceName(value), 'command: malformed instance name');
    writer.sizedString(value.namespace).sizedString(value.service).sizedString(value.id);
  },
  read: (reader) => {
    const value = { namespace: reader.sizedString(), service: reader.sizedString(), id: reader.sizedString() };
    assert(isInstanceName(value), 'command: malformed instance name');
    return value;
  },
};
const spec = checked(bytes, ({ length }) => {
  assert(length <= commandLimits.specBytesMax, () => `command: spec of ${length} bytes`);
});
const ttlMs = checked(varint, (value) => {
  assert(value >= 1 && value <= commandLimits.ttlMsMax, () => `command: TTL of ${value} ms`);
});
const leaseId = above0('lease id');
const lifetime = variant<Lifetime>('lifetime', {
  ttl: fields({ ttlMs }),
  lease: fields({ leaseId }),
  persistent: fields({}),
});
const status = checked(byte, (value) => assert(value > 0 && value < 0x80, () => `command: status ${value}`));
const judged = { incarnation: above0('incarnation'), specRevision: above0('revision') };
const failure = checked(byte, (value) => assert(value < 0x80, () => `command: failure ${value}`));
const stream = { sessionId: above0('session id'), attachment: above0('attachment') };
const conditions = { ifAbsent: flag, ifIncarnation: varint };

/** One revision may hold each instance once. */
function distinct<T extends { readonly name: InstanceName }>(item: Shape<T>): Shape<readonly T[]> {
  return checked(listOf(item, commandLimits.itemsMax), (items) => {
    assert(items.length >= 1, 'command: no items');
    if (items.length === 1 || new Set(items.map((each) => each.name.id)).size === items.length) return;
    const keys = new Set<string>();
    for (const each of items) keys.add(instanceKey(each.name.namespace, each.name.service, each.name.id));
    assert(keys.size === items.length, 'command: two items of one name');
  });
}

const operation = variant<SessionOperation>('operation', {
  register: fields({ name, spec, restore: flag, ownIncarnation: varint }),
  update: fields({ name, spec, incarnation: varint }),
  deregister: fields({ name, incarnation: varint, reason: displayText(commandLimits.reasonBytesMax, 'reason') }),
});

const expected = { name, ifRevision: varint };
const instanceChange = variant<InstanceChange>('change of an instance', {
  put: fields({ ...expected, spec }),
  remove: fields(expected),
  verify: fields(expected),
  'put-checked': fields({ ...expected, spec, failure, isStatusOnly: flag, term: varint }),
});

/** The fields of a registration that the member chose. */
export const chosenShape = fields<Pick<BatchItem, 'name' | 'spec'>>({ name, spec });

/** The body of each command. The position in this list is stored on disk: append only. */
export const bodyShapes: { readonly [Kind in CommandKind]: Shape<Omit<Fields<Kind>, ChosenField<Kind>>> } = {
  register: fields({ name, spec, lifetime, ...conditions }),
  update: fields({ name, spec, incarnation: above0('incarnation') }),
  deregister: fields({ name, incarnation: varint }),
  'grant-lease': fields({ ttlMs }),
  'revoke-lease': fields({ leaseId }),
  'expire-lease': fields({ leaseId, epoch: varint, term: varint }),
  'reap-lease': fields({ leaseId }),
  'batch-register': fields({ lifetime, items: distinct(fields({ name, spec, ...conditions, keepEqual: flag })) }),
  'open-session': fields({ ttlMs }),
  'attach-session': fields(stream),
  'write-session': fields({ ...stream, sequence: above0('sequence'), operations: distinct(operation) }),
  'close-session': fields(stream),
  'update-at': fields({ name, spec, incarnation: above0('incarnation'), modifyRevision: varint }),
  'raise-lease-ids': fields({ leaseId }),
  'register-chosen': fields({ asked: spec, lifetime, ...conditions }),
  'set-status': fields({ name, incarnation: varint, status }),
  'change-table': fields({ table: text, command: spec }),
  'judge-instances': fields({ term: varint, verdicts: distinct(fields({ name, ...judged, failure })) }),
  'mark-drained': fields({ namespace: text, service: text, afterId: text }),
  'change-instances': fields({ items: distinct(instanceChange) }),
};

/** Fields that are encoded before the command's identity. */
type ChosenField<Kind> = Kind extends 'register-chosen' ? 'name' | 'spec' : never;
