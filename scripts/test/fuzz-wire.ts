// Fuzzes an in-process src/frontends/grpc/wire server with one valid or corrupt connection per seed.
import { readOptions, integerOption } from '../command-line.ts';
import { runWireCase } from '../../test/kit/fuzz/wire-case.ts';

const help = `Usage: node --import tsx scripts/test/fuzz-wire.ts [options]

  --minutes M    time limit (default 30)
  --seed N       seed of the first connection (default 1)
`;

const { values } = readOptions({
  options: {
    minutes: { type: 'string', default: '30' },
    seed: { type: 'string', default: '1' },
    help: { type: 'boolean', default: false },
  },
});

if (values.help) {
  process.stdout.write(help);
} else {
  const first = integerOption('seed', values.seed);
  const endMs = performance.now() + integerOption('minutes', values.minutes) * 60_000;
  let seed = first;
  while (performance.now() < endMs) await runWireCase(seed++);
  const mib = Math.round(process.resourceUsage().maxRSS / 1_024);
  process.stdout.write(`${seed - first} connections without a violation; at most ${mib} MiB of memory\n`);
}
