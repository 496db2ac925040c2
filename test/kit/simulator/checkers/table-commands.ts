import { must } from '../../../../src/base/assert.ts';
import { WireReader } from '../../../../src/base/encoding/wire-reader.ts';
import type { SettingOperation, SettingsChange } from '../types.ts';

// Independent decoders for src/core/state-machine/tables/config-table.ts, lock-table.ts, missing-table.ts and
// policy-table.ts.

const operationKinds = ['put', 'delete', 'restore'] as const;
const lockKinds = ['lock', 'unlock', 'release'] as const;
const lockOutcomes = ['held', 'waiting', 'taken', 'released', 'absent', 'lease-absent'] as const;
const policyForms = [
  'route',
  'tls',
  'fallback',
  'remote',
  'fail-open',
  'warm-up',
  'zones',
  'guarded-route',
  'callers',
  'trust',
  'measured-route',
] as const;
const guardStates = ['watching', 'rolled-back', 'promoted'] as const;

export interface SettingsResult {
  readonly succeeded: boolean;
  readonly outcomes: readonly { readonly version: number; readonly isChanged: boolean }[];
}

/** A lock change. Fields that do not apply to its kind are '' or 0. */
export interface LoggedLock {
  readonly kind: (typeof lockKinds)[number];
  readonly name: string;
  readonly leaseId: number;
  readonly call: number;
  readonly waits: boolean;
  readonly term: number;
}

export interface LockResult {
  readonly outcome: (typeof lockOutcomes)[number];
  readonly fence: number;
}

/** Reads what follows the namespace. */
export function readSettings(reader: WireReader): SettingsChange {
  const compare = listIn(reader, () => ({ name: reader.sizedString(), version: reader.varint() }));
  const operation = (): SettingOperation => {
    const kind = must(operationKinds[reader.byte()], 'kind of a change of a key');
    const rest = { kind, name: reader.sizedString(), value: 0, version: 0 };
    if (kind === 'delete') return rest;
    if (kind === 'restore') return { ...rest, version: reader.varint() };
    // Simulated clients write numbers padded with trailing spaces.
    const value = Number(Buffer.from(reader.sized()).toString());
    reader.varint();
    reader.byte();
    return { ...rest, value };
  };
  return { compare, then: listIn(reader, operation), otherwise: listIn(reader, operation) };
}

export function readSettingsResult(bytes: Uint8Array): SettingsResult {
  const reader = new WireReader(bytes);
  const succeeded = reader.byte() === 1;
  return {
    succeeded,
    outcomes: listIn(reader, () => ({ version: reader.varint(), isChanged: reader.byte() === 1 })),
  };
}

export function readLock(reader: WireReader): LoggedLock {
  const kind = must(lockKinds[reader.byte()], 'change of a lock');
  if (kind === 'release') {
    return { kind, name: '', leaseId: reader.varint(), call: 0, waits: false, term: reader.varint() };
  }
  const name = `${reader.sizedString()}/${reader.sizedString()}`;
  const leaseId = reader.varint();
  if (kind === 'lock') for (let i = 0; i < 3; i++) reader.sized();
  const call = reader.varint();
  return { kind, name, leaseId, call, waits: kind === 'lock' && reader.byte() === 1, term: 0 };
}

export function readLockResult(bytes: Uint8Array): LockResult {
  const reader = new WireReader(bytes);
  return { outcome: must(lockOutcomes[reader.byte()], 'outcome of a lock'), fence: reader.varint() };
}

/** The leader's check results for missing instances. */
export interface LoggedMissing {
  readonly term: number;
  readonly updates: readonly { readonly key: string; readonly incarnation: number; readonly state: string }[];
}

export function readMissing(reader: WireReader): LoggedMissing {
  return {
    term: reader.varint(),
    updates: listIn(reader, () => ({
      key: `${reader.sizedString()}/${reader.sizedString()}/${reader.sizedString()}`,
      incarnation: reader.varint(),
      state: must(['passing', 'silent', 'dropped'][reader.byte()], 'state of a missing instance'),
    })),
  };
}

export interface LoggedShare {
  readonly version: string;
  readonly percent: number;
}

export interface LoggedGuard {
  readonly version: string;
  readonly state: (typeof guardStates)[number];
  readonly startTimeMs: number;
}

/** A change of a policy. `kind` `other`: no checker models it. */
export type LoggedPolicy = { readonly path: string } & (
  | { readonly kind: 'route'; readonly shares: readonly LoggedShare[]; readonly guard?: LoggedGuard }
  | { readonly kind: 'warm-up'; readonly durationMs: number }
  | { readonly kind: 'fail-open' | 'other' }
);

export function readPolicy(reader: WireReader): LoggedPolicy {
  const isForgotten = reader.byte() === 1;
  const path = `${reader.sizedString()}/${reader.sizedString()}`;
  // An unknown form must not pass as `other`, or a new form of routes would hide them from the checkers.
  const form = isForgotten ? undefined : must(policyForms[reader.byte()], 'form of a policy');
  if (form === 'warm-up') return { path, kind: form, durationMs: reader.varint() };
  if (form !== 'route' && form !== 'guarded-route' && form !== 'measured-route')
    return { path, kind: form === 'fail-open' ? form : 'other' };
  const share = (): LoggedShare => ({ version: reader.sizedString(), percent: reader.varint() });
  const shares = listIn(reader, share);
  if (form === 'route') return { path, kind: 'route', shares };
  reader.varint();
  const version = reader.sizedString();
  listIn(reader, () => reader.sized());
  listIn(reader, () => reader.varint());
  for (let i = 0; i < 2; i++) reader.varint();
  const state = must(guardStates[reader.byte()], 'state of a guard');
  listIn(reader, share);
  return { path, kind: 'route', shares, guard: { version, state, startTimeMs: reader.varint() } };
}

function listIn<T>(reader: WireReader, read: () => T): T[] {
  return Array.from({ length: reader.varint() }, read);
}
