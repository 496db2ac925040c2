import { encoded, fields, flag, listOf, text, varint, word } from '../../../base/encoding/record-shape.ts';
import { decodeStrictly } from '../../../base/encoding/strict-decode.ts';
import { proofs, type SeenCaller, seenKeyOf } from '../../../domain/security/relays.ts';
import type { Table, TableReader } from './table.ts';

export const seenTableName = 'seen';

/** Part of the format. For one service; `namesLengthMax` applies to identities. */
export const seenLimits = { identitiesMax: 500, addressesMax: 200, namesLengthMax: 64 * 1024 } as const;

export type StoredCaller = Omit<SeenCaller, 'beforeReport'>;

export interface SeenCommand {
  /** `namespace/service`. */
  readonly target: string;
  /** Empty: forgets the service. */
  readonly callers: readonly StoredCaller[];
}

const scope = 'service';
const callersShape = listOf(
  fields<StoredCaller>({ proof: word(proofs, 'proof'), name: text, timeMs: varint, rejected: flag }),
  seenLimits.identitiesMax + seenLimits.addressesMax,
);
const commandShape = fields<SeenCommand>({ target: text, callers: callersShape });

/** The callers that the relays of each service have seen. They outlast relays and members. Needs 'identities'. */
export const seenTable: Table<SeenCommand, boolean> = {
  name: seenTableName,
  commands: commandShape,
  results: flag,
  isFollowed: () => false,
  onlyRemoves: ({ callers }) => callers.length === 0,
  apply: (turn, { callers, target }) => {
    const existed = turn.get(scope, target) !== undefined;
    if (callers.length > 0) {
      turn.put(scope, target, encoded(callersShape, mergedCallers([...callers, ...seenCallersOf(turn, target)])), '');
    } else if (existed) turn.remove(scope, target, '');
    return existed;
  },
};

export function encodeSeenCommand(command: SeenCommand): Uint8Array {
  return encoded(commandShape, command);
}

export function seenCallersOf(table: TableReader, target: string): readonly StoredCaller[] {
  const record = table.get(scope, target);
  return record ? decodeStrictly('seen callers', record.value, (reader) => callersShape.read(reader)) : [];
}

/** The last sighting of each caller within the limits, the most recent first. Addresses displace no identity. */
export function mergedCallers<Caller extends StoredCaller>(sightings: readonly Caller[]): Caller[] {
  const keys = new Set<string>();
  let [identities, addresses, length] = [0, 0, 0];
  return sightings
    .toSorted((a, b) => b.timeMs - a.timeMs)
    .filter((caller) => {
      if (keys.size === keys.add(seenKeyOf(caller)).size) return false;
      if (caller.proof !== 'identity') return ++addresses <= seenLimits.addressesMax;
      length += caller.name.length;
      return ++identities <= seenLimits.identitiesMax && length <= seenLimits.namesLengthMax;
    });
}
