import { assert } from '../../../base/assert.ts';
import {
  bytes,
  checked,
  encoded,
  fields,
  type Shape,
  text,
  variant,
  varint,
  word,
} from '../../../base/encoding/record-shape.ts';
import { decodeStrictly } from '../../../base/encoding/strict-decode.ts';
import { everyService, isEveryService, type PlaceKind, placeKinds } from '../../../domain/instances/host.ts';
import { decodeDrain, type Drain, type DrainSelector, encodeDrain, selectorKinds } from '../codecs/condition-codec.ts';
import { recordsWith, type Table, type TableReader, type TableRecord, type TableTurn } from './table.ts';
import type { TableHistory } from '../interfaces.ts';
import type { InstanceName } from '../types.ts';
import { hostOf } from '../codecs/host-of.ts';
import { versionAndZoneOf } from '../codecs/view-codec.ts';

export type ServiceName = Pick<InstanceName, 'namespace' | 'service'>;

type Places = Readonly<Record<PlaceKind, string>>;
type Selected = Readonly<Record<keyof DrainSelector, string>>;

/** A drain of a service, or of `everyService` on a host or in a zone. */
export interface ServiceDrain extends Drain, ServiceName {
  /** Expiry in replicated time, or 0 for none. */
  readonly endsAtMs: number;
}

export type DrainCommand =
  | ({
      readonly kind: 'put';
      readonly selector: DrainSelector;
      readonly reason: string;
      readonly identity: string;
      /** 0 means no expiry. */
      readonly ttlMs: number;
    } & ServiceName)
  | ({ readonly kind: 'remove'; readonly selector: DrainSelector } & ServiceName)
  /** Like `remove` for a host or zone, and exempts the service from its present whole drain. From level 11 on. */
  | ({ readonly kind: 'exempt'; readonly selector: DrainSelector } & ServiceName)
  /** Ignored if an operator has changed the drain since. */
  | ({ readonly kind: 'expire'; readonly selector: DrainSelector; readonly endsAtMs: number } & ServiceName);

export interface DrainResult {
  /** `full`: an exemption would exceed `exemptionsMax`, so nothing has changed. */
  readonly outcome: 'changed' | 'absent' | 'full';
}

export const drainTableName = 'drains';
/** Per host or zone. They are removed together with its drain, which must fit into one revision. */
export const exemptionsMax = 500;
/** All drains are in one scope, so that the drains of a service, and those that end, are found by their ids. */
const scope = 'all';
/** Has an empty record for each service that is exempt from the drain of a whole host or zone. */
const exemptScope = 'exempt';
const selector = checked(
  fields<{ kind: DrainSelector['kind']; value: string }>({ kind: word(selectorKinds, 'selector'), value: text }),
  ({ kind, value }) => assert((kind === 'all') === (value === ''), 'a selector without its value'),
) as Shape<DrainSelector>;
const service = { namespace: text, service: text };
const placesPrefix = prefixOf(everyService);
const commandShape = variant<DrainCommand>('change of a drain', {
  put: fields({ ...service, selector, reason: text, identity: text, ttlMs: varint }),
  remove: fields({ ...service, selector }),
  expire: fields({ ...service, selector, endsAtMs: varint }),
  exempt: fields({ ...service, selector }),
});
const resultShape = fields<DrainResult>({ outcome: word(['changed', 'absent', 'full'], 'outcome') });
const recordShape = fields<{ endsAtMs: number; drain: Uint8Array }>({ endsAtMs: varint, drain: bytes });

/** Drains requested by operators. An instance's condition names its drain: see apply-condition.ts. */
export const drainTable: Table<DrainCommand, DrainResult> = {
  name: drainTableName,
  commands: commandShape,
  results: resultShape,
  // Nothing watches these changes: watchers see drains on the instances.
  changesMax: 100,
  onlyRemoves: ({ kind }) => kind === 'remove' || kind === 'expire',
  apply: (turn, command) => ({
    outcome: command.kind === 'exempt' ? exempt(turn, command) : outcomeOf(change(turn, command)),
  }),
};

export function encodeDrainCommand(command: DrainCommand): Uint8Array {
  return encoded(commandShape, command);
}

export function decodeDrainResult(result: Uint8Array): DrainResult {
  return decodeStrictly('result of a drain', result, (reader) => resultShape.read(reader));
}

/** Yields the drains of one service. */
export function* drainsOf(
  table: TableReader,
  namespace: string,
  name: string,
): Generator<ServiceDrain, void, undefined> {
  for (const { value } of recordsWith(table, scope, prefixOf({ namespace, service: name }))) {
    yield { namespace, service: name, ...drainIn(value) };
  }
}

/** The services whose drains have changed after a revision, as far as the history goes back. */
export function drainedSince(table: TableHistory, revision: number): ServiceName[] {
  if (table.changedAt(scope) <= revision) return [];
  return Array.from(table.changes(scope, revision > table.floor ? revision : table.floor, Infinity), ({ id }) => {
    const [namespace = '', name = ''] = id.split('/', 2);
    return { namespace, service: name };
  });
}

/** The host and the zone of an instance. */
export function placesOf(spec: Uint8Array): Places {
  return { host: hostOf(spec), zone: versionAndZoneOf(spec).zone };
}

/** The drains of whole hosts or of whole zones, by name. */
export function placeDrains(table: TableReader, kind: PlaceKind): Map<string, ServiceDrain> {
  const records = recordsWith(table, scope, `${placesPrefix}${kind}:`);
  const drains = Array.from(records, ({ value }): ServiceDrain => ({ ...everyService, ...drainIn(value) }));
  return new Map(drains.map((drain) => [drain.selector.value, drain]));
}

/** The ids of the exemptions from the drain of a whole host or zone. */
export function exemptionsOf(table: TableReader, value: string, kind: DrainSelector['kind']): string[] {
  return Array.from(recordsWith(table, exemptScope, exemptionsPrefix({ kind, value })), ({ id }) => id);
}

/** Adds the exempt services that a reader may see to a drain of all services. @param sees Gets `namespace/service`. */
export function withExemptions(
  table: TableReader,
  drain: ServiceDrain,
  sees: (target: string) => boolean,
): ServiceDrain {
  if (!isEveryService(drain)) return drain;
  const { kind, value } = drain.selector;
  const targets = exemptionsOf(table, value, kind).map((id) => id.slice(exemptionsPrefix(drain.selector).length, -1));
  return { ...drain, exemptServices: targets.filter(sees) };
}

/** Whether the drain of this whole host or of this whole zone covers a service. */
export function isPlaceDrainedFor(table: TableReader, name: ServiceName, places: Partial<Places>): boolean {
  return placeRecordFor(table, name, places) !== undefined;
}

function placeRecordFor(table: TableReader, name: ServiceName, places: Partial<Places>): TableRecord | undefined {
  for (const kind of placeKinds) {
    const value = places[kind];
    const record = value ? coveringRecord(table, name, { kind, value }) : undefined;
    if (record !== undefined) return record;
  }
  return undefined;
}

/** The drain of a whole host or zone, unless the service is exempt from it. */
function coveringRecord(table: TableReader, name: ServiceName, place: Selected): TableRecord | undefined {
  const record = table.get(scope, `${placesPrefix}${idOf(place)}`);
  return record === undefined || table.get(exemptScope, exemptionId(name, place)) !== undefined ? undefined : record;
}

/** Yields all drains, ordered by service name. */
export function* allDrains(table: TableReader): Generator<ServiceDrain, void, undefined> {
  for (const { id, value } of table.records(scope)) {
    const [namespace = '', name = ''] = id.split('/', 2);
    yield { namespace, service: name, ...drainIn(value) };
  }
}

/** The drain that covers an instance, as rollcall.v1.Drain: its service's first by kind, its host's or its zone's. */
export function drainFor(table: TableReader, name: InstanceName, spec: Uint8Array): Uint8Array | undefined {
  // Fast paths: this runs for every registration, and most services have no drains.
  if (table.count(scope) === 0) return undefined;
  const own = serviceDrainFor(table, name, spec);
  if (own !== undefined || !hasDrains(table, placesPrefix)) return own;
  const record = placeRecordFor(table, name, placesOf(spec));
  return record && recordOf(record.value).drain;
}

function hasDrains(table: TableReader, prefix: string): boolean {
  const [first] = table.records(scope, prefix);
  return first?.id.startsWith(prefix) === true;
}

function serviceDrainFor(table: TableReader, name: InstanceName, spec: Uint8Array): Uint8Array | undefined {
  const prefix = prefixOf(name);
  if (!hasDrains(table, prefix)) return undefined;
  const place = versionAndZoneOf(spec);
  const values = { all: '', id: name.id, version: place.version, zone: place.zone, host: hostOf(spec) };
  for (const kind of ['all', 'id', 'version', 'zone', 'host'] as const) {
    const record = table.get(scope, `${prefix}${idOf({ kind, value: values[kind] })}`);
    if (record !== undefined) return recordOf(record.value).drain;
  }
  return undefined;
}

function change(turn: TableTurn, command: Exclude<DrainCommand, { kind: 'exempt' }>): boolean {
  const id = `${prefixOf(command)}${idOf(command.selector)}`;
  if (command.kind === 'put') {
    const hadExemptions = endExemptions(turn, command);
    const { identity, reason, selector: meant, ttlMs } = command;
    const { replicatedMs, wallMs: timeMs } = turn;
    const isEndless = ttlMs === 0;
    const mayKeep = isEndless && !hadExemptions && turn.allows('drain-repeated');
    if (mayKeep && isRepeat(turn.get(scope, id), command)) return true;
    const expiresMs = isEndless ? 0 : timeMs + ttlMs;
    const reach = isEveryService(command) ? { allServices: true as const } : {};
    const drain = encodeDrain({ selector: meant, reason, identity, timeMs, expiresMs, ...reach });
    turn.put(scope, id, encoded(recordShape, { endsAtMs: isEndless ? 0 : replicatedMs + ttlMs, drain }), '');
    return true;
  }
  const record = turn.get(scope, id);
  if (record === undefined) return false;
  if (command.kind === 'expire' && recordOf(record.value).endsAtMs !== command.endsAtMs) return false;
  turn.remove(scope, id, '');
  endExemptions(turn, command);
  return true;
}

function outcomeOf(hasChanged: boolean): DrainResult['outcome'] {
  return hasChanged ? 'changed' : 'absent';
}

function exempt(turn: TableTurn, command: Extract<DrainCommand, { kind: 'exempt' }>): DrainResult['outcome'] {
  const { selector: place } = command;
  const isNew = !isEveryService(command) && coveringRecord(turn, command, place) !== undefined;
  if (isNew && exemptionsOf(turn, place.value, place.kind).length >= exemptionsMax) return 'full';
  if (isNew) turn.put(exemptScope, exemptionId(command, place), new Uint8Array(0), '');
  return outcomeOf(change(turn, { ...command, kind: 'remove' }) || isNew);
}

/** Exemptions last until the drain of their host or zone ends or is repeated. Returns whether there were any. */
function endExemptions(turn: TableTurn, command: DrainCommand): boolean {
  const { kind, value } = command.selector;
  const ids = isEveryService(command) ? exemptionsOf(turn, value, kind) : [];
  for (const id of ids) turn.remove(exemptScope, id, '');
  return ids.length > 0;
}

/** The ":" of a zone's id is escaped in a host. */
function exemptionsPrefix(place: Selected): string {
  return `${place.kind === 'host' ? encodeURIComponent(place.value) : idOf(place)}/`;
}

function exemptionId(name: ServiceName, place: Selected): string {
  return `${exemptionsPrefix(place)}${prefixOf(name)}`;
}

/** Whether an identical drain without an expiry already exists. */
function isRepeat(record: TableRecord | undefined, { identity, reason }: Pick<Drain, 'identity' | 'reason'>): boolean {
  if (record === undefined) return false;
  const drain = drainIn(record.value);
  return drain.expiresMs === 0 && drain.reason === reason && drain.identity === identity;
}

function prefixOf({ namespace, service: name }: ServiceName): string {
  return `${namespace}/${name}/`;
}

/** Ids of instances are printable; versions, zones and hosts are any text. */
function idOf({ kind, value }: Selected): string {
  return `${kind}:${kind === 'id' ? value : encodeURIComponent(value)}`;
}

function drainIn(value: Uint8Array): Drain & { readonly endsAtMs: number } {
  const { drain, endsAtMs } = recordOf(value);
  return { ...decodeDrain(drain), endsAtMs };
}

function recordOf(value: Uint8Array): { readonly endsAtMs: number; readonly drain: Uint8Array } {
  return decodeStrictly('record of a drain', value, (reader) => recordShape.read(reader));
}
