// `npm start`: three members, a fleet of real gRPC servers, and what happens when some of them are killed. `--help`
// says more.
import { defaultHome, homeAt, rotateLogs } from './home.ts';
import { parseDemoOptions, type DemoOptions, usage } from './options.ts';
import { findStartupConflict } from './startup-conflict.ts';
import { Run } from './run.ts';
import { Screen, wantsColours } from './screen.ts';

async function main(options: DemoOptions): Promise<number> {
  await import('../build/prepare.ts');
  const startMs = performance.now();
  const screen = new Screen({
    write: (text) => void process.stdout.write(text),
    coloured: wantsColours(process.stdout.isTTY, process.env),
    elapsedMs: () => performance.now() - startMs,
  });
  const home = options.directory === undefined ? defaultHome() : await homeAt(options.directory);
  const reasons = await findStartupConflict(home);
  if (reasons !== undefined) return reject(reasons);
  rotateLogs(home);
  screen.title('Rollcall: three members, a real fleet, two kills');
  return new Run(screen, home).run(options.once);
}

function reject(reasons: readonly string[]): number {
  process.stderr.write(`${reasons.join('\n')}\n`);
  return 1;
}

function parsed(): DemoOptions | undefined {
  try {
    return parseDemoOptions(process.argv.slice(2));
  } catch (error) {
    process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n\n${usage}\n`);
    return undefined;
  }
}

const options = parsed();
if (options === undefined) process.exitCode = 2;
else if (options.help) process.stdout.write(`${usage}\n`);
// Exit explicitly, so that a leftover timer or connection cannot keep the process alive.
else process.exit(await main(options));
