import { ClientError } from '../../../../src/client/client-error.ts';
import type { ConfigEntry } from '../../../../src/client/config/config-types.ts';
import type { Header, Instance } from '../../../../src/client/types.ts';
import type { Outcome, SeenInstance } from '../types.ts';

export type Ok = Extract<Outcome, { kind: 'ok' }>;

/** Rejections caused by the registry's state. They are valid responses. */
const verdicts: ReadonlySet<string> = new Set([
  'UNKNOWN_INSTANCE',
  'UNKNOWN_LEASE',
  'ALREADY_REGISTERED',
  'SUPERSEDED',
  'CHANGED_MEANWHILE',
]);

/** Reasons that a correct client must never get. They indicate a bug. */
const faults: ReadonlySet<string> = new Set([
  'INVALID_FIELD',
  'MALFORMED_MESSAGE',
  'REQUEST_ID_REUSED',
  'HISTORY_CHANGED',
  'UNKNOWN_METHOD',
  'INTERNAL',
  'BAD_ANSWER',
  'UNRECOGNISED',
]);

/**
 * Whether a stream error indicates a bug, which the library's failover would hide. A stopping member may return
 * INTERNAL.
 */
export function isStreamFault({ reason }: ClientError): boolean {
  return reason !== 'INTERNAL' && faults.has(reason);
}

/** The outcome of a call that threw. A failed read reveals nothing. Rethrows errors that no client should see. */
export function errorOutcome(thrown: unknown, isWrite: boolean): Outcome {
  if (!(thrown instanceof ClientError)) throw thrown;
  const { reason, mayHaveApplied } = thrown;
  if (faults.has(reason)) throw thrown;
  if (isWrite && mayHaveApplied) return { kind: 'unknown', reason };
  return { kind: verdicts.has(reason) ? 'refused' : 'failed', reason };
}

export function okOutcome({ revision, member, ageMs }: Header): Ok {
  return { kind: 'ok', revision, member, ageMs };
}

export function toSeenInstance(instance: Instance): SeenInstance {
  const { namespace, service, id, metadata, incarnation, modifyRevision, leaseId } = instance;
  const value = Number(metadata['v']);
  return { key: `${namespace}/${service}/${id}`, value, incarnation, modifyRevision, leaseId };
}

/** The value of a setting. 0: not found. */
export function valueOf(entry: ConfigEntry | undefined): number {
  return entry === undefined || entry.deleted ? 0 : Number(entry.text);
}
