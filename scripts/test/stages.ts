import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';

/** A Node program that must exit with code 0. */
export interface Stage {
  readonly name: string;
  readonly args: readonly string[];
}

const root = join(import.meta.dirname, '../..');

function tool(path: string): string {
  return join(root, 'node_modules', path);
}

const buildInfo = 'node_modules/.cache/types.tsbuildinfo';

/** Style and types. */
export const sourceStages: readonly Stage[] = [
  { name: 'lint', args: [tool('oxlint/bin/oxlint'), '--type-aware', '--deny-warnings'] },
  { name: 'format', args: [tool('@biomejs/biome/bin/biome'), 'format', '.'] },
  { name: 'types', args: [tool('typescript/bin/tsc'), '--noEmit', '--incremental', '--tsBuildInfoFile', buildInfo] },
  { name: 'types of the page', args: [tool('typescript/bin/tsc'), '--noEmit', '-p', 'src/ui'] },
  { name: 'unused files', args: [tool('knip/bin/knip.js'), '--production', '--include', 'files'] },
  // An export that only a test imports counts as used.
  { name: 'unused exports', args: [tool('knip/bin/knip.js'), '--include', 'exports,types'] },
];

/** Generated files match their sources. */
export const generatedStages: readonly Stage[] = [
  { name: 'generated code', args: ['--import', 'tsx', 'scripts/generate/generate.ts', '--check-hash'] },
  { name: 'reference of the interface', args: ['--import', 'tsx', 'scripts/generate/docs-api.ts', '--check'] },
];

export function testStage(name: string, ...args: readonly string[]): Stage {
  return { name, args: [tool('vitest/vitest.mjs'), 'run', ...args] };
}

function seconds(fromMs: number): string {
  return `${((performance.now() - fromMs) / 1000).toFixed(1)} s`;
}

async function ended(child: ChildProcess): Promise<string | undefined> {
  return new Promise((resolve) => {
    child.once('error', (error) => resolve(error.message));
    child.once('close', (code, signal) => resolve(code === 0 ? undefined : `${signal ?? `exit code ${code}`}`));
  });
}

/** Runs one stage. With `isHeld`, buffers its output and prints it only on failure. */
async function runStage({ name, args }: Stage, isHeld: boolean): Promise<boolean> {
  const startMs = performance.now();
  const child = spawn(process.execPath, args, { cwd: root, stdio: isHeld ? 'pipe' : 'inherit' });
  const held: Buffer[] = [];
  for (const stream of [child.stdout, child.stderr]) stream?.on('data', (chunk: Buffer) => held.push(chunk));
  const problem = await ended(child);
  if (problem !== undefined) process.stdout.write(Buffer.concat(held));
  const result = problem === undefined ? 'ok' : `FAILED (${problem})`;
  process.stdout.write(`== ${name}: ${result}, ${seconds(startMs)}\n`);
  return problem === undefined;
}

/**
 * Runs groups of stages one after the other, the stages of a group side by side. Stops after the first group with a
 * failure, and then sets the exit code to 1.
 */
export async function runGroups(...groups: readonly (readonly Stage[])[]): Promise<void> {
  const startMs = performance.now();
  for (const group of groups) {
    const results = await Promise.all(group.map((stage) => runStage(stage, group.length > 1)));
    if (results.includes(false)) {
      process.stderr.write(`\nFAILED after ${seconds(startMs)}\n`);
      process.exitCode = 1;
      return;
    }
  }
  process.stdout.write(`\nall passed in ${seconds(startMs)}\n`);
}
