// `npm test`: everything that must hold in a clone. Arguments go to the tests: `npm test -- test/unit/raft`.
import { effort } from '../test/kit/project/effort.ts';
import { generatedStages, runGroups, sourceStages, type Stage, testStage } from './stages.ts';

const chosen = process.argv.slice(2);

/** The tests of processes run alone: their shared members would cost the other tests time. */
const quickStages: readonly Stage[] = [
  testStage('unit tests', '--project', 'unit'),
  testStage('tests of processes', '--project', 'processes'),
  testStage('simulated clusters', '--project', 'kit', 'test/kit/simulator/run'),
];
const allStages: readonly Stage[] = [
  testStage('tests of processes', '--project', 'processes'),
  testStage('other tests', '--project', '!processes'),
];
const stages = effort === 'quick' ? quickStages : allStages;
const tests = chosen.length === 0 ? stages : [testStage('tests', ...chosen)];
await runGroups([...sourceStages, ...generatedStages], ...tests.map((stage) => [stage]));
if (tests === quickStages)
  process.stdout.write('ROLLCALL_EFFORT=ci npm test tries more cases, and tests tools and examples too.\n');
