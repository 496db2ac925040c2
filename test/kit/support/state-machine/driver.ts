import type { AppliedEntry } from '../../../../src/core/state-machine/interfaces.ts';
import { encodeBatch, encodeCommand } from '../../../../src/core/state-machine/codecs/command-codec.ts';
import { RegistryState } from '../../../../src/core/state-machine/registry-state.ts';
import {
  type ApplyOutcome,
  type Command,
  type CommandBody,
  type CommandResult,
  type InstanceName,
  type Lifetime,
  type SessionOperation,
  type StateMachineLimits,
  stateMachineLimits,
} from '../../../../src/core/state-machine/types.ts';
import { assertEqual, must } from '../../../../src/base/assert.ts';
import { reloadFromCache } from './cache-load.ts';

export interface Stamp {
  readonly term?: number;
  readonly wallMs?: number;
  readonly elapsedMs?: number;
}

/** A state with its applied entries and flushed records. */
export class Driver {
  readonly limits: StateMachineLimits;
  readonly state: RegistryState;
  readonly entries: AppliedEntry[] = [];
  readonly store = new Map<string, Uint8Array>();
  #term = 1;

  constructor(limits: Partial<StateMachineLimits> = {}) {
    this.limits = { ...stateMachineLimits, ...limits };
    this.state = new RegistryState(this.limits);
  }

  /** Applies these commands as one entry. */
  applyAll(commands: readonly Command[], stamp: Stamp = {}): ApplyOutcome {
    this.#term = stamp.term ?? this.#term;
    const data = encodeBatch({
      wallMs: stamp.wallMs ?? 1_000_000,
      elapsedMs: stamp.elapsedMs ?? 0,
      commands: commands.map(encodeCommand),
    });
    return this.applyData(data);
  }

  /** The entry by which a leader raises the feature level of the cluster. */
  raiseLevel(featureLevel: number): void {
    this.applyData(new Uint8Array(0), { featureLevel });
  }

  applyData(data: Uint8Array, rest: Pick<AppliedEntry, 'featureLevel'> = {}): ApplyOutcome {
    const entry = { index: this.state.position.index + 1, term: this.#term, data, ...rest };
    const outcome = this.state.apply(entry);
    this.entries.push(entry);
    return outcome;
  }

  /** Writes what changed since the last flush to the store, and returns that. */
  flush(): ReadonlyMap<string, Uint8Array> {
    for (const { key, value } of this.state.freeze().changes()) {
      if (value === undefined) this.store.delete(key);
      else this.store.set(key, Uint8Array.from(value));
    }
    this.state.releaseFrozen();
    return this.store;
  }

  /** Applies one command as one entry. */
  apply(body: CommandBody, rest: Partial<Command> = {}, stamp: Stamp = {}): ApplyOutcome & { result: CommandResult } {
    const outcome = this.applyAll([command(body, rest)], stamp);
    return { ...outcome, result: must(outcome.results[0], 'result') };
  }
}

export function command(body: CommandBody, rest: Partial<Command> = {}): Command {
  return { actor: 'anonymous', origin: '127.0.0.1:5', reason: '', requestId: '', body, ...rest };
}

export function nameOf(id: string, service: string = 'web', namespace: string = 'default'): InstanceName {
  return { namespace, service, id };
}

export function specBytes(text: string): Uint8Array {
  return Uint8Array.from(Buffer.from(text, 'utf8'));
}

export const persistent: Lifetime = { kind: 'persistent' };

export function register(
  name: InstanceName,
  rest: Partial<Extract<CommandBody, { kind: 'register' }>> = {},
): CommandBody {
  return {
    kind: 'register',
    name,
    spec: specBytes(`spec of ${name.id}`),
    lifetime: persistent,
    ifAbsent: false,
    ifIncarnation: 0,
    ...rest,
  };
}

/** The operations of one write of a session. */
export function write(
  sessionId: number,
  sequence: number,
  operations: readonly SessionOperation[],
  attachment: number = 1,
): CommandBody {
  return { kind: 'write-session', sessionId, attachment, sequence, operations };
}

/** An explicit registration. */
export function start(id: string, spec: string = `spec of ${id}`): SessionOperation {
  return { kind: 'register', name: nameOf(id), spec: specBytes(spec), restore: false, ownIncarnation: 0 };
}

/**
 * Loads what a store would hold into a new state.
 *
 * @param way 'packed' as at the start of a large state, 'by-key' as from a snapshot. Default: both, which must agree.
 */
export function reload(
  contents: ReadonlyMap<string, Uint8Array>,
  position: { readonly index: number; readonly term: number; readonly revision: number },
  limits: StateMachineLimits = stateMachineLimits,
  way?: 'packed' | 'by-key',
): { readonly state: RegistryState; readonly stateHash: string } {
  if (way === undefined) {
    const byKey = reload(contents, position, limits, 'by-key');
    const packed = reload(contents, position, limits, 'packed');
    assertEqual(packed.stateHash, byKey.stateHash, 'hash of a packed load');
    const flat = reloadFromCache(packed.state, contents, limits);
    assertEqual(flat.storedBytes, byKey.state.storedBytes, 'bytes of a flat load');
    assertEqual(flat.historyFloor, byKey.state.historyFloor, 'floor of a flat load');
    return packed;
  }
  const state = new RegistryState(limits);
  state.beginLoad(position);
  for (const key of [...contents.keys()].toSorted((a, b) => (a < b ? -1 : 1))) {
    const value = must(contents.get(key), key);
    if (way === 'by-key') {
      state.addLoaded(key, value);
      continue;
    }
    const bytes = Buffer.concat([Buffer.from(`......${key}`), value, Buffer.alloc(9, 1)]);
    bytes.writeUInt32BE(key.length, 2);
    state.addPacked(bytes, 6, 6 + key.length, 6 + key.length + value.length);
    // The caller may reuse this memory.
    bytes.fill(0);
  }
  return { state, stateHash: state.finishLoad().stateHash };
}
