import { must } from '../../../base/assert.ts';
import { encoded, fields, listOf, text, varint, word } from '../../../base/encoding/record-shape.ts';
import { decodeStrictly } from '../../../base/encoding/strict-decode.ts';
import { addressKeyOf } from '../../../domain/routing/shared-addresses.ts';
import { type MissingState, missingStates } from '../../../domain/routing/callable-set.ts';
import { metaOf, socketsOf, specOf } from '../codecs/view-codec.ts';
import type { ServiceName, TableHistory } from '../interfaces.ts';
import type { InstanceName } from '../types.ts';
import { recordsWith, type Table, type TableReader, type TableTurn } from './table.ts';

/*
 * Missing instances: copies of instances whose lease expired under `fail-open full`. Each has three records:
 *
 *   scope                id                            value
 *   NAMESPACE:SERVICE    ID                            MissingStatus; only these changes are retained
 *   views                NAMESPACE/SERVICE/ID          its last view
 *   addresses            ADDRESS|NAMESPACE/SERVICE/ID  empty
 */

interface MissingStatus {
  readonly incarnation: number;
  readonly state: MissingState;
  /** Unix ms on the leader's clock, for display only. */
  readonly expiryTimeMs: number;
  /** In replicated time, like `passedAtMs`. */
  readonly expiredAtMs: number;
  /** When it stopped passing its check, or else its expiry. */
  readonly passedAtMs: number;
}

export interface MissingInstance extends MissingStatus {
  readonly name: InstanceName;
  readonly expiryRevision: number;
}

export interface MissingUpdate {
  readonly name: InstanceName;
  readonly incarnation: number;
  readonly state: 'passing' | 'silent' | 'dropped';
}

/** The leader's check results. They have no effect in another term, or on another incarnation. */
interface MissingCommand {
  readonly term: number;
  readonly updates: readonly MissingUpdate[];
}

export const missingTableName = 'missing';
/** Updates in one command: about 15 ms. */
export const missingUpdatesMax = 256;

const views = 'views';
const addresses = 'addresses';
const statusShape = fields<MissingStatus>({
  incarnation: varint,
  state: word(missingStates, 'state'),
  expiryTimeMs: varint,
  expiredAtMs: varint,
  passedAtMs: varint,
});
const updateShape = fields<MissingUpdate>({
  name: fields<InstanceName>({ namespace: text, service: text, id: text }),
  incarnation: varint,
  state: word(['passing', 'silent', 'dropped'], 'state'),
});
const commandShape = fields<MissingCommand>({ term: varint, updates: listOf(updateShape, missingUpdatesMax) });

/** Expiries and registrations change it too: see apply-missing.ts. The result is the number of changed instances. */
export const missingTable: Table<MissingCommand, number> = {
  name: missingTableName,
  commands: commandShape,
  results: varint,
  isFollowed: (scope) => scope !== views && scope !== addresses,
  onlyRemoves: () => true,
  apply: (turn, { term, updates }) => (term === turn.term ? updates.filter((each) => update(turn, each)).length : 0),
};

export function encodeMissingCommand(command: MissingCommand): Uint8Array {
  return encoded(commandShape, command);
}

/** Counts the missing instances of one service, or of all. */
export function countMissing(table: TableReader, service?: ServiceName): number {
  return table.count(service === undefined ? views : scopeOf(service));
}

/** Yields the last views of a namespace's missing instances. */
export function* missingViewsIn(table: TableReader, namespace: string): Generator<Uint8Array> {
  for (const { value } of recordsWith(table, views, `${namespace}/`)) yield value;
}

export function findMissing(table: TableReader, name: InstanceName): MissingInstance | undefined {
  const record = table.get(scopeOf(name), name.id);
  return record && { name, expiryRevision: record.createRevision, ...statusIn(record.value) };
}

/** Yields the missing instances of one service, in byte order of ids. */
export function* missingOf(table: TableReader, { namespace, service }: ServiceName): Generator<MissingInstance> {
  for (const { createRevision, id, value } of table.records(scopeOf({ namespace, service }))) {
    yield { name: { namespace, service, id }, expiryRevision: createRevision, ...statusIn(value) };
  }
}

/** The view at the expiry. The instance must be missing. */
export function lastViewOf(table: TableReader, name: InstanceName): Uint8Array {
  return must(table.get(views, missingKeyOf(name)), 'view of a missing instance').value;
}

export function* allMissing(table: TableReader): Generator<InstanceName> {
  for (const { id } of table.records(views)) yield nameIn(id);
}

/** The first services that have a missing instance. */
export function servicesWithMissing(table: TableReader, countMax: number): ServiceName[] {
  const services: ServiceName[] = [];
  for (let [next] = table.records(views); next !== undefined && services.length < countMax;) {
    const { namespace, service } = nameIn(next.id);
    services.push({ namespace, service });
    // DEL sorts after every id.
    [next] = table.records(views, `${namespace}/${service}/\x7f`);
  }
  return services;
}

/** Yields the missing instances whose first address and port is an endpoint of this spec. */
export function* missingAtAddressOf(table: TableReader, spec: Uint8Array): Generator<InstanceName> {
  for (const prefix of new Set(addressPrefixes(spec))) {
    for (const { id } of recordsWith(table, addresses, prefix)) yield nameIn(id.slice(prefix.length));
  }
}

/** No missing instance of the service has changed after this revision. It never decreases. */
export function missingChangedAt(table: TableHistory, service: ServiceName): number {
  return table.changedAt(scopeOf(service)) || table.floor;
}

/** The missing instances added, changed or dropped after a revision. Undefined: the history is too short. */
export function missingChangedSince(table: TableHistory, revision: number): InstanceName[] | undefined {
  if (table.lastChangedAt <= revision) return [];
  if (revision < table.floor) return undefined;
  const changes = table.changes(undefined, revision, table.lastChangedAt);
  return Array.from(changes, ({ id, scope }) => nameIn(`${scope.replace(':', '/')}/${id}`));
}

/** The view must have an endpoint with a port. */
export function addMissing(turn: TableTurn, name: InstanceName, view: Uint8Array, state: MissingState): void {
  const { replicatedMs, wallMs } = turn;
  const { incarnation } = metaOf(view);
  const status = { incarnation, state, expiryTimeMs: wallMs, expiredAtMs: replicatedMs, passedAtMs: replicatedMs };
  turn.put(scopeOf(name), name.id, encoded(statusShape, status), '');
  turn.put(views, missingKeyOf(name), view, '');
  turn.put(addresses, addressIdOf(name, view), new Uint8Array(0), '');
}

/** The instance must be missing. */
export function dropMissing(turn: TableTurn, name: InstanceName): void {
  turn.remove(addresses, addressIdOf(name, lastViewOf(turn, name)), '');
  turn.remove(views, missingKeyOf(name), '');
  turn.remove(scopeOf(name), name.id, '');
}

export function missingKeyOf({ id, namespace, service }: InstanceName): string {
  return `${namespace}/${service}/${id}`;
}

function update(turn: TableTurn, { incarnation, name, state }: MissingUpdate): boolean {
  const found = findMissing(turn, name);
  if (found?.incarnation !== incarnation || found.state === state) return false;
  if (state === 'dropped') dropMissing(turn, name);
  else {
    const passedAtMs = found.state === 'passing' ? turn.replicatedMs : found.passedAtMs;
    turn.put(scopeOf(name), name.id, encoded(statusShape, { ...found, state, passedAtMs }), '');
  }
  return true;
}

function scopeOf({ namespace, service }: ServiceName): string {
  return `${namespace}:${service}`;
}

function nameIn(key: string): InstanceName {
  const [namespace = '', service = '', id = ''] = key.split('/');
  return { namespace, service, id };
}

function addressPrefixes(spec: Uint8Array): string[] {
  return socketsOf(spec).map((socket) => `${must(addressKeyOf(socket), 'port').replace(' ', ':')}|`);
}

function addressIdOf(name: InstanceName, view: Uint8Array): string {
  return must(addressPrefixes(specOf(view))[0], 'address of a missing instance') + missingKeyOf(name);
}

function statusIn(value: Uint8Array): MissingStatus {
  return decodeStrictly('status of a missing instance', value, (reader) => statusShape.read(reader));
}
