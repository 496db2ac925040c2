// The memory of one member under churn, at its limit, and over time. See `--help`.
import { onInterruption, exitWithError, integerOption, positiveOption, readOptions } from '../command-line.ts';
import { churnInstances, churnKey, fillBudget, grow } from './memory/churn.ts';
import { MeasuredMember } from './memory/measured-member.ts';
import { soak } from './memory/soak.ts';

const help = `Usage: npm run bench -- memory [options]    (Linux; after npm run build)

Each load gets a new member. Exits with 1 if its memory, without mapped files, exceeds the budget.

  --loads A,B   default instances,key
                  instances  registers and removes 5,000 instances of 4.5 KB, then restarts after a kill
                  key        overwrites one key with 200 KB 150 times a round, then restarts after a kill
                  full       registers until the member rejects it, removes all, and registers again
                  grow       adds 50,000 small instances a round
                  soak       uses ever-new names of every kind, and samples the heap after garbage collection
  --budget MIB  limits.memoryBytes; 0 for none (default 384)
  --rounds N    (default 10)
  --minutes N   duration of the soak (default 60)
  --cpu N       the soak keeps the member at this percentage of a core (default 15)
`;
const { values } = readOptions({
  options: {
    loads: { type: 'string', default: 'instances,key' },
    budget: { type: 'string', default: '384' },
    rounds: { type: 'string', default: '10' },
    minutes: { type: 'string', default: '60' },
    cpu: { type: 'string', default: '15' },
    help: { type: 'boolean', default: false },
  },
});
if (values.help) {
  process.stdout.write(help);
  process.exit();
}
const budgetMib = integerOption('budget', values.budget, 0);
const rounds = integerOption('rounds', values.rounds, 1);
const durationMs = positiveOption('minutes', values.minutes) * 60_000;
const cpuShare = positiveOption('cpu', values.cpu) / 100;
const loads = new Map<string, (member: MeasuredMember) => Promise<void>>([
  ['instances', (member) => churnInstances(member, rounds)],
  ['key', (member) => churnKey(member, rounds)],
  ['full', fillBudget],
  ['grow', (member) => grow(member, rounds)],
  ['soak', (member) => soak(member, durationMs, cpuShare)],
]);
const names = values.loads.split(',');
const chosen = names.map(
  (name) => loads.get(name) ?? exitWithError(`--loads has "${name}", expected ${[...loads.keys()].join(', ')}`),
);
if (budgetMib === 0 && names.includes('full')) exitWithError('the load "full" needs a --budget');
onInterruption(() => process.exit(1));

for (const load of chosen) {
  const member = await MeasuredMember.start(budgetMib);
  try {
    await load(member);
  } finally {
    await member.stop();
  }
  if (budgetMib > 0 && member.peakMib > budgetMib) process.exitCode = 1;
}
