// `npm test`: the quick tier, which needs only Node.js. Arguments select other tests: `npm test -- test/e2e/cli`.
import { generatedStages, runGroups, sourceStages, type Stage, testStage } from './stages.ts';

const chosen = process.argv.slice(2);

// The simulator runs its first seed twice, and compares the traces.
const simulation: Stage = {
  name: 'simulated cluster',
  args: ['--import', 'tsx', 'scripts/test/simulate.ts', '--first-seed', '1', '--seeds', '1', '--workers', '1'],
};
const quickTests = [
  [testStage('unit tests', '--project', 'unit')],
  [testStage('smoke tests', '--project', 'smoke'), simulation],
];
const tests = chosen.length === 0 ? quickTests : [[testStage('tests', ...chosen)]];
await runGroups([...sourceStages, ...generatedStages], ...tests);
