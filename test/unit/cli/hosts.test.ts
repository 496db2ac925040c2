import { expect, it } from 'vitest';
import { placeRows } from '../../../src/cli/instances/hosts-command.ts';
import type { ProblemsListed } from '../../../src/client/types.ts';

it('hosts and zones have the open problems whose subject or parts name them', () => {
  const counts = { registered: 1, callable: 1, failing: 0, drained: 0 };
  const hosts = ['n1', 'n2', 'n3'].map((host) => ({ host, zone: '', services: 1, missing: 0, ...counts }));
  const zones = ['b', '', 'a'].map((zone) => ({ zone, hosts: 1, ...counts }));
  const on = (host: string, zone: string) => ({ host, zone });
  const problems = [
    { kind: 'instances-fail-calls', subject: on('', 'b'), parts: [on('n1', 'b'), on('n2', 'b')], endedMs: 0 },
    { kind: 'instances-slow', subject: on('n2', 'b'), parts: [], endedMs: 0 },
    { kind: 'instances-down', subject: on('n3', 'a'), parts: [], endedMs: 1 },
    { kind: 'calls-fail', subject: on('', ''), parts: [], endedMs: 0 },
  ];
  const both = ['instances-fail-calls', 'instances-slow'];
  expect(placeRows({ hosts, zones }, { problems } as unknown as ProblemsListed)).toMatchObject({
    hosts: [{ problems: ['instances-fail-calls'] }, { problems: both }, { problems: [] }],
    zones: [
      { zone: 'a', problems: [] },
      { zone: 'b', problems: both },
    ],
  });
});
