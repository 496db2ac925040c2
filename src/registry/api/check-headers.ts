// Headers of health checks often contain credentials, so only callers who may register a service see them.
import type { Access } from '../auth/access.ts';
import type { Identity } from '../auth/identity.ts';
import { WireError, WireReader } from '../../base/encoding/wire-reader.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';
import { eventInstanceField, eventsField } from '../../core/watch/batch-encoder.ts';

/** Returns the same object if nothing changes, and undefined to remove the field. */
type Rewrite = (message: Uint8Array) => Uint8Array | undefined;

const specFields = [1];
const checkFields = [11, 12];
const headerFields = [12];

/** Returns a function that redacts an encoded InstanceView of the service for the caller. */
export function viewRedactor(access: Access, caller: Identity, target: string): (view: Uint8Array) => Uint8Array {
  if (access.seesCheckHeaders(caller, target)) return (view) => view;
  return (view) => rewritten(view, specFields, withoutHeaders);
}

/** The watchers of a service get the same response one after another, so it is examined only once. */
let last: { readonly response: Uint8Array; readonly redacted: Uint8Array; readonly targets: string[] } | undefined;

/** An encoded WatchResponse without the check headers that the caller may not see. */
export function redactedResponse(access: Access, caller: Identity, response: Uint8Array): Uint8Array {
  if (access.enforcement !== 'on') return response;
  if (last?.response !== response) {
    const targets = new Set<string>();
    const redacted = redactEvents(response, (target) => {
      targets.add(target);
      return true;
    });
    last = { response, redacted, targets: [...targets] };
  }
  if (last.targets.length === 0) return response;
  const hidden = new Set(last.targets.filter((target) => !access.seesCheckHeaders(caller, target)));
  if (hidden.size === 0) return response;
  return hidden.size === last.targets.length ? last.redacted : redactEvents(response, (target) => hidden.has(target));
}

/** @param isHidden Called only for instances that have headers. */
function redactEvents(response: Uint8Array, isHidden: (target: string) => boolean): Uint8Array {
  const ofSpec: Rewrite = (spec) => {
    const redacted = withoutHeaders(spec);
    return redacted !== spec && isHidden(targetOf(spec)) ? redacted : spec;
  };
  const ofView: Rewrite = (view) => rewritten(view, specFields, ofSpec);
  return rewritten(response, [eventsField], (event) => rewritten(event, [eventInstanceField], ofView));
}

export function rewriteChecks(spec: Uint8Array, rewrite: Rewrite): Uint8Array {
  return rewritten(spec, checkFields, rewrite);
}

function withoutHeaders(spec: Uint8Array): Uint8Array {
  return rewriteChecks(spec, (check) => rewritten(check, headerFields, () => undefined));
}

function targetOf(spec: Uint8Array): string {
  let namespace = '';
  let service = '';
  for (const reader = new WireReader(spec); reader.next();) {
    if (reader.field === 1) namespace = reader.string();
    else if (reader.field === 2) service = reader.string();
    else reader.skip();
  }
  return `${namespace || 'default'}/${service}`;
}

/** Rewrites some sub-messages, and keeps all other bytes, including unknown fields. Copies only after a change. */
function rewritten(message: Uint8Array, fields: readonly number[], rewrite: Rewrite): Uint8Array {
  const reader = new WireReader(message);
  let writer: WireWriter | undefined;
  let copied = 0;
  for (let start = 0; reader.next(); start = reader.offset) {
    if (reader.wireType !== 2 || !fields.includes(reader.field)) {
      reader.skip();
      continue;
    }
    const before = reader.bytes();
    const after = rewriteIfValid(before, rewrite);
    if (after === before) continue;
    writer ??= new WireWriter();
    writer.raw(message.subarray(copied, start));
    if (after !== undefined) writer.bytesPresent(reader.field, after);
    copied = reader.offset;
  }
  return writer?.raw(message.subarray(copied)).peek() ?? message;
}

/** Versions that did not know a field stored it unchecked. Such bytes are hidden if they are not a message. */
function rewriteIfValid(message: Uint8Array, rewrite: Rewrite): Uint8Array | undefined {
  try {
    return rewrite(message);
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}
