import { deepStrictEqual } from 'node:assert';
import { z } from 'zod';
import { must } from '../../../../src/base/assert.ts';
import { local } from '../rig/members.ts';
import { eventually, waitTimeoutMs } from '../rig/waiting.ts';
import { step } from './step.ts';

const count = z.int().nonnegative().default(0);
const entries = z.array(z.object({ Checks: z.array(z.object({ Status: z.string() })) }));

/** Waits until the registry has noticed a fault. Calls cannot show that if they succeed in spite of it. */
export const listedStep = step(z.strictObject({ passing: count, failing: count }), ({ members, setup }, expected) => {
  const { namespace, service } = setup.target;
  const url = `http://${local(must(members.all[0], 'a member').web)}/v1/health/service/${service}?ns=${namespace}`;
  return eventually(async () => {
    const response = await fetch(url, { signal: AbortSignal.timeout(waitTimeoutMs) });
    if (!response.ok) throw new Error(await response.text());
    const all = entries.parse(await response.json());
    const passing = all.filter(({ Checks }) => Checks.every(({ Status }) => Status === 'passing')).length;
    deepStrictEqual({ passing, failing: all.length - passing }, expected);
  });
});
