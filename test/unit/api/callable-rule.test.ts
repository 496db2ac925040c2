// The rule is implemented three times, since a metric, a filter and Resolve each read instances differently. They must
// agree about every instance.
import { expect, it } from 'vitest';
import { candidateOf } from '../../../src/registry/routing/candidate.ts';
import { isCallable as isChosen } from '../../../src/domain/routing/callable-set.ts';
import { WireWriter } from '../../../src/base/encoding/wire-writer.ts';
import { compileFilter } from '../../../src/core/filter/compile-filter.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { encodeDrain } from '../../../src/core/state-machine/codecs/condition-codec.ts';
import { isCallable, writeView } from '../../../src/core/state-machine/codecs/view-codec.ts';
import { anyInstance } from '../filter/any-instance.ts';

const drain = encodeDrain({
  selector: { kind: 'all', value: '' },
  reason: '',
  identity: 'anonymous',
  timeMs: 1,
  expiresMs: 0,
});
const meta = {
  incarnation: 1,
  createRevision: 1,
  modifyRevision: 1,
  createTimeMs: 1,
  modifyTimeMs: 1,
  leaseId: 0,
  specRevision: 0,
};
const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port: 80 }];

it('the filter, the metrics and the choice agree on which instance is callable', () => {
  const filter = compileFilter({ ...anyInstance, callable: true });
  const callable: string[] = [];
  for (const status of [0, 1, 2, 3, 4]) {
    for (const failure of [0, 3]) {
      for (const stored of [undefined, drain]) {
        const writer = new WireWriter();
        const spec = rollcall.v1.InstanceSpec.encode({ service: 'web', id: 'a', endpoints, status }).finish();
        writeView(writer, spec, meta, { failure, failingSinceMs: failure, drain: stored });
        const view = writer.finish();
        const candidate = candidateOf(view, { endpoint: '', protocol: '' });
        const verdicts = [isCallable(view), filter.matches(view), candidate !== undefined && isChosen(candidate)];
        expect(new Set(verdicts).size).toBe(1);
        if (verdicts[0] === true) callable.push(`${status} ${failure} ${stored === undefined}`);
      }
    }
  }
  expect(callable).toEqual(['0 0 true', '2 0 true']);
});
