import type { ServiceError } from '@grpc/grpc-js';
import { ClientError } from '../../../../src/client/client-error.ts';
import { fromHeader, fromView, toKey, toSpec } from '../../../../src/client/convert.ts';
import { methods } from '../../../../src/client/connection/methods.ts';
import { rollcall } from '../../../../src/gen/rollcall.js';
import type { Outcome } from '../types.ts';
import type { ClientProcess, HeldLease } from './client-process.ts';
import type { Draw } from './draw.ts';
import { instanceOf, keyOf, services } from './keys.ts';
import { okOutcome, toSeenInstance } from './outcomes.ts';

const v1 = rollcall.v1;

/** The timeout of each duplicate, and the delay of the last one. Both are well within the deduplication window. */
const copyTimeoutMs = 3_000;
const copyLateMsMax = 8_000;
/** Long enough to get the member's own response, even without a quorum. */
const plainTimeoutMs = 9_000;

/** Reasons that guarantee that a write was not accepted. */
const untaken: ReadonlySet<string> = new Set([
  'UNREACHABLE',
  'NO_LEADER',
  'NOT_PROPOSED',
  'NOT_SERVING',
  'MEMBER_FENCED',
  'OVERLOADED',
]);

interface CopyPlan {
  readonly address: string;
  readonly afterMs: number;
  readonly timeoutMs: number;
}

type Copy = { readonly bytes: Buffer } | { readonly error: ClientError };

/** A write without a request id, as from a minimal client. It is sent once, to any member, and must not be retried. */
export async function plainWrite(process: ClientProcess, draw: Draw): Promise<void> {
  await rawWrite(process, draw, '', [
    { address: draw.pick(process.world.addresses), afterMs: 0, timeoutMs: plainTimeoutMs },
  ]);
}

/**
 * A write that a proxy duplicates: the same bytes and request id go to several members, some late. It is one operation,
 * and all responses must agree.
 */
export async function duplicatedWrite(process: ClientProcess, draw: Draw): Promise<void> {
  const requestId = `copy-${process.name}-${draw.below(2 ** 40)}`;
  const copies = Array.from({ length: draw.within(2, 4) }, (_, n) => ({
    address: draw.pick(process.world.addresses),
    afterMs: n === 0 ? 0 : draw.below(draw.chance(0.5) ? 10 : copyLateMsMax),
    timeoutMs: copyTimeoutMs,
  }));
  await rawWrite(process, draw, requestId, copies);
}

async function rawWrite(process: ClientProcess, draw: Draw, requestId: string, copies: readonly CopyPlan[]) {
  const { keys, recorder } = process.world;
  const key = keys.pick(draw, process.host);
  if (draw.chance(0.4)) {
    const encoded = v1.DeregisterRequest.encode({ key: toKey(keyOf(key)), requestId });
    const responses = copiesOf(process, methods.deregister, encoded, copies);
    await process.call({ kind: 'deregister', key, incarnation: 0 }, () =>
      firstOf(process, responses, (bytes) => {
        const { header, existed } = v1.DeregisterResponse.decode(bytes);
        return { ...okOutcome(fromHeader(header)), existed };
      }),
    );
    return;
  }
  const value = recorder.next('value');
  const ifAbsent = draw.chance(0.3);
  const encoded = v1.RegisterRequest.encode({
    instance: toSpec(instanceOf(key, value)),
    persistent: true,
    ifAbsent,
    requestId,
  });
  const action = { kind: 'register', key, value, lifetime: 'persistent', leaseId: 0, ttlMs: 0 } as const;
  await process.call({ ...action, restore: false, ifAbsent, ifIncarnation: 0 }, () =>
    firstOf(process, copiesOf(process, methods.register, encoded, copies), (bytes) => {
      const { header, incarnation, replaced } = v1.RegisterResponse.decode(bytes);
      keys.heard(key, incarnation);
      return { ...okOutcome(fromHeader(header)), incarnation, replaced, leaseId: 0 };
    }),
  );
}

function copiesOf(
  process: ClientProcess,
  path: string,
  message: { finish(): Uint8Array },
  copies: readonly CopyPlan[],
): Promise<Copy>[] {
  const request = Buffer.from(message.finish());
  return copies.map(async ({ address, afterMs, timeoutMs }) => {
    if (afterMs > 0) await new Promise<void>((resolve) => void process.clock.setTimer(afterMs, resolve));
    return copyOf(process, path, request, address, timeoutMs);
  });
}

function copyOf(
  process: ClientProcess,
  path: string,
  request: Buffer,
  address: string,
  timeoutMs: number,
): Promise<Copy> {
  return new Promise((resolve) => {
    const channel = process.sockets.open(address);
    const onAnswer = (error: ServiceError | null, bytes: Buffer = Buffer.alloc(0)): void => {
      channel.close();
      resolve(error === null ? { bytes } : { error: ClientError.ofCall(error, address) });
    };
    channel.call(path, request, onAnswer, { timeoutMs });
  });
}

/** Returns the outcome of the first definite response. Later responses must agree. */
function firstOf(
  process: ClientProcess,
  responses: readonly Promise<Copy>[],
  read: (bytes: Buffer) => Outcome,
): Promise<Outcome> {
  return new Promise((resolve) => {
    let left = responses.length;
    let isOpen = false;
    let said: Outcome | undefined;
    const take = (copy: Copy): void => {
      left -= 1;
      const outcome = 'bytes' in copy ? read(copy.bytes) : rejection(copy.error);
      if (outcome.kind === 'ok' || outcome.kind === 'refused') {
        if (said !== undefined && resultOf(said) !== resultOf(outcome)) {
          const texts = `${resultOf(said)} and then ${resultOf(outcome)}`;
          process.world.onFault(`${process.name}: copies of one request were answered ${texts}`);
        }
        said ??= outcome;
        resolve(outcome);
      } else if (outcome.kind === 'unknown') {
        isOpen = true;
      }
      if (left === 0) resolve({ kind: isOpen ? 'unknown' : 'failed', reason: 'COPIES' });
    };
    for (const response of responses) void response.then(take);
  });
}

function rejection(error: ClientError): Outcome {
  if (['ALREADY_REGISTERED', 'SUPERSEDED', 'UNKNOWN_INSTANCE'].includes(error.reason)) {
    return { kind: 'refused', reason: error.reason };
  }
  return { kind: untaken.has(error.reason) ? 'failed' : 'unknown', reason: error.reason };
}

/** The part of an outcome that must be equal for all duplicates. */
function resultOf(outcome: Outcome): string {
  if (outcome.kind !== 'ok') return `${outcome.kind} ${outcome.reason}`;
  const { incarnation, replaced, existed, leaseId } = outcome;
  return `ok ${JSON.stringify({ incarnation, replaced, existed, leaseId })}`;
}

/** A stale read by a minimal client, from any member in any state. */
export async function plainRead(process: ClientProcess, draw: Draw): Promise<void> {
  const address = draw.pick(process.world.addresses);
  const service = draw.pick(services);
  const { CONSISTENCY_STALE: consistency } = v1.Consistency;
  const request = Buffer.from(v1.DiscoverRequest.encode({ service, consistency }).finish());
  await process.call({ kind: 'discover', service, consistency: 'stale', minRevision: 0, filtered: false }, async () => {
    const copy = await copyOf(process, methods.discover, request, address, copyTimeoutMs);
    if ('error' in copy) return { kind: 'failed', reason: copy.error.reason };
    const { header, instances, nextPageToken } = v1.DiscoverResponse.decode(copy.bytes);
    const found = instances.map((view) => toSeenInstance(fromView(view)));
    return { ...okOutcome(fromHeader(header)), instances: found, inexact: nextPageToken !== '' };
  });
}

/** Renews a lease that has no keeper through any member, as a recorded operation. */
export function renew(process: ClientProcess, draw: Draw, lease: HeldLease): Promise<void> {
  return renewAt(process, draw.pick(process.world.addresses), lease);
}

/** Sends a renewal to all members at once, since one may be a deposed leader. */
export async function renewEverywhere(process: ClientProcess, lease: HeldLease): Promise<void> {
  await Promise.all(process.world.addresses.map((address) => renewAt(process, address, lease)));
}

async function renewAt(process: ClientProcess, address: string, { leaseId, ttlMs }: HeldLease): Promise<void> {
  await process.call({ kind: 'renew', leaseId, ttlMs }, async () => {
    const status = await renewedAt(process, address, leaseId);
    const { KEEP_ALIVE_STATUS_RENEWED, KEEP_ALIVE_STATUS_UNKNOWN } = v1.KeepAliveStatus;
    if (status === KEEP_ALIVE_STATUS_UNKNOWN) process.forgetLease(leaseId);
    if (status !== KEEP_ALIVE_STATUS_RENEWED && status !== KEEP_ALIVE_STATUS_UNKNOWN) {
      return { kind: 'unknown', reason: 'NO_LEADER' };
    }
    // A renewal response has no revision, so use the one that this process already knew.
    const existed = status === KEEP_ALIVE_STATUS_RENEWED;
    return { kind: 'ok', revision: process.revision, member: memberOf(address), existed };
  });
}

function renewedAt(process: ClientProcess, address: string, leaseId: number): Promise<number | undefined> {
  return new Promise((resolve) => {
    const channel = process.sockets.open(address);
    const stream = channel.stream(methods.keepAlive);
    const done = (status: number | undefined): void => {
      timer.cancel();
      stream.cancel();
      channel.close();
      resolve(status);
    };
    const timer = process.clock.setTimer(copyTimeoutMs, () => done(undefined));
    stream.on('data', (bytes: Buffer) => done(v1.KeepAliveResponse.decode(bytes).results[0]?.status ?? undefined));
    stream.on('error', () => done(undefined));
    stream.on('status', () => done(undefined));
    stream.write(Buffer.from(v1.KeepAliveRequest.encode({ leaseIds: [leaseId] }).finish()));
    stream.end();
  });
}

export function memberOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':'));
}
