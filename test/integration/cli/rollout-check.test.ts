import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

it('a step passes only once each check has passed', async () => {
  const cluster = await startCluster();
  const { path } = new Scratch();
  const [log, healthy, script] = ['log', 'healthy', 'check.sh'].map((name) => join(path, name)) as [
    string,
    string,
    string,
  ];
  const lines = `echo "$ROLLCALL_SERVER $ROLLCALL_NAMESPACE $ROLLOUT_SERVICE $ROLLOUT_VERSION $ROLLOUT_PERCENT" >>${log}; test -e ${healthy} || { echo no orders; exit 4; }`;
  writeFileSync(script, `#!/bin/sh\n${lines}\n`, { mode: 0o700 });
  for (const n of [1, 2])
    await cluster.must(
      `register web --id web-${n} --version v${n} --persistent --endpoint main=http://127.0.0.1:8${n}`,
    );
  const resolver = cluster.client().resolver('web');
  await resolver.ready();
  const call = (): void => {
    for (let i = 0; i < 50; i++) resolver.pick().done();
    cluster.clock.setTimer(1_000, call);
  };
  call();
  const roll = (wait: string) =>
    cluster.clock.advanceDuring(
      cluster.cli(
        `rollout web v2 --steps 20,50,100 --step-time 5s --min-calls 5 --max-wait ${wait} --check true --check ${script}`,
      ),
    );
  expect(await roll('40s')).toMatchObject({
    exitCode: 7,
    stdout: expect.stringMatching(/^undecided: the check fails: .* 4: no orders$/m),
    stderr: expect.stringContaining(`continue with \`rollcall rollout web v2 --check true --check ${script}\``),
  });
  const forgotten = await cluster.clock.advanceDuring(cluster.cli('rollout web v2'));
  expect(forgotten).toMatchObject({ exitCode: 6, stderr: expect.stringContaining('repeat the command with --check') });
  await cluster.must('rollout web v2 --start-only');
  await cluster.must('route web --guard');
  expect(await cluster.clock.advanceDuring(cluster.cli('rollout web v2'))).toMatchObject({ exitCode: 6 });
  expect((await cluster.client().getRollout('web')).policy?.route?.shares).toEqual([{ version: 'v2', percent: 20 }]);
  writeFileSync(healthy, '');
  writeFileSync(log, '');
  expect(await roll('1h')).toMatchObject({ exitCode: 0 });
  expect(readFileSync(log, 'utf8')).toBe(
    [20, 50].map((percent) => `${cluster.servers} default web v2 ${percent}\n`).join(''),
  );
});
