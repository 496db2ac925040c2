import { expect, it } from 'vitest';
import { ClientError } from '../../../src/client/client-error.ts';
import { problemOfRegistry } from '../../../src/gateway/problem.ts';

it.each([
  ['INVALID_ARGUMENT', 'INVALID_FIELD', 400],
  ['PERMISSION_DENIED', 'PERMISSION_DENIED', 403],
  ['FAILED_PRECONDITION', 'SUPERSEDED', 409],
  ['ABORTED', 'CHANGED_MEANWHILE', 409],
  ['UNAVAILABLE', 'NO_LEADER', 503],
] as const)("maps the registry error %s to the gateway's HTTP status", (code, reason, status) => {
  expect(problemOfRegistry(new ClientError(code, reason, 'refused')).status).toBe(status);
});
