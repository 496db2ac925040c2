import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { planMembers, ProcessCluster } from '../../kit/processes/process-cluster.ts';
import { type Command, ExampleProgram } from './example-program.ts';

/** For one step on a machine that runs other tests as well; each takes some 100 ms on a quiet one. */
export const stepMs = 40_000;

/** Starts the example with these arguments, and the addresses of the members. */
export type Start = (...args: string[]) => ExampleProgram;

/** Gives `test` three real members and the example. A failure says what all of them have printed. */
export async function onCluster(
  command: Command,
  test: (cluster: ProcessCluster, start: Start) => Promise<void>,
): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-example-'));
  const ends: string[] = [];
  const onExit = (id: string, code: number | null, signal: NodeJS.Signals | null): void => {
    ends.push(`member ${id} ended with ${code ?? signal}`);
  };
  const cluster = new ProcessCluster({ directory, members: await planMembers(3), onExit });
  const programs: ExampleProgram[] = [];
  const start: Start = (...args) => {
    const program = new ExampleProgram(command, [...args, '--server', cluster.clientAddresses.join(',')]);
    programs.push(program);
    return program;
  };
  try {
    cluster.startAll();
    await cluster.leader(stepMs);
    await test(cluster, start);
  } catch (error) {
    const logs = cluster.members.map(({ id }) => `the log of ${id} ends with\n${cluster.logTail(id, 6)}`);
    throw new Error([String(error), ...programs.map((program) => program.transcript), ...ends, ...logs].join('\n\n'), {
      cause: error,
    });
  } finally {
    await Promise.all(programs.map((program) => program.kill()));
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}
