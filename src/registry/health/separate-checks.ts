import { createHash } from 'node:crypto';
import type { CommandBody, InstanceName } from '../../core/state-machine/types.ts';
import type { Check } from './check.ts';

/** A check with its own state and timers. Members schedule it like an instance. */
export interface SeparateCheck {
  readonly id: string;
  readonly check: Check;
  /** The recorded result: 0, a rollcall.v1.CheckFailure, `awaitedPass`, or one of `remarks`. */
  readonly failure: number;
  /** Set while the state of this check leads to the removal of its instance. */
  readonly removeAfterMs: number | undefined;
}

/** Reads and writes instances whose spec holds a state for each check. Consul's front end defines the format. */
export interface SeparateChecks {
  /** A fast pre-filter for `of`. */
  mayHave(view: Uint8Array): boolean;
  /** Undefined if the checks of the instance share one state. */
  of(view: Uint8Array): readonly SeparateCheck[] | undefined;
  /** The command that records results, given by check id. Undefined if they change nothing. */
  commandFor(name: InstanceName, results: ReadonlyMap<string, number>, term: number): CommandBody | undefined;
}

/** Names one check in peer messages. No instance id has a slash, and the hash limits the length. */
export function checkName(name: InstanceName, checkId: string): InstanceName {
  return { ...name, id: `${name.id}/${createHash('sha256').update(checkId).digest('base64url').slice(0, 22)}` };
}
