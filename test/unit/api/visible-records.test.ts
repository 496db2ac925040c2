import { expect, it } from 'vitest';
import { Admission } from '../../../src/registry/api/admission.ts';
import { permissions } from '../../../src/registry/api/methods/all.ts';
import { parseListConfig } from '../../../src/registry/api/config/parse-config.ts';
import { parseListNamespaces } from '../../../src/registry/api/registry/parse-reads.ts';
import { ReplicatedRegistryApi } from '../../../src/registry/api/registry/registry-api.ts';
import { Access } from '../../../src/registry/auth/access.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import {
  type AccessCommand,
  accessTableName,
  encodeAccessCommand,
  type Rule,
} from '../../../src/core/state-machine/tables/access-table.ts';
import { ConfigDouble } from '../../kit/doubles/config-double.ts';
import { registerBody } from '../../kit/doubles/registry-driver.ts';
import { noSessions } from '../../kit/doubles/replica-double.ts';

const { v1 } = rollcall;
const web = { actor: 'token:web', origin: '127.0.0.1:9' };
const operator = { actor: 'cert:op', origin: '127.0.0.1:9' };

/** Enforces rules for `token:web`. */
function ruled(...rules: readonly Omit<Rule, 'verbs'>[]): { readonly access: Access; readonly double: ConfigDouble } {
  const nothing = (): void => undefined;
  const access: Access = new Access({
    permissions,
    state: () => double.replica.state,
    administrators: [operator.actor],
    wallMs: () => 1,
    onRejected: nothing,
    onChanged: nothing,
  });
  const double = new ConfigDouble({ access });
  const change = (command: AccessCommand): void => {
    double.replica.driver.apply({
      kind: 'change-table',
      table: accessTableName,
      command: encodeAccessCommand(command),
    });
  };
  change({
    kind: 'put-role',
    name: 'web',
    rules: rules.map((rule) => ({ ...rule, verbs: ['read'] })),
    identities: [web.actor],
  });
  change({ kind: 'enforce', enforcement: 'on' });
  return { access, double };
}

async function listed({ api }: ConfigDouble, prefix: string, caller = web): Promise<string[]> {
  const names: string[] = [];
  // Pages of one key, so that the list is continued after every key.
  for (let more = true, afterKey = ''; more; afterKey = names.at(-1) ?? '') {
    const request = parseListConfig(v1.ListConfigRequest.encode({ prefix, afterKey, pageSize: 1 }).finish());
    const page = await api.list(request, caller);
    names.push(...page.keys.map(({ key }) => key));
    ({ more } = page);
  }
  return names;
}

it('a list of keys has those that its caller may read, once each', async () => {
  const names = ['default/db/*', 'default/web/a*', 'default/web/*', 'default/web', 'other/*', 'default/x'];
  const { double } = ruled(...names.map((name) => ({ kind: 'key', name }) as const));
  const all = ['db/url', 'dc', 'web', 'web/a', 'web/ab', 'web/b', 'web2', 'x', 'x/1'];
  for (const key of all) await double.put(key);
  expect(await listed(double, '')).toEqual(['db/url', 'web', 'web/a', 'web/ab', 'web/b', 'x']);
  expect(await listed(double, 'web/a')).toEqual(['web/a', 'web/ab']);
  expect(await listed(double, 'dc')).toEqual([]);
  expect(await listed(double, '', operator)).toEqual(all);
});

it('a list of namespaces counts the services that its caller may read', async () => {
  const { access, double } = ruled({ kind: 'service', name: 'default/web' }, { kind: 'service', name: 'stage/*' });
  const { replica } = double;
  for (const [namespace, service] of [
    ['default', 'web'],
    ['default', 'db'],
    ['hidden', 'web'],
    ['stage', 'db'],
  ] as const) {
    replica.driver.apply(registerBody({ namespace, service, id: 'a' }));
  }
  const parts = { replica, hub: replica.hub, admission: new Admission(), sessions: noSessions, access };
  const request = parseListNamespaces(v1.ListNamespacesRequest.encode({}).finish());
  const { namespaces } = await new ReplicatedRegistryApi(parts).listNamespaces(request, web);
  expect(namespaces).toEqual([
    { namespace: 'default', services: 1 },
    { namespace: 'stage', services: 1 },
  ]);
});
