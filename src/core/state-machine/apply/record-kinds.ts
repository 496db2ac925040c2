import { assert } from '../../../base/assert.ts';
import { conditionCommands } from './apply-condition.ts';
import { applyInstanceChanges } from './apply-instance-changes.ts';
import { leaseCommands } from './apply-lease.ts';
import { registerCommands } from './apply-register.ts';
import { sessionCommands } from './apply-session.ts';
import type { ApplyTurn, StateParts } from './apply-turn.ts';
import { updateCommands } from './apply-update.ts';
import type { BulkLoader } from '../persistence/bulk-loader.ts';
import type { ParsedKey } from '../keys.ts';
import type { RequestTable } from '../request-table.ts';
import type { TableStore } from '../tables/table-store.ts';
import type { CommandBody, CommandResult, InstanceName } from '../types.ts';
import { metaOf } from '../codecs/view-codec.ts';

/** Applies one kind of command. */
type Apply<Kind extends CommandBody['kind']> = (
  turn: ApplyTurn,
  body: Extract<CommandBody, { kind: Kind }>,
  reason: string,
) => CommandResult;
export type RegistryCommand = Exclude<CommandBody, { kind: 'change-table' }>;

const appliers: { readonly [Kind in RegistryCommand['kind']]: Apply<Kind> } = {
  ...registerCommands,
  ...updateCommands,
  ...leaseCommands,
  ...sessionCommands,
  ...conditionCommands,
  'change-instances': applyInstanceChanges,
};

export function applyCommand(turn: ApplyTurn, body: RegistryCommand, reason: string): CommandResult {
  return (appliers[body.kind] as Apply<RegistryCommand['kind']>)(turn, body, reason);
}

export type RecordKey = Exclude<ParsedKey, { kind: 'meta' }>;
type Load<Kind extends RecordKey['kind']> = (key: Extract<RecordKey, { kind: Kind }>, value: Uint8Array) => void;

/** How each kind of record is loaded, in the order of their keys: each refers only to earlier ones. */
export function recordLoaders(
  { catalog, counters, leases, sessions }: StateParts,
  bulk: BulkLoader,
  requests: RequestTable,
  tables: TableStore,
): (key: RecordKey, value: Uint8Array) => void {
  const loaders: { readonly [Kind in RecordKey['kind']]: Load<Kind> } = {
    lease: ({ leaseId }, value) => {
      assert(leaseId < counters.nextLeaseId, 'lease from the future');
      leases.load(leaseId, value);
    },
    instance: ({ name }, view) => bulk.instance(name, view),
    service: ({ namespace, service }, value) => catalog.loadRemoval(namespace, service, value, counters.revision),
    request: ({ sequence }, value) => requests.load(sequence, value, counters.replicatedTimeMs),
    history: ({ revision, index }, value) => bulk.history(revision, index, value),
    session: ({ sessionId }, value) => sessions.load(sessionId, value, counters.revision),
    lost: ({ sessionId, name }, value) => {
      assert(!holds(sessionId, name), 'a session holds an instance that is recorded as lost');
      sessions.loadLost(sessionId, name, value, counters.revision);
    },
    'table-record': ({ table, scope, id }, value) => tables.of(table).loadRecord(scope, id, value, counters.revision),
    'table-change': ({ table, sequence }, value) => tables.of(table).loadChange(sequence, value, counters.revision),
  };
  const holds = (sessionId: number, name: InstanceName): boolean => {
    const view = catalog.view(name);
    return view !== undefined && metaOf(view).leaseId === sessionId;
  };
  return (key, value) => (loaders[key.kind] as Load<RecordKey['kind']>)(key, value);
}
