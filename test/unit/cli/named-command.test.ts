import { expect, it } from 'vitest';
import { buildProgram } from '../../../src/cli/program.ts';
import { testIo } from '../../kit/fixtures/run-cli.ts';

/** Commands that the program knows when it parses these arguments. */
function builtFor(...args: readonly string[]): readonly string[] {
  const program = buildProgram(testIo(), { args, command: undefined, quietErrors: true, done: () => {} });
  return program.commands.map((each) => each.name());
}

it('builds the command that the arguments name, and no other', () => {
  expect(builtFor('discover', 'services')).toEqual(['discover']);
  expect(builtFor('--namespace', 'watch', '--output=json', 'discover', 'web')).toEqual(['discover']);
  expect(builtFor('locks')).toEqual(['lock', 'locks']);
});

it('builds all commands for help and for a misspelt name', () => {
  const all = builtFor();
  expect(all.length).toBeGreaterThan(25);
  for (const args of [
    ['--help'],
    ['--help', 'discover'],
    ['help', 'discover'],
    ['discovre', 'web'],
    ['completion', 'bash'],
  ]) {
    expect(builtFor(...args)).toEqual(all);
  }
});
