// The entry point of `rollcall/testkit`.
import { isWindows, wslHint } from '../base/system-platform.ts';
import { LocalRegistry } from './local-registry.ts';
import type { TestRegistry } from './types.ts';

export type { ExpireOptions, TestRegistry } from './types.ts';

/**
 * Starts a registry of one real member in this process, on a free port of 127.0.0.1. Resolves once it accepts
 * registrations. Its data is in a temporary directory until `stop`.
 */
export async function startRegistry(): Promise<TestRegistry> {
  if (isWindows()) throw new Error(`a registry does not run on Windows: ${wslHint}`);
  const registry = new LocalRegistry();
  await registry.start();
  return registry;
}
