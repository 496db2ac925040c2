import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  parseConfigHistory,
  parseDeleteConfig,
  parseGetConfig,
  parseListConfig,
  parsePutConfig,
  parseRollbackConfig,
  parseTxnConfig,
  parseWatchConfig,
} from '../../../src/registry/api/config/parse-config.ts';
import { RollcallError } from '../../../src/domain/errors.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { fieldOf } from '../../kit/support/api/requests.ts';

const { v1 } = rollcall;
const value = Buffer.from('5s');
const operation = { key: 'web/a', value, flags: 7, secret: true };
/** Each parser with a request that has all its fields. */
const parsers: readonly (readonly [parse: (bytes: Uint8Array) => unknown, valid: { finish(): Uint8Array }])[] = [
  [parseGetConfig, v1.GetConfigRequest.encode({ namespace: 'n', key: 'a', consistency: 1, minRevision: 300 })],
  [parseListConfig, v1.ListConfigRequest.encode({ prefix: 'a', keysOnly: true, pageSize: 9, afterKey: 'ab' })],
  [parsePutConfig, v1.PutConfigRequest.encode({ ...operation, ifVersion: 300, reason: 'why', requestId: 'r' })],
  [parseDeleteConfig, v1.DeleteConfigRequest.encode({ key: 'a', ifVersion: 300, reason: 'why', requestId: 'r' })],
  [
    parseTxnConfig,
    v1.TxnConfigRequest.encode({
      compare: [{ key: 'a', version: 300 }],
      then: [operation, { key: 'b', delete: true }],
      otherwise: [operation],
    }),
  ],
  [parseWatchConfig, v1.WatchConfigRequest.encode({ prefix: 'a', resumeRevision: 300, clusterId: 'a'.repeat(32) })],
  [
    parseConfigHistory,
    v1.ConfigHistoryRequest.encode({ namespace: 'n', key: 'a', consistency: 1, beforeVersion: 300 }),
  ],
  [parseRollbackConfig, v1.RollbackConfigRequest.encode({ key: 'a', toVersion: 3, ifVersion: 300, requestId: 'r' })],
];

describe('requests about configuration', () => {
  it.each(parsers.map(([parse, valid]) => [parse.name, parse, valid.finish()] as const))(
    '%s accepts valid input, and rejects anything else with a typed error',
    async (_name, parse, valid) => {
      expect(fieldOf(() => parse(valid))).toBe('');
      const changed = fc
        .array(fc.tuple(fc.nat(valid.length - 1), fc.nat(255)), { minLength: 1, maxLength: 4 })
        .map((changes) => {
          const bytes = Uint8Array.from(valid);
          for (const [at, byte] of changes) bytes[at] = byte;
          return bytes;
        });
      const anything = fc.oneof(
        changed,
        fc.uint8Array({ maxLength: 60 }),
        fc.nat(valid.length).map((end) => valid.subarray(0, end)),
      );
      await fc.assert(
        fc.property(anything, (bytes) => {
          try {
            parse(bytes);
          } catch (error) {
            if (!(error instanceof RollcallError)) throw error;
            expect(['INVALID_FIELD', 'MALFORMED_MESSAGE']).toContain(error.reason);
          }
        }),
      );
    },
  );

  it.each<[string, () => unknown]>([
    ['key', () => parseGetConfig(new Uint8Array(0))],
    ['key', () => parseGetConfig(v1.GetConfigRequest.encode({ key: 'a\nb' }).finish())],
    ['namespace', () => parseGetConfig(v1.GetConfigRequest.encode({ key: 'a', namespace: 'A' }).finish())],
    ['page_size', () => parseListConfig(v1.ListConfigRequest.encode({ pageSize: 1_001 }).finish())],
    [
      'if_absent',
      () => parsePutConfig(v1.PutConfigRequest.encode({ key: 'a', ifAbsent: true, ifVersion: 1 }).finish()),
    ],
    ['then[1].key', () => parseTxnConfig(v1.TxnConfigRequest.encode({ then: [operation, operation] }).finish())],
    [
      'then[0].delete',
      () => parseTxnConfig(v1.TxnConfigRequest.encode({ then: [{ ...operation, delete: true }] }).finish()),
    ],
    [
      'then',
      () => {
        const compare = Array.from({ length: 128 }, () => ({ key: 'a', version: 1 }));
        return parseTxnConfig(v1.TxnConfigRequest.encode({ compare, then: [operation] }).finish());
      },
    ],
  ])('are rejected for an invalid %s', (field, parse) => {
    expect(fieldOf(parse)).toBe(field);
  });
});
