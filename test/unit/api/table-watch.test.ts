import { expect, it } from 'vitest';
import { TableWatchHub, type WatchedTable } from '../../../src/registry/api/config/table-watch-hub.ts';
import { must } from '../../../src/base/assert.ts';
import {
  type DrainCommand,
  drainTableName,
  encodeDrainCommand,
} from '../../../src/core/state-machine/tables/drain-table.ts';
import { ConfigDouble } from '../../kit/doubles/config-double.ts';
import { caller } from '../../kit/doubles/traffic-double.ts';
import { permissiveAccess } from '../../kit/doubles/permissive-access.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';

const drains: WatchedTable<string> = {
  table: drainTableName,
  scope: 'all',
  prefix: 'default/web/',
  noun: 'drains',
  method: 'Explain',
  target: 'default/web',
  fromRecord: ({ id }) => id,
  fromChange: ({ after, id }) => (after === undefined ? `no ${id}` : id),
  bytesOf: (id) => id.length,
};

it('a watch works for any table with a WatchedTable description', async () => {
  const { replica } = new ConfigDouble();
  const watches = new TableWatchHub({
    replica,
    clock: replica.clock,
    access: permissiveAccess(),
    quotas: new Quotas(),
  });
  const { signal } = new AbortController();
  const change = async (kind: DrainCommand['kind'], service: string, zone: string): Promise<void> => {
    const selector = { kind: 'zone', value: zone } as const;
    const rest = { reason: '', identity: '', ttlMs: 0, endsAtMs: 0 };
    const command = encodeDrainCommand({ kind, namespace: 'default', service, selector, ...rest });
    const body = { kind: 'change-table', table: drainTableName, command } as const;
    await replica.execute({ actor: 'op', origin: '', reason: '', requestId: '', body });
  };
  const open = (resumeRevision: number) => watches.open(drains, { resumeRevision, clusterId: '' }, caller, signal);
  const next = async (watch: ReturnType<typeof open>): Promise<unknown> => {
    const { entries, kind, toRevision } = must((await watch.next()).value ?? undefined, 'a batch');
    return [kind, toRevision, ...entries];
  };

  await change('put', 'web', 'a');
  await change('put', 'api', 'a');
  const watch = open(0);
  expect(await next(watch)).toEqual(['snapshot', 2, 'default/web/zone:a']);
  await change('put', 'web', 'b');
  await change('remove', 'api', 'a');
  await change('remove', 'web', 'a');
  const changes = ['delta', 5, 'default/web/zone:b', 'no default/web/zone:a'];
  expect(await next(watch)).toEqual(changes);
  expect(await next(open(2))).toEqual(changes);
  expect(await next(open(6))).toEqual(['reset', 5, 'default/web/zone:b']);
});
