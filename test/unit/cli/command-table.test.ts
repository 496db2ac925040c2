import { expect, it } from 'vitest';
import { bundleFor } from '../../../src/cli/command-table.ts';

it.each([
  ['apply -f instances.yaml', 'member'],
  ['snapshot save backup', 'main'],
  ['dev', 'member'],
  ['--output json serve --config a.yaml', 'member'],
  ['cluster recover', 'member'],
  ['register web --dry-run', 'member'],
  ['cluster status', 'main'],
  ['--namespace dev discover gateway', 'main'],
  ['run web -- npm run dev', 'main'],
  ['--help', 'main'],
])('rollcall %s loads the bundle %s', (line, bundle) => {
  expect(bundleFor(line.split(' '))).toBe(bundle);
});
