import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestProject } from 'vitest/node';
import { setup as build } from './build.ts';
import { planMembers, ProcessCluster, slowElections } from './process-cluster.ts';

declare module 'vitest' {
  interface ProvidedContext {
    /** Client addresses of three members that all test files share, as ROLLCALL_SERVER takes them. */
    members: string;
  }
}

/**
 * Builds `dist/`, then starts the three members that tests share: `inject('members')`. Tests use services of their own
 * there, and neither stop a member nor count what the whole cluster holds.
 */
export async function setup(project: TestProject): Promise<() => Promise<void>> {
  build();
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-shared-'));
  const cluster = new ProcessCluster({ directory, extraConfiguration: slowElections, members: await planMembers(3) });
  const stop = async (): Promise<void> => {
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  };
  try {
    cluster.startAll();
    await cluster.leader(50_000);
  } catch (error) {
    await stop();
    throw error;
  }
  project.provide('members', cluster.clientAddresses.join());
  return stop;
}
