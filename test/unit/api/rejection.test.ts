import { expect, it } from 'vitest';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import { rejectionError } from '../../../src/registry/api/rejection.ts';
import { must } from '../../../src/base/assert.ts';
import type { RollcallError } from '../../../src/domain/errors.ts';
import { featureLevels } from '../../../src/domain/feature-levels.ts';
import { driverAt, rejectionCases } from '../state-machine/rejection-cases.ts';

/** The error for each case at this feature level. */
function errorsAt(featureLevel: number): RollcallError[] {
  return rejectionCases.map(({ refused }) => {
    const result = must(driverAt(featureLevel).applyAll([refused]).results[0], 'result');
    if (result.kind !== 'refused') throw new Error(`${refused.body.kind} is not refused`);
    return rejectionError(refused.body, result);
  });
}

it('returns the same reasons, fields and retry delays at every feature level', () => {
  const [older, newer] = [errorsAt(1), errorsAt(featureLevels['refusal-facts'])].map((errors) =>
    errors.map(({ reason, code, field, retryAfterMs, facts }) => ({ reason, code, field, retryAfterMs, facts })),
  );
  expect(newer).toEqual(older);
  const ofStream = ['UNKNOWN_SESSION', 'SESSION_TAKEN'];
  const expected = rejectionCases.map(({ reason, field }) => [reason, ofStream.includes(reason) ? undefined : field]);
  expect(newer?.map(({ reason, field }) => [reason, field])).toEqual(expected);
  expect(newer?.at(-1)?.retryAfterMs).toBe(apiLimits.overloadedRetryAfterMs);
});

it('uses the message stored with the result', () => {
  expect(errorsAt(1).map(({ message }) => message)).toEqual(rejectionCases.map(({ text }) => text));
});

it('builds the message from the facts and the command if none is stored', () => {
  expect(errorsAt(featureLevels['refusal-facts']).map(({ message }) => message)).toEqual([
    'default/web/new is not registered',
    'default/web/a is registered as incarnation 1',
    'default/web/c is registered as incarnation 3',
    'default/web/e is being removed: its lease has ended',
    'lease 99 does not exist or has ended',
    'lease 2 belongs to a session: register through the stream of that session',
    'lease 1 is still alive',
    'lease 1 is still alive',
    'lease 1 is still alive',
    'session 99 does not exist or has ended',
    'another stream has taken over session 2: attachment 1',
    'write 2 has already been applied',
    'must be 3: an earlier write is missing',
    'the write with this sequence had 1 operations, this one has a different number',
    'this request id was used for another request; use a new id for each request',
    'too many requests with a request id within a minute; try again later',
  ]);
});
