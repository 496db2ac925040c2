import type { Reason } from '../../../domain/errors.ts';
import {
  type ConfigEntry,
  type ListConfigResponse,
  type WatchConfigResponse,
  writeWatchConfigResponse,
} from '../../../gen/responses.ts';
import { isLock } from '../../../core/state-machine/tables/config-table.ts';
import type { ConfigBatch, KeysResponse, ShownKey } from '../config/config-types.ts';
import {
  parseConfigHistory,
  parseDeleteConfig,
  parseGetConfig,
  parseListConfig,
  parsePutConfig,
  parseRollbackConfig,
  parseTxnConfig,
  parseWatchConfig,
} from '../config/parse-config.ts';
import { encode } from './encode.ts';
import { idempotentWriteErrors, readErrors } from './errors.ts';
import type { Methods } from './method.ts';

const readKey = { on: 'each', verb: 'read', kind: 'key' } as const;
const writeKey = { on: 'each', verb: 'configure', kind: 'key' } as const;
const keyWriteErrors: readonly Reason[] = ['RIGHTS_CHANGED', ...idempotentWriteErrors];

export const configMethods: Methods<'Config'> = {
  Get: {
    permission: readKey,
    errors: readErrors,
    example: { key: 'web' },
    handle: async ({ config }, request, caller) => {
      const { header, keys } = await config.get(parseGetConfig(request), caller);
      return { header, entry: keys[0] && toEntry(keys[0]) };
    },
  },
  List: {
    permission: { on: 'some', verb: 'read', kind: 'key' },
    errors: readErrors,
    example: { prefix: 'web' },
    handle: async ({ config }, request, caller) => toPage(await config.list(parseListConfig(request), caller)),
  },
  Put: {
    permission: writeKey,
    errors: ['ALREADY_REGISTERED', 'CHANGED_MEANWHILE', ...keyWriteErrors],
    example: { key: 'web' },
    handle: ({ config }, request, caller) => config.put(parsePutConfig(request), caller),
  },
  Delete: {
    permission: writeKey,
    errors: ['CHANGED_MEANWHILE', ...keyWriteErrors],
    example: { key: 'web/gone' },
    handle: async ({ config }, request, caller) => {
      const { header, changed } = await config.delete(parseDeleteConfig(request), caller);
      return { header, existed: changed };
    },
  },
  Txn: {
    permission: writeKey,
    errors: keyWriteErrors,
    errorNote: 'A failed comparison is not an error: `succeeded` is then false.',
    example: { compare: [{ key: 'web/gone' }] },
    handle: ({ config }, request, caller) => config.txn(parseTxnConfig(request), caller),
  },
  Watch: {
    permission: readKey,
    errors: readErrors,
    example: { prefix: 'web' },
    async *stream({ config }, request, caller, signal) {
      for await (const batch of config.watch(parseWatchConfig(request), caller, signal)) yield toBatch(batch);
    },
  },
  History: {
    permission: readKey,
    errors: readErrors,
    example: { key: 'web' },
    handle: async ({ config }, request, caller) => toPage(await config.history(parseConfigHistory(request), caller)),
  },
  Rollback: {
    permission: writeKey,
    errors: [...new Set<Reason>(['CHANGED_MEANWHILE', ...readErrors, ...keyWriteErrors])],
    example: { key: 'web' },
    handle: ({ config }, request, caller) => config.rollback(parseRollbackConfig(request), caller),
  },
};

/** For watches over HTTP, which bypass the gRPC router. */
export function encodeConfigBatch(batch: ConfigBatch): Uint8Array {
  return encode(writeWatchConfigResponse, toBatch(batch));
}

function toBatch({ header, kind, toRevision, entries, more }: ConfigBatch): WatchConfigResponse {
  return { header, kind, toRevision, entries: entries.map(toEntry), more };
}

function toPage({ header, keys, more }: KeysResponse): ListConfigResponse {
  return { header, entries: keys.map(toEntry), more };
}

/** On a hot path: listing the fields is faster than spreading them. */
function toEntry(key: ShownKey): ConfigEntry {
  const lock = isLock(key);
  return {
    key: key.key,
    value: key.value,
    flags: key.flags,
    version: key.version,
    createRevision: key.createRevision,
    modifyRevision: key.modifyRevision,
    identity: key.identity,
    origin: key.origin,
    timeMs: key.timeMs,
    reason: key.reason,
    secret: key.isSecret,
    deleted: key.isDeleted,
    lock,
    consulFlags: key.hold !== undefined && key.flags !== 0 ? String(key.flags) : undefined,
    held: lock ? key.hold?.leaseId !== 0 : undefined,
    withheld: key.isWithheld,
  };
}
