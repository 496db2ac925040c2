import type { Draw } from './draw.ts';
import type { FuzzConnection } from './connection.ts';
import type { Verdict } from './judge.ts';
import type { FuzzMethod, FuzzMethods } from './proto-methods.ts';

/** Ports of one member on 127.0.0.1. */
export interface Target {
  readonly client: number;
  readonly peer: number;
  readonly http: number;
}

/** A saved regression case or edge case. */
export interface CorpusEntry {
  readonly name: string;
  /** As in the proto file. */
  readonly method: string;
  /** The request messages. A unary call has one. */
  readonly messages: readonly Uint8Array[];
}

/** The members under test. */
export interface World {
  readonly targets: readonly Target[];
  readonly methods: FuzzMethods;
  readonly corpus: readonly CorpusEntry[];
  /** Persistent connections for calls that must end with a status. */
  kept(target: Target): FuzzConnection;
  /** Persistent connections for calls that may be abandoned. */
  left(target: Target): FuzzConnection;
  /** Kept connections to the peer port. */
  peer(target: Target): FuzzConnection;
}

/** A case generated from its number. `run` sends it. */
export interface FuzzCase {
  readonly kind: string;
  readonly method: string;
  /** Messages that are sent; each counts as a request. */
  readonly requests: number;
  /** The bytes, for whoever replays it. */
  readonly sent: readonly Uint8Array[];
  run(): Promise<Verdict>;
}

export interface CaseKind {
  readonly name: string;
  readonly weight: number;
  make(world: World, draw: Draw): FuzzCase;
}

export function targetOf(world: World, draw: Draw): Target {
  return draw.pick(world.targets);
}

export function unaryMethods(methods: readonly FuzzMethod[]): FuzzMethod[] {
  return methods.filter(({ requestStream, responseStream }) => !requestStream && !responseStream);
}

export function streamMethods(methods: readonly FuzzMethod[]): FuzzMethod[] {
  return methods.filter(({ requestStream, responseStream }) => requestStream || responseStream);
}
