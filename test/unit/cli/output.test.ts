import { expect, it } from 'vitest';
import { Output } from '../../../src/cli/output/output.ts';
import { Captured } from '../../kit/fixtures/run-cli.ts';

it('a line break in a name does not begin a new line of a note', () => {
  const stderr = new Captured();
  const output = new Output({ stdout: new Captured(), stderr, format: 'table', programName: 'rollcall' });
  output.message('1.0\nerror: forged\r has no callable instance');
  expect(stderr.text).toBe('1.0\ufffderror: forged\ufffd has no callable instance\n');
});
