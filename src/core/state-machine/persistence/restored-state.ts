import { decodeStrictly } from '../../../base/encoding/strict-decode.ts';
import { encoded } from '../../../base/encoding/record-shape.ts';
import { accessTableName, isTokenScope } from '../tables/access-table.ts';
import type { Registry } from '../interfaces.ts';
import { instanceKey, leaseKey, metaKey, parseKey, tableRecordKey } from '../keys.ts';
import { withTtlMin } from '../leases/lease-table.ts';
import { configTableName } from '../tables/config-table.ts';
import { restoredKeyRecord } from '../tables/key-sessions.ts';
import { lockTableName, restoredLock } from '../tables/lock-table.ts';
import { encodeMeta } from '../codecs/meta-codec.ts';
import { recordShape } from '../tables/table-store.ts';
import { withLease } from '../codecs/view-codec.ts';
import { missingTableName } from '../tables/missing-table.ts';

/** How long restored instances stay callable while their clients reconnect. */
const ttlMsMin = 600_000;

/** Converters for tables whose records refer to leases. */
const restorers: Readonly<Record<string, typeof restoredLock>> = {
  [configTableName]: restoredKeyRecord,
  [lockTableName]: restoredLock,
};

/** Options for restoring a state into a new cluster. */
export interface RestoredStateOptions {
  /** The new cluster's first revision. Must exceed every revision that the old cluster issued. */
  readonly revision: number;
  readonly featureLevel: number;
  /** The first lease of the new cluster. */
  readonly firstLeaseId: number;
  /** Leaves out all tokens. */
  readonly revokesTokens: boolean;
}

export interface StateRecord {
  readonly key: string;
  readonly value: Uint8Array;
}

/**
 * Changes the records of a state, one by one, into those of a new cluster:
 *
 * - Leases get new ids. Their clients then learn that they are gone, and register again. Until then, or for ten
 *   minutes, the instances stay.
 * - Sessions, results of requests and histories are left out: they belong to clients of the former cluster.
 * - Missing instances are left out, since their check results are outdated.
 */
export class RestoredState {
  readonly #from: Pick<Registry, 'lease' | 'nextLeaseId' | 'position'>;
  readonly #options: RestoredStateOptions;
  readonly #leaseShift: number;

  /** @param from The state that the records come from. */
  constructor(from: Registry, options: RestoredStateOptions) {
    this.#from = from;
    this.#options = options;
    const firstFormerId = from.liveLeases(0, 1)[0]?.leaseId ?? from.nextLeaseId;
    const firstEndedId = [...from.endedLeases()][0]?.leaseId ?? firstFormerId;
    this.#leaseShift = options.firstLeaseId - (firstFormerId < firstEndedId ? firstFormerId : firstEndedId);
  }

  /** The first record. */
  counters(): StateRecord {
    const { featureLevel, revision } = this.#options;
    const { replicatedTimeMs } = this.#from.position;
    const value = encodeMeta({
      revision,
      replicatedTimeMs,
      nextLeaseId: this.#leaseId(this.#from.nextLeaseId),
      nextRequestSequence: 0,
      featureLevel,
      restored: { revision, replicatedTimeMs },
    });
    return { key: metaKey, value };
  }

  /** Returns the converted record, or undefined to omit it. */
  changed({ key, value }: StateRecord): StateRecord | undefined {
    const parsed = parseKey(key);
    switch (parsed.kind) {
      case 'lease': {
        const hasInstances = (this.#from.lease(parsed.leaseId)?.instances ?? 0) > 0;
        return {
          key: leaseKey(this.#leaseId(parsed.leaseId)),
          value: hasInstances ? withTtlMin(value, ttlMsMin) : value,
        };
      }
      case 'instance': {
        const { id, namespace, service } = parsed.name;
        return {
          key: instanceKey(namespace, service, id),
          value: withLease(value, (leaseId) => this.#leaseId(leaseId)),
        };
      }
      case 'service':
        return { key, value };
      case 'table-record':
        return this.#ofTable(parsed, value);
      case 'meta':
      case 'session':
      case 'request':
      case 'history':
      case 'table-change':
      case 'lost':
        return undefined;
    }
  }

  #ofTable(
    { id, scope, table }: { readonly id: string; readonly scope: string; readonly table: string },
    stored: Uint8Array,
  ): StateRecord | undefined {
    const key = tableRecordKey(table, scope, id);
    if (table === accessTableName && this.#options.revokesTokens && isTokenScope(scope)) return undefined;
    if (table === missingTableName) return undefined;
    const restore = restorers[table];
    if (restore === undefined) return { key, value: stored };
    const record = decodeStrictly('record of a table', stored, (reader) => recordShape.read(reader));
    const restored = restore({ scope, id, value: record.value }, (leaseId) => this.#leaseId(leaseId));
    if (restored === undefined) return undefined;
    return {
      key: tableRecordKey(table, restored.scope, restored.id),
      value: encoded(recordShape, { ...record, value: restored.value }),
    };
  }

  #leaseId(former: number): number {
    return former + this.#leaseShift;
  }
}
