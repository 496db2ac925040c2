import { unreachable } from '../../../../src/base/assert.ts';
import { ClientError } from '../../../../src/client/client-error.ts';
import type { ConfigOperation } from '../../../../src/client/config/config-types.ts';
import type { ConfigOrders } from '../../../../src/client/config/config-orders.ts';
import type { Outcome, SettingOperation, SettingsChange } from '../types.ts';
import type { ClientProcess } from './client-process.ts';
import type { Draw } from './draw.ts';
import { okOutcome, valueOf } from './outcomes.ts';
import { watchSettings } from './settings-watch.ts';
import { featureGated } from './traffic-actions.ts';

const watchesMax = 2;
const slowMsMax = 3_000;
/** Operations of one transaction. */
const operationsMax = 128;
const restoredMax = 8;
/** Large enough that a deletion pushes others out, where deleted settings may take few bytes. */
const largeBytes = 2_500;

/** Reads, changes or watches settings that all clients use. */
export async function settings(process: ClientProcess, draw: Draw): Promise<void> {
  const { keys } = process.world;
  const order =
    draw.weighted({ get: 3, put: 4, delete: 1.5, restore: 1, txn: 2, many: 2, watch: 1, unwatch: 0.3 }) ?? 'get';
  switch (order) {
    case 'watch':
      if (process.settingsWatches.size < watchesMax) {
        void watchSettings(process, draw.chance(0.3) ? draw.below(slowMsMax) : 0);
      }
      return;
    case 'unwatch':
      for (const each of process.settingsWatches) each.stop.abort();
      return;
    case 'get':
      await get(process, keys.pickSetting(draw));
      return;
    case 'txn':
      await change(process, draw, transaction(process, draw));
      return;
    case 'many':
      await many(process, draw);
      return;
    case 'put':
    case 'delete':
    case 'restore':
      await changeOne(process, draw, operationOn(process, draw, order, keys.pickSetting(draw)));
      return;
    default:
      unreachable(order);
  }
}

async function get(process: ClientProcess, name: string): Promise<void> {
  await process.call({ kind: 'get-setting', name }, () =>
    featureGated(async () => {
      const { entry, header } = await process.client.config.get(name);
      process.world.keys.sawVersion(name, entry?.version ?? 0);
      return { ...okOutcome(header), version: entry?.version ?? 0, value: valueOf(entry) };
    }),
  );
}

/** Writes, deletes or restores many settings that are otherwise left alone. */
async function many(process: ClientProcess, draw: Draw): Promise<void> {
  const { keys } = process.world;
  const kind = draw.weighted({ put: 3, delete: 3, restore: 1 }) ?? 'put';
  const names = keys.manySettings(draw, kind === 'restore' ? restoredMax : operationsMax);
  const operations = names.map((name) => operationOn(process, draw, kind, name));
  // Transactions have no restore operation.
  if (kind === 'restore') await Promise.all(operations.map((operation) => changeOne(process, draw, operation)));
  else await change(process, draw, { compare: [], then: operations, otherwise: [] });
}

/** Changes a few settings atomically if others still have their last seen versions. */
function transaction(process: ClientProcess, draw: Draw): SettingsChange {
  const { keys } = process.world;
  const some = (): string[] => [...new Set(Array.from({ length: draw.below(4) }, () => keys.pickSetting(draw)))];
  const operations = (): SettingOperation[] =>
    some().map((name) => operationOn(process, draw, draw.chance(0.6) ? 'put' : 'delete', name));
  const compare = some().map((name) => ({ name, version: keys.versionOf(name) }));
  return { compare, then: operations(), otherwise: operations() };
}

function operationOn(
  { world }: ClientProcess,
  draw: Draw,
  kind: SettingOperation['kind'],
  name: string,
): SettingOperation {
  const version = kind === 'restore' && draw.chance(0.5) ? Math.max(0, world.keys.versionOf(name) - draw.below(4)) : 0;
  return { kind, name, value: kind === 'put' ? world.recorder.next('value') : 0, version };
}

/** Uses the single-key call, which takes the expected version as a condition. */
async function changeOne(process: ClientProcess, draw: Draw, operation: SettingOperation): Promise<void> {
  const { kind, name, version } = operation;
  const known = process.world.keys.versionOf(name);
  // A conditional write is rejected after a concurrent change.
  const isConditional = draw.chance(0.5) && (kind === 'put' || known > 0);
  const compare = isConditional ? [{ name, version: known }] : [];
  const condition = isConditional && known > 0 ? { ifVersion: known } : {};
  await call(process, { compare, then: [operation], otherwise: [] }, async (config, reason) => {
    if (kind === 'delete') {
      const { existed, header } = await config.delete(name, { ...condition, reason });
      process.world.keys.sawVersion(name, 0);
      return { ...okOutcome(header), existed };
    }
    const written =
      kind === 'restore'
        ? await config.rollback(name, { ...condition, reason, toVersion: version })
        : await config.put(name, textOf(draw, operation), {
            ...(isConditional && known === 0 ? { ifAbsent: true } : condition),
            reason,
          });
    process.world.keys.sawVersion(name, written.version);
    return { ...okOutcome(written.header), versions: [written.version] };
  });
}

async function change(process: ClientProcess, draw: Draw, wanted: SettingsChange): Promise<void> {
  const toOperation = (operation: SettingOperation): ConfigOperation =>
    operation.kind === 'delete' ? { delete: operation.name } : { put: operation.name, value: textOf(draw, operation) };
  const request = {
    compare: Object.fromEntries(wanted.compare.map(({ name, version }) => [name, version])),
    then: wanted.then.map(toOperation),
    otherwise: wanted.otherwise.map(toOperation),
  };
  await call(process, wanted, async (config, reason) => {
    const { header, succeeded, versions } = await config.txn({ ...request, reason });
    const made = succeeded ? wanted.then : wanted.otherwise;
    for (const [i, { kind, name }] of made.entries()) {
      process.world.keys.sawVersion(name, kind === 'delete' ? 0 : (versions[i] ?? 0));
    }
    return { ...okOutcome(header), succeeded, versions };
  });
}

async function call(
  process: ClientProcess,
  wanted: SettingsChange,
  run: (config: ConfigOrders, reason: string) => Promise<Outcome>,
): Promise<void> {
  const mark = `call-${process.world.recorder.next('value')}`;
  await process.call({ kind: 'change-settings', mark, ...wanted }, async () => {
    try {
      return await featureGated(() => run(process.client.config, mark));
    } catch (error) {
      // The version is no longer kept, or the change exceeds one revision. The checker verifies this against the log.
      const isRefused = error instanceof ClientError && error.reason === 'INVALID_FIELD';
      if (!isRefused) throw error;
      return { kind: 'refused', reason: error.reason };
    }
  });
}

/** Only the number in the text is significant. */
function textOf(draw: Draw, { value }: SettingOperation): string {
  return `${value}${' '.repeat(draw.chance(0.1) ? largeBytes : 0)}`;
}
