import { assert } from '../../../base/assert.ts';
import type { CommandBody, InstanceName } from '../types.ts';

/*
 * Extracts the subject of a rejected command for its error message. Each function throws InvariantError if the command
 * has no such subject.
 */

/** @param item Index in the batch. */
export function instanceIn(body: CommandBody, item: number): InstanceName {
  const named = 'items' in body ? body.items[item] : body;
  assert(named !== undefined && 'name' in named, () => `rejected ${body.kind} command has no instance ${item}`);
  return named.name;
}

export function leaseIn(body: CommandBody): number {
  const named = 'lifetime' in body ? body.lifetime : body;
  assert('leaseId' in named, () => `rejected ${body.kind} command has no lease`);
  return named.leaseId;
}

export function sessionIn(body: CommandBody): number {
  assert('sessionId' in body, () => `rejected ${body.kind} command has no session`);
  return body.sessionId;
}
