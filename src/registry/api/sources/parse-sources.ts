import { appliedIdDigits } from '../../../core/state-machine/tables/applied-table.ts';
import { allServices } from '../../../core/state-machine/tables/policy-table.ts';
import {
  type AppliedObject,
  appliedLimits,
  isSourceName,
  objectKinds,
  serviceOfObject,
  sourceNameText,
} from '../../../domain/applied.ts';
import { invalidField } from '../../../domain/errors.ts';
import {
  checkBytesMax,
  checkedNamespace,
  checkInstanceId,
  checkService,
  quoted,
} from '../../../domain/limits/field-checks.ts';
import { checkKey } from '../config/key-checks.ts';
import type { Decoded } from '../decoding/message-table.ts';
import { tables } from '../decoding/request-tables.ts';
import { decodeRequest } from '../decoding/strict-decoder.ts';

// For any input, these throw only INVALID_FIELD or MALFORMED_MESSAGE.

export type ListAppliedRequest =
  { readonly source: string; readonly afterId: string } | { readonly objects: readonly AppliedObject[] };

export interface SetAppliedRequest {
  readonly source: string;
  readonly records: readonly AppliedObject[];
}

export interface ListKeyNamespacesRequest {
  /** The namespace after which the page begins. */
  readonly after: string;
  readonly kind: 'key' | 'lock';
}

export function parseListApplied(bytes: Uint8Array): ListAppliedRequest {
  const { objects, page_token: afterId, source } = decodeRequest(tables.ListAppliedRequest, bytes).values;
  if (objects.length > 0) {
    if (source + afterId !== '') throw invalidField('objects', 'must be alone; leave out source and page_token');
    return { objects: objects.map(({ values }, i) => objectOf(`objects[${i}]`, values)) };
  }
  if (afterId !== '' && (afterId.length !== appliedIdDigits || !/^[0-9a-f]+$/.test(afterId)))
    throw invalidField('page_token', 'must be the next_page_token of a response');
  return { source: checkedSource(source), afterId };
}

export function parseSetApplied(bytes: Uint8Array): SetAppliedRequest {
  const { records, source } = decodeRequest(tables.SetAppliedRequest, bytes).values;
  if (records.length === 0) throw invalidField('records', 'is required');
  return { source: checkedSource(source), records: records.map(({ values }, i) => objectOf(`records[${i}]`, values)) };
}

export function parseListKeyNamespaces(bytes: Uint8Array): ListKeyNamespacesRequest {
  const { after_namespace: after, of_locks: ofLocks } = decodeRequest(tables.ListKeyNamespacesRequest, bytes).values;
  return { after: after && checkedNamespace('after_namespace', after), kind: ofLocks ? 'lock' : 'key' };
}

function checkedSource(source: string): string {
  const slash = source.indexOf('/');
  const name = source.slice(slash + 1);
  if (slash > 0 && isSourceName(name)) return `${checkedNamespace('source', source.slice(0, slash))}/${name}`;
  throw invalidField('source', `is ${quoted(source)}, must be a namespace, "/" and ${sourceNameText}`);
}

type Given = Decoded<typeof tables.SetAppliedRequest>['values']['records'][number]['values'];

function objectOf(path: string, given: Given): AppliedObject {
  const { digest, name } = given;
  const field = `${path}.name`;
  const kind = objectKinds.find((each) => each === given.kind);
  if (kind === undefined) throw invalidField(`${path}.kind`, `must be one of ${objectKinds.join(', ')}`);
  checkBytesMax(`${path}.digest`, digest, appliedLimits.digestBytesMax);
  if (kind === 'setting' || kind === 'role') checkKey(field, name);
  else if (kind === 'instance') {
    const service = serviceOfObject(given);
    checkService(field, service);
    checkInstanceId(field, name.slice(service.length + 1));
  } else if (name !== allServices) checkService(field, name);
  return {
    kind,
    namespace: kind === 'role' ? '' : checkedNamespace(`${path}.namespace`, given.namespace),
    name,
    digest,
  };
}
