import { expect } from 'vitest';
import type { RollcallClient } from '../../../../src/client/client.ts';
import type { CliResult } from '../../../kit/fixtures/run-cli.ts';

/** Both outputs of a command that must succeed. */
export async function succeeded(running: Promise<CliResult>): Promise<CliResult> {
  const result = await running;
  expect(result).toEqual({ ...result, exitCode: 0 });
  return result;
}

export async function revisionOf(client: RollcallClient): Promise<number> {
  // `apply` can return before its lock is released. This write waits for that, and makes no revision itself.
  await client.grantLease({ ttlMs: 10_000 });
  return (await client.listServices()).header.revision;
}
