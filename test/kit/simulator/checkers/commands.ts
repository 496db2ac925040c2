import { must, unreachable } from '../../../../src/base/assert.ts';
import { WireReader } from '../../../../src/base/encoding/wire-reader.ts';
import type { KeyText, SettingsChange } from '../types.ts';
import {
  type LoggedLock,
  type LoggedMissing,
  type LoggedPolicy,
  readLock,
  readMissing,
  readPolicy,
  readSettings,
} from './table-commands.ts';

/** In the order of their numbers in the log. */
const kinds = [
  'register',
  'update',
  'deregister',
  'grant-lease',
  'revoke-lease',
  'expire-lease',
  'reap-lease',
  'batch-register',
  'open-session',
  'attach-session',
  'write-session',
  'close-session',
  'update-at',
  'raise-lease-ids',
  'register-chosen',
  'set-status',
  'change-table',
  'judge-instances',
  'mark-drained',
  'change-instances',
] as const;
/** In this format, the command follows the revision of the access rules that allowed it. */
const allowedFormat = 3;
const chosenFormat = 2;
const drainChanges = ['put', 'remove', 'expire'] as const;
const operationKinds = ['register', 'update', 'deregister'] as const;

export interface LoggedOperation {
  readonly kind: (typeof operationKinds)[number];
  readonly key: KeyText;
  readonly restore: boolean;
  /** A restore's own incarnation, or the target incarnation of other operations. 0: none. */
  readonly incarnation: number;
}

/** A drain that an operator starts or cancels. */
export interface LoggedDrain {
  readonly kind: (typeof drainChanges)[number];
  /** `namespace/service` */
  readonly path: string;
  /** '' : all. These runs drain by id, or all. */
  readonly id: string;
  /** Only for a put. 0: no expiry. */
  readonly ttlMs: number;
}

/** A decoded log command. Fields that do not apply to its kind are '' or 0. */
export interface LoggedCommand {
  readonly kind: (typeof kinds)[number];
  readonly key: KeyText;
  readonly incarnation: number;
  /** Lease or session. */
  readonly leaseId: number;
  /** Only for session writes. */
  readonly operations: readonly LoggedOperation[];
  /** '': a retry is applied again. */
  readonly requestId: string;
  /** The reason that the caller gave. */
  readonly reason: string;
  /** Set for a change to the table of this name. */
  readonly drain?: LoggedDrain;
  readonly settings?: SettingsChange;
  readonly lock?: LoggedLock;
  readonly missing?: LoggedMissing;
  readonly policy?: LoggedPolicy;
}

/**
 * Decodes the commands of one entry, independently of src/core/state-machine/codecs/command-codec.ts. Throws WireError
 * or InvariantError for malformed bytes.
 */
export function readCommands(data: Uint8Array): LoggedCommand[] {
  if (data.length === 0) return [];
  const reader = new WireReader(data);
  reader.byte();
  reader.varint();
  reader.varint();
  const commands: LoggedCommand[] = [];
  for (let left = reader.varint(); left > 0; left--) commands.push(readCommand(new WireReader(reader.sized())));
  return commands;
}

function readCommand(reader: WireReader): LoggedCommand {
  let format = reader.byte();
  if (format === allowedFormat) {
    reader.varint();
    format = reader.byte();
  }
  const hasChosen = format === chosenFormat;
  const requestId = reader.sizedString();
  reader.sized();
  const reason = reader.sizedString();
  const chosen = hasChosen ? readKey(reader) : '';
  if (hasChosen) reader.sized();
  reader.sized();
  const kind = must(kinds[reader.byte()], 'kind of a command');
  const command = { kind, key: '', incarnation: 0, leaseId: 0, operations: [], requestId, reason };
  switch (kind) {
    case 'register':
      return { ...command, kind, key: readKey(reader) };
    case 'register-chosen':
      return { ...command, kind, key: chosen };
    case 'update':
    case 'update-at': {
      const key = readKey(reader);
      reader.sized();
      return { ...command, kind, key, incarnation: reader.varint() };
    }
    case 'deregister':
    case 'set-status':
      return { ...command, kind, key: readKey(reader), incarnation: reader.varint() };
    case 'change-table':
      return { ...command, kind, ...readChange(reader.sizedString(), new WireReader(reader.sized())) };
    case 'judge-instances':
    case 'mark-drained':
    case 'change-instances':
    case 'grant-lease':
    case 'batch-register':
    case 'open-session':
    case 'raise-lease-ids':
      return { ...command, kind };
    case 'revoke-lease':
    case 'expire-lease':
    case 'reap-lease':
    case 'attach-session':
    case 'close-session':
      return { ...command, kind, leaseId: reader.varint() };
    case 'write-session': {
      const leaseId = reader.varint();
      reader.varint();
      reader.varint();
      const operations: LoggedOperation[] = [];
      for (let left = reader.varint(); left > 0; left--) operations.push(readOperation(reader));
      return { ...command, kind, leaseId, operations };
    }
    default:
      return unreachable(kind);
  }
}

function readOperation(reader: WireReader): LoggedOperation {
  const kind = must(operationKinds[reader.byte()], 'kind of an operation');
  const key = readKey(reader);
  switch (kind) {
    case 'register':
      reader.sized();
      return { kind, key, restore: reader.byte() === 1, incarnation: reader.varint() };
    case 'update':
      reader.sized();
      return { kind, key, restore: false, incarnation: reader.varint() };
    case 'deregister': {
      const incarnation = reader.varint();
      reader.sized();
      return { kind, key, restore: false, incarnation };
    }
    default:
      return unreachable(kind);
  }
}

function readChange(
  table: string,
  reader: WireReader,
): Pick<LoggedCommand, 'drain' | 'settings' | 'lock' | 'missing' | 'policy'> {
  if (table === 'missing') return { missing: readMissing(reader) };
  if (table === 'policies') return { policy: readPolicy(reader) };
  if (table === 'drains') return { drain: readDrain(reader) };
  // The commands of Consul's API begin with an empty namespace.
  if (table === 'config') return reader.sizedString() === '' ? {} : { settings: readSettings(reader) };
  return table === 'locks' ? { lock: readLock(reader) } : {};
}

function readDrain(reader: WireReader): LoggedDrain {
  const kind = must(drainChanges[reader.byte()], 'change of a drain');
  const path = `${reader.sizedString()}/${reader.sizedString()}`;
  reader.byte();
  const id = reader.sizedString();
  if (kind !== 'put') return { kind, path, id, ttlMs: 0 };
  for (let i = 0; i < 2; i++) reader.sized();
  return { kind, path, id, ttlMs: reader.varint() };
}

function readKey(reader: WireReader): KeyText {
  return `${reader.sizedString()}/${reader.sizedString()}/${reader.sizedString()}`;
}

/** Whether the command changes only the health or drain status of instances. */
export function isConditionChange({ kind }: LoggedCommand): boolean {
  return kind === 'judge-instances' || kind === 'mark-drained';
}
