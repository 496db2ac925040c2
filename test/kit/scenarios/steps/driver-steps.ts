import { z } from 'zod';
import { must } from '../../../../src/base/assert.ts';
import type { DriverProcess } from '../callers/driver-process.ts';
import { eventually, waitTimeoutMs } from '../rig/waiting.ts';
import type { Participant } from '../world.ts';
import { callerNames, waitTimeout, scope, step, substitute } from './step.ts';

const fields = z.record(z.string(), z.json());
const libraries = { ...scope, callers: callerNames.default(['library']) };

const operation = z
  .strictObject({
    ...libraries,
    op: z.enum(['register', 'retire', 'call', 'pick', 'settings', 'lock', 'unlock', 'close']),
    args: fields.default({}),
    result: fields.optional(),
    error: fields.optional(),
    await: z.boolean().default(false),
  })
  .refine(({ error, result }) => error === undefined || result === undefined, 'takes result or error, not both');

/** Whether `actual` has all fields of `expected`, at any depth. `null` also matches an absent field. */
function matches(actual: unknown, expected: unknown): boolean {
  if (typeof expected !== 'object' || expected === null) return (actual ?? null) === expected;
  if (typeof actual !== 'object' || actual === null) return false;
  return Object.entries(expected).every(([key, value]) => matches(Reflect.get(actual, key), value));
}

function driverOf({ caller }: Participant): DriverProcess {
  return must(caller?.driver, 'a running driver');
}

function mismatch(actual: unknown, expected: unknown): Error {
  return new Error(`expected ${JSON.stringify(expected)}, got ${JSON.stringify(actual)}`);
}

export const driverSteps = {
  driver: step(operation, (world, given) =>
    world.judge({ ...given, waitTimeoutMs: given.await ? waitTimeoutMs : 0 }, async (participant) => {
      const { args, error, op, result = {} } = substitute(given, world, participant.kind.name);
      const driver = driverOf(participant);
      const response = await driver.send(op, args);
      const expected = error === undefined ? { result } : { error };
      if (!matches(response, expected)) throw mismatch(response, expected);
      if (op !== 'close') return;
      await eventually(() => {
        if (driver.exitCode !== 0) throw mismatch({ exitCode: driver.exitCode }, { exitCode: 0 });
      });
    }),
  ),

  event: step(z.strictObject({ ...libraries, match: fields, waitTimeoutMs: waitTimeout }), (world, args) =>
    world.judge(args, (participant) => {
      const { events } = driverOf(participant);
      const expected = substitute(args.match, world, participant.kind.name);
      const index = events.findIndex((event) => matches(event, expected));
      if (index < 0) throw mismatch(events, expected);
      events.splice(index, 1);
    }),
  ),

  noEvent: step(z.strictObject({ ...libraries, match: fields }), (world, args) =>
    world.judge(args, (participant) => {
      const forbidden = substitute(args.match, world, participant.kind.name);
      const found = driverOf(participant).events.filter((event) => matches(event, forbidden));
      if (found.length > 0) throw mismatch(found, []);
    }),
  ),
};
