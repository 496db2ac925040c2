import { invalidField } from '../../../domain/errors.ts';
import { configTableLimits } from '../../../core/state-machine/tables/config-table.ts';
import type { ConfigOperation, Secrecy } from '../../../core/state-machine/tables/config-types.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { checkKey, checkKeyPrefix, checkKeyValue } from './key-checks.ts';
import type {
  ConfigHistoryRequest,
  DeleteConfigRequest,
  GetConfigRequest,
  KeyName,
  ListConfigRequest,
  PutConfigRequest,
  RollbackConfigRequest,
  TxnConfigRequest,
  WatchConfigRequest,
} from './config-types.ts';
import {
  checkClusterId,
  checkedNamespace,
  checkInstanceId,
  checkRange,
  checkReason,
  checkRequestId,
  quoted,
} from '../../../domain/limits/field-checks.ts';
import type { Decoded, MessageTable } from '../decoding/message-table.ts';
import { consistencyOf } from '../registry/parse-reads.ts';
import { tables } from '../decoding/request-tables.ts';
import { decodeRequest, joinPath } from '../decoding/strict-decoder.ts';

// Parses configuration requests. For any input, these throw only INVALID_FIELD or MALFORMED_MESSAGE.

export function parseGetConfig(bytes: Uint8Array): GetConfigRequest {
  const { values } = decodeRequest(tables.GetConfigRequest, bytes);
  const { allow_withheld: allowWithheld, consistency, min_revision: minRevision, ...name } = values;
  // Clients look for the schema and the release of every key, even of the longest.
  const { namespace } = nameOf({ ...name, key: name.key.replace(/(?<=.)\/\.(?:schema|next)$/, '') });
  return { namespace, key: name.key, consistency: consistencyOf(consistency), minRevision, allowWithheld };
}

export function parseListConfig(bytes: Uint8Array): ListConfigRequest {
  const values = decodeRequest(tables.ListConfigRequest, bytes).values;
  const { after_key: afterKey, namespace, page_size: pageSize, prefix } = values;
  checkKeyPrefix('prefix', prefix);
  checkKeyPrefix('after_key', afterKey);
  checkRange('page_size', pageSize, 0, apiLimits.listPageSizeMax);
  return {
    namespace: checkedNamespace('namespace', namespace),
    prefix,
    keysOnly: values.keys_only,
    consistency: consistencyOf(values.consistency),
    minRevision: values.min_revision,
    pageSize: pageSize || apiLimits.listPageSizeMax,
    afterKey,
    allowWithheld: values.allow_withheld,
  };
}

export function parsePutConfig(bytes: Uint8Array): PutConfigRequest {
  const values = decodeRequest(tables.PutConfigRequest, bytes).values;
  const { flags, if_absent: ifAbsent, if_version: ifVersion, value } = values;
  const { key, namespace } = nameOf(values);
  checkKeyValue('value', value);
  if (ifAbsent && ifVersion !== 0) throw invalidField('if_absent', 'must not be set together with if_version');
  return {
    namespace,
    operation: { kind: 'put', key, value, flags, isSecret: secrecyOf(values) },
    ifVersion: ifAbsent ? 0 : ifVersion || undefined,
    ...causeOf(values),
  };
}

export function parseDeleteConfig(bytes: Uint8Array): DeleteConfigRequest {
  const values = decodeRequest(tables.DeleteConfigRequest, bytes).values;
  return { ...nameOf(values), ifVersion: values.if_version || undefined, ...causeOf(values) };
}

export function parseTxnConfig(bytes: Uint8Array): TxnConfigRequest {
  const values = decodeRequest(tables.TxnConfigRequest, bytes).values;
  const { compare, namespace, otherwise, then } = values;
  const count = compare.length + Math.max(then.length, otherwise.length);
  const { operationsMax } = configTableLimits;
  if (count > operationsMax) throw invalidField('then', `makes ${count} steps, at most ${operationsMax} are allowed`);
  return {
    namespace: checkedNamespace('namespace', namespace),
    compare: compare.map((each, i) => ({
      key: checkedKey(`compare[${i}].key`, each.values.key),
      version: each.values.version,
    })),
    then: operationsOf('then', then),
    otherwise: operationsOf('otherwise', otherwise),
    ...causeOf(values),
  };
}

export function parseWatchConfig(bytes: Uint8Array): WatchConfigRequest {
  const values = decodeRequest(tables.WatchConfigRequest, bytes).values;
  const { cluster_id: clusterId, namespace, prefix, resume_revision: resumeRevision } = values;
  checkKeyPrefix('prefix', prefix);
  checkClusterId('cluster_id', clusterId);
  const instance = values.instance || undefined;
  if (instance !== undefined) checkInstanceId('instance', instance);
  return {
    namespace: checkedNamespace('namespace', namespace),
    prefix,
    resumeRevision,
    clusterId,
    instance,
    allowWithheld: values.allow_withheld,
  };
}

export function parseConfigHistory(bytes: Uint8Array): ConfigHistoryRequest {
  const { values } = decodeRequest(tables.ConfigHistoryRequest, bytes);
  const { allow_withheld: allowWithheld, before_version: beforeVersion, consistency, ...name } = values;
  return { ...nameOf(name), consistency: consistencyOf(consistency), minRevision: 0, beforeVersion, allowWithheld };
}

export function parseRollbackConfig(bytes: Uint8Array): RollbackConfigRequest {
  const values = decodeRequest(tables.RollbackConfigRequest, bytes).values;
  const { if_version: ifVersion, to_version: toVersion } = values;
  return { ...nameOf(values), toVersion, ifVersion: ifVersion || undefined, ...causeOf(values) };
}

type Operation = Decoded<MessageTable & (typeof tables.TxnConfigRequest.fields.then)['table']>;

/** Released libraries send `secret: false` beside `keep_secret` for a write that says nothing about secrecy. */
function secrecyOf({ keep_secret: keep, secret }: Pick<Operation['values'], 'keep_secret' | 'secret'>): Secrecy {
  return secret === true || ((secret === undefined || keep === true) && 'keep');
}

function operationsOf(field: string, operations: readonly Operation[]): ConfigOperation[] {
  const keys = new Set<string>();
  return operations.map(({ values }, i): ConfigOperation => {
    const path = `${field}[${i}]`;
    const key = checkedKey(joinPath(path, 'key'), values.key);
    if (keys.has(key)) throw invalidField(joinPath(path, 'key'), `${quoted(key)} appears twice; write each key once`);
    keys.add(key);
    const { flags, secret, value } = values;
    const isEmpty = flags === 0 && !values.exact_flags && !secret && value.length === 0;
    if (values.delete && !isEmpty)
      throw invalidField(joinPath(path, 'delete'), 'must not be set together with a value');
    if (values.delete) return { kind: 'delete', key };
    checkKeyValue(joinPath(path, 'value'), value);
    const isSecret = secrecyOf(values);
    if (values.exact_flags) return { kind: 'put-exact', key, value, flags, isSecret };
    if (typeof flags === 'bigint') throw invalidField(joinPath(path, 'flags'), 'is above 2^53 - 1; set exact_flags');
    return { kind: 'put', key, value, flags, isSecret };
  });
}

function nameOf({ key, namespace }: { readonly key: string; readonly namespace: string }): KeyName {
  return { namespace: checkedNamespace('namespace', namespace), key: checkedKey('key', key) };
}

function causeOf(values: { readonly reason: string; readonly request_id: string }): {
  readonly reason: string;
  readonly requestId: string;
} {
  const { reason, request_id: requestId } = values;
  checkReason('reason', reason);
  checkRequestId('request_id', requestId);
  return { reason, requestId };
}

function checkedKey(field: string, key: string): string {
  checkKey(field, key);
  return key;
}
