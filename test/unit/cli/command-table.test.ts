import { expect, it } from 'vitest';
import { bundleFor, isShortLived } from '../../../src/cli/command-table.ts';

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
  ['-n dev services', 'main'],
  ['-nshop -o=json apply', 'member'],
  ['-ojson serve', 'member'],
  ['-A services dev', 'main'],
  ['-An dev apply', 'member'],
])('rollcall %s loads the bundle %s', (line, bundle) => {
  expect(bundleFor(line.split(' '))).toBe(bundle);
});

it.each(['config export', '--namespace dev status', 'snapshot save a', 'register web', 'watch web --once', 'locks'])(
  'rollcall %s is short-lived',
  (line) => {
    expect(isShortLived(line.split(' '))).toBe(true);
  },
);

it.each([
  'dev',
  '--output json serve',
  'agent',
  'gateway',
  'sync',
  'import kubernetes',
  'run web -- program',
  'lock job -- program',
  'watch web',
  'watch web --once -- program',
  'register web --keep-alive',
  'config watch a',
  'config edit a',
  'login',
])('rollcall %s is not short-lived', (line) => {
  expect(isShortLived(line.split(' '))).toBe(false);
});
