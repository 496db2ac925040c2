import type { Command, CommandBody, RejectionFacts, RejectionReason } from '../../../src/core/state-machine/types.ts';
import {
  command,
  Driver,
  nameOf,
  persistent,
  register,
  specBytes,
  start,
  write,
} from '../../kit/support/state-machine/driver.ts';

const lease = (leaseId: number) => ({ lifetime: { kind: 'lease', leaseId } }) as const;

/** Lease 1 with b and c, session 2 with two writes, the ended lease 3 whose e is still there, one request id. */
export function driverAt(featureLevel: number): Driver {
  const driver = new Driver({ eventsPerRevisionMax: 1, requestIdsMax: 1 });
  if (featureLevel > 1) driver.raiseLevel(featureLevel);
  driver.applyAll([
    command(register(nameOf('a'))),
    command({ kind: 'grant-lease', ttlMs: 1_000 }),
    command(register(nameOf('b'), lease(1))),
    command(register(nameOf('c'), lease(1))),
    command({ kind: 'open-session', ttlMs: 1_000 }),
    command(write(2, 1, [start('s')])),
    command(write(2, 2, [start('s')])),
    command({ kind: 'grant-lease', ttlMs: 1_000 }),
    command(register(nameOf('d'), lease(3))),
    command(register(nameOf('e'), lease(3))),
    command({ kind: 'revoke-lease', leaseId: 3 }),
    command({ kind: 'grant-lease', ttlMs: 1_000 }, { requestId: 'known' }),
  ]);
  return driver;
}

function batch(id: string, lifetime: Extract<CommandBody, { kind: 'batch-register' }>['lifetime']): CommandBody {
  const item = { spec: specBytes('x'), ifIncarnation: 0, keepEqual: false };
  const items = [
    { ...item, name: nameOf('new'), ifAbsent: true },
    { ...item, name: nameOf(id), ifAbsent: true },
  ];
  return { kind: 'batch-register', lifetime, items };
}

interface Case {
  readonly refused: Command;
  readonly reason: RejectionReason;
  readonly field: string;
  readonly facts: RejectionFacts;
  readonly text: string;
}

function rejectionOf(
  refused: CommandBody | Command,
  [reason, field]: readonly [RejectionReason, string],
  [problem, found = 0, item = 0]: readonly [RejectionFacts['problem'], number?, number?],
  text: string,
): Case {
  const facts = { problem, found, item };
  return { refused: 'body' in refused ? refused : command(refused), reason, field, facts, text };
}

/** Covers every problem. */
export const rejectionCases: readonly Case[] = [
  rejectionOf(
    register(nameOf('new'), { ifIncarnation: 5 }),
    ['UNKNOWN_INSTANCE', 'if_incarnation'],
    ['instance-absent'],
    'default/web/new is not registered',
  ),
  rejectionOf(
    register(nameOf('a'), { ifAbsent: true }),
    ['ALREADY_REGISTERED', 'if_absent'],
    ['instance-there', 1],
    'default/web/a is registered as incarnation 1',
  ),
  rejectionOf(
    batch('c', persistent),
    ['ALREADY_REGISTERED', 'items[1].if_absent'],
    ['instance-there', 3, 1],
    'default/web/c is registered as incarnation 3',
  ),
  rejectionOf(
    { kind: 'update', name: nameOf('e'), spec: specBytes('x'), incarnation: 7 },
    ['UNKNOWN_INSTANCE', 'instance.id'],
    ['instance-ending'],
    'default/web/e is being removed: its lease has ended',
  ),
  rejectionOf(
    register(nameOf('new'), lease(99)),
    ['UNKNOWN_LEASE', 'lease_id'],
    ['lease-absent'],
    'lease 99 is not there or has ended',
  ),
  rejectionOf(
    batch('newer', lease(2).lifetime),
    ['UNKNOWN_LEASE', 'lease_id'],
    ['lease-of-session'],
    '2 is a session: register through its stream',
  ),
  rejectionOf(
    { kind: 'reap-lease', leaseId: 1 },
    ['UNKNOWN_LEASE', 'lease_id'],
    ['lease-not-ended'],
    'lease 1 has not ended',
  ),
  rejectionOf(
    { kind: 'expire-lease', leaseId: 1, epoch: 3, term: 9 },
    ['UNKNOWN_LEASE', 'term'],
    ['expiry-of-other-term', 1],
    'expiry decided in term 9, applied in term 1',
  ),
  rejectionOf(
    { kind: 'expire-lease', leaseId: 1, epoch: 2, term: 1 },
    ['UNKNOWN_LEASE', 'epoch'],
    ['expiry-of-other-epoch', 3],
    'expiry of epoch 2, lease 1 is at 3',
  ),
  rejectionOf(
    { kind: 'attach-session', sessionId: 99, attachment: 2 },
    ['UNKNOWN_SESSION', 'open.session_id'],
    ['session-absent'],
    'session 99 is not there or has ended',
  ),
  rejectionOf(
    write(2, 3, [start('s')], 4),
    ['SESSION_TAKEN', 'open.session_id'],
    ['session-taken', 1],
    'another stream goes on with session 2: attachment 1',
  ),
  rejectionOf(
    write(2, 1, [start('s')]),
    ['SUPERSEDED', 'write.sequence'],
    ['write-applied', 2],
    'write 2 is applied already',
  ),
  rejectionOf(
    write(2, 4, [start('s')]),
    ['INVALID_FIELD', 'write.sequence'],
    ['write-missing', 2],
    'must be 3: the one before is missing',
  ),
  rejectionOf(
    write(2, 2, [start('s'), start('t'), start('u')]),
    ['REQUEST_ID_REUSED', 'write.sequence'],
    ['write-differs', 1],
    'write 2 had 1 operations, this one has 3',
  ),
  rejectionOf(
    command({ kind: 'grant-lease', ttlMs: 2_000 }, { requestId: 'known' }),
    ['REQUEST_ID_REUSED', 'request_id'],
    ['request-id-reused'],
    'the request id was used for another request',
  ),
  rejectionOf(
    command({ kind: 'grant-lease', ttlMs: 2_000 }, { requestId: 'further' }),
    ['OVERLOADED', 'request_id'],
    ['request-ids-full'],
    'too many requests with an id within a minute',
  ),
];
