import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { root } from '../../../kit/project/project.ts';
import { freePorts } from '../../../kit/processes/free-ports.ts';

/** Purely random ports would collide about 9 times. */
const count = 200;

it('never returns a port twice, even before it is bound', async () => {
  const own = [...(await freePorts(count / 2)), ...(await freePorts(count / 2))];
  const program = `
    import { freePorts } from './test/kit/processes/free-ports.ts';
    console.log((await freePorts(${count})).join());`;
  const flags = ['--import', 'tsx', '--input-type=module', '--eval', program];
  const other = await promisify(execFile)(process.execPath, flags, { cwd: root });
  expect(new Set([...own, ...other.stdout.split(',').map(Number)]).size).toBe(2 * count);
});
