import { expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { CheckedInstances, instanceKey } from '../../../src/registry/health/checked-instances.ts';
import { StatusAggregator } from '../../../src/registry/health/status-aggregator.ts';
import type { Registry } from '../../../src/core/state-machine/interfaces.ts';
import type { CommandBody, CommandResult } from '../../../src/core/state-machine/types.ts';
import { specOf } from '../../kit/support/health/checked-cluster.ts';
import { viewOf } from '../../kit/support/health/views.ts';

const { CheckFailure, CheckKind } = rollcall.v1;
const failure = CheckFailure.CHECK_FAILURE_REFUSED;
const checks = [{ kind: CheckKind.CHECK_KIND_TCP }, { kind: CheckKind.CHECK_KIND_TTL }];
const [first, web] = ['first', 'web'].map((id) => ({ namespace: 'default', service: 'web', id }));

it('detects a probe failure again if a TTL report replaced it before it was written', async () => {
  const written: (readonly [id: string, failure: number])[][] = [];
  const apply: (() => void)[] = [];
  const propose = (body: CommandBody): Promise<CommandResult> => {
    if (body.kind !== 'judge-instances') throw new Error(body.kind);
    written.push(body.verdicts.map((verdict) => [verdict.name.id, verdict.failure]));
    return new Promise((resolve) => apply.push(() => resolve({ kind: 'judged', revision: 2, changed: 1 })));
  };
  const instances = new CheckedInstances();
  const state = (): Registry => ({ featureLevel: 6 }) as unknown as Registry;
  const random = new SeededRandom(1);
  const verdicts = new StatusAggregator({
    tickMs: 100,
    state,
    propose,
    onError: () => undefined,
    random,
    instances,
    members: () => ['a'],
  });
  instances.rereads();
  for (const name of [must(first, 'name'), must(web, 'name')]) {
    instances.put(name, viewOf(specOf('web', name.id, 80, checks)), undefined, true);
  }
  instances.hasReread();

  verdicts.lead(1);
  let mark = 0;
  const say = (name: typeof web): void => {
    const value = { incarnation: 1, specRevision: 1, failure };
    const localStatuses = name === undefined ? [] : [{ key: instanceKey(name), value }];
    ({ mark } = verdicts.respond('a', { mark, checks: true, listeners: [], localStatuses }));
  };
  say(undefined);
  say(first);
  verdicts.tick(1, false);
  say(web);
  verdicts.tick(2, false);
  const report = verdicts.report({ name: must(web, 'name'), failing: false, incarnation: 0 });
  apply[0]?.();
  await expect.poll(() => written).toEqual([[['first', failure]], [['web', 0]]]);
  apply[1]?.();
  expect(await report).toMatchObject({ kind: 'taken' });
  verdicts.tick(3, false);
  expect(written.slice(2)).toEqual([[['web', failure]]]);
});
