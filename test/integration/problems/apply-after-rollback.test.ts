// What `rollcall apply` decides about a route that a real guard has rolled back.
import { expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { parseDeclarations } from '../../../src/cli/apply/declarations.ts';
import { comparePolicies, readPolicies } from '../../../src/cli/apply/policies.ts';
import { stepOf } from '../../../src/cli/apply/steps.ts';
import { IdentityOrders } from '../../../src/client/admin/identity-orders.ts';
import { answerIn, type SendOrder } from '../../../src/client/calls/answers.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import { methods } from '../../../src/client/connection/methods.ts';
import { listPolicies } from '../../../src/client/traffic/policies.ts';
import { allMethods } from '../../../src/registry/api/methods/all.ts';
import { encode } from '../../../src/registry/api/methods/encode.ts';
import { monitoredCluster } from './monitored-cluster.ts';

it('undoes the rollback only with --force', async () => {
  const { call, pass, register } = await monitoredCluster();
  const send: SendOrder = async (name, request) => {
    const method = allMethods.find(({ path }) => path === methods[name]);
    if (method === undefined || !('write' in method)) throw new Error(`no method ${name}`);
    return answerIn(name, encode(method.write, await call(method.name, request)), 'a member');
  };
  const parts = { listPolicies: () => listPolicies(send, {}), access: { identities: new IdentityOrders(send) } };
  const client = parts as RollcallClient;
  const decide = async (route: string, force = false) => {
    const text = `policies: [{ service: web, route: { ${route} } }]`;
    const { policies } = await parseDeclarations(text, 'f', { namespace: 'default' });
    const comparing = { client, dropped: [], reason: '', force };
    const [compared] = await comparePolicies(policies, comparing, await readPolicies(client), true);
    const ownership = {
      source: undefined,
      own: new Map(),
      others: new Map(),
      namespaces: new Set<string>(),
      identity: '',
      forbidden: new Set<string>(),
      force,
    };
    return stepOf(must(compared, 'a route'), ownership);
  };
  await register('web-1 web-2 web-3');
  await register('web-4', { version: 'v2' });
  await call('SetPolicy', {
    service: 'web',
    route: { shares: [{ version: 'v2', percent: 5 }], guard: { version: 'v2' } },
  });
  expect(await decide('v2: 5')).toMatchObject({ outcome: 'unchanged' });

  await pass(40, { 'web-1': {}, 'web-2': {}, 'web-3': {}, 'web-4': { version: 'v2', errors: 20 } });
  expect(await decide('v2: 5')).toMatchObject({
    outcome: 'blocked',
    note: 'a guard has rolled v2 back; write `route: { "v2": 0 }` into the file, or undo that with --force',
  });
  expect(await decide('v2: 0')).toMatchObject({ outcome: 'unchanged' });
  expect(await decide('v2: 0, v3: 5')).toMatchObject({ outcome: 'changed' });
  expect(await decide('v2: 5', true)).toMatchObject({ outcome: 'changed' });
});
