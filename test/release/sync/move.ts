import { expect } from 'vitest';
import { Calls } from './calls.ts';
import type { Site } from './site.ts';

/** The instance in the other registry. It responds with `original`. */
export interface OriginalInstance {
  /** Leaves the registry, and keeps serving. */
  deregister(): Promise<unknown>;
  stop(): Promise<unknown>;
}

export interface Move {
  /** The name in Rollcall. */
  readonly service: string;
  /** Commands; see `Calls`. */
  readonly callers: readonly string[];
  readonly startOriginal: () => Promise<OriginalInstance>;
  /** The command of the instance in Rollcall, which prints `ready` and responds with `moved`. */
  readonly moved: string;
  /** Its options for `rollcall register`. */
  readonly registration: string;
  /** Runs while only the moved instance exists. */
  readonly whileMoved?: (calls: Calls) => Promise<void>;
}

/** Moves a service to Rollcall and back, and expects that no call fails. The sync must be running. */
export async function moveAndReturn(site: Site, move: Move): Promise<Calls> {
  const { service } = move;
  const original = await move.startOriginal();
  const calls = await Calls.start(site, ...move.callers);
  const expectCallsReach = async (...names: readonly string[]): Promise<void> => {
    await calls.reach(...names);
    expect(calls.failures).toEqual([]);
  };

  const moved = await site.start(move.moved);
  await site.rollcall(`register ${service} --id moved --persistent ${move.registration}`);
  await expectCallsReach('original', 'moved');
  await original.deregister();
  await expectCallsReach('moved');
  await original.stop();
  await move.whileMoved?.(calls);
  await expectCallsReach('moved');

  await move.startOriginal();
  await expectCallsReach('original', 'moved');
  await site.rollcall(`drain ${service} --id moved --wait 2m`);
  // The drain alone must protect the callers. Like a graceful shutdown, this only lets running calls end.
  await calls.completed(3);
  await moved.interrupt('SIGKILL');
  await site.rollcall(`deregister ${service} --id moved`);
  await expectCallsReach('original');
  return calls;
}
