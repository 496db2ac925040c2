// Types the commands of docs/operating/membership.md, from one member to five and back to three, while clients write.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Load } from '../../test/kit/load/load.ts';
import { RegistryStore } from '../../test/kit/load/registry-store.ts';
import { readOptions, integerOption } from '../command-line.ts';
import { commandsOf } from './membership/operating-page.ts';
import { Operator } from './membership/operator.ts';

const help = `Usage: node --import tsx scripts/test/follow-membership-page.ts [options]    (after npm run build)

  --clients N     writing clients (default 10)
  --pause-ms N    pause of each between two writes (default 20)
  --here          on the ports of this machine, not in a network of its own
`;

const { values } = readOptions({
  options: {
    clients: { type: 'string', default: '10' },
    'pause-ms': { type: 'string', default: '20' },
    here: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});

const root = join(import.meta.dirname, '../..');
const heading = '## Change the members';
/** The files that the page asks its reader to make, with their ports for clients. */
const copies = { e: 7450, f: 7460, g: 7470, h: 7480 };
/** The members that the page removes, and those that remain. */
const leaving = ['single', 'd', 'e'];
const staying = 'f g h';

/** The page names fixed ports, which another cluster of this machine may use. */
async function inOwnNetwork(): Promise<number> {
  const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1), '--here'];
  const child = spawn('unshare', ['-rn', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh', ...again], {
    stdio: 'inherit',
  });
  const stop = (): boolean => child.kill('SIGTERM');
  process.once('SIGINT', stop).once('SIGTERM', stop);
  const [code] = (await once(child, 'exit')) as [number | null];
  return code ?? 1;
}

/** Runs the page's commands and returns the final member ids. */
async function follow(operator: Operator, load: Load): Promise<string> {
  for (const [id, clientPort] of Object.entries(copies)) operator.copyConfiguration(id, clientPort);
  let isWriting = false;
  for (const line of commandsOf(readFileSync(join(root, 'docs/operating/membership.md'), 'utf8'), heading)) {
    const startMs = performance.now();
    load.beginGap();
    await operator.type(line);
    const { gapMs } = load.gap;
    process.stdout.write(`$ ${line}\n    ${Math.round(performance.now() - startMs)} ms, no write for ${gapMs} ms\n`);
    if (isWriting || operator.addresses.length === 0) continue;
    // The first member is there: from here on clients write.
    await operator.settled();
    load.start();
    isWriting = true;
  }
  for (const id of leaving) {
    const code = await operator.endOf(id);
    if (code !== 1) throw new Error(`removed member ${id} ended with ${code}`);
  }
  const { members } = await operator.settled();
  return members.map(({ memberId }) => memberId ?? '').join(' ');
}

function interrupted(): Promise<never> {
  return new Promise((_, reject) => {
    const stop = (): void => reject(new Error('interrupted'));
    process.once('SIGINT', stop).once('SIGTERM', stop);
  });
}

async function main(): Promise<number> {
  if (values.help) {
    process.stdout.write(help);
    return 0;
  }
  if (!values.here && spawnSync('unshare', ['-rn', 'ip', 'link', 'set', 'lo', 'up']).status === 0)
    return inOwnNetwork();
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-operator-'));
  const operator = new Operator(directory, root);
  const breaches: string[] = [];
  const load = new Load({
    clients: integerOption('clients', values.clients, 1),
    storeOf: () => new RegistryStore('operator'),
    addresses: () => operator.addresses,
    lanes: 3,
    pauseMs: integerOption('pause-ms', values['pause-ms']),
    onBreach: (text) => breaches.push(text),
  });
  let isClean = false;
  try {
    const members = await Promise.race([follow(operator, load), interrupted()]);
    await load.pause();
    await operator.converged();
    const checked = await load.check(new Map(operator.addresses.map((address) => [address, address])));
    if (members !== staying) breaches.push(`the members are ${members}, expected ${staying}`);
    for (const violation of breaches) process.stdout.write(`BREACH: ${violation}\n`);
    process.stdout.write(`${load.acknowledged} acknowledged writes, ${checked} ids checked, members ${members}\n`);
    isClean = breaches.length === 0 && load.unknown === 0;
    return isClean ? 0 : 1;
  } finally {
    load.close();
    await operator.stop();
    if (isClean) rmSync(directory, { recursive: true, force: true });
    else process.stdout.write(`data and logs: ${directory}\n`);
  }
}

process.exitCode = await main();
