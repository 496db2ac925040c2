// Converts between the replica's types and ForwardRequest and ForwardResponse of forwarding.proto.
import { peerQueryTopics, type PeerQueryTopic } from '../query-topics.ts';
import { type Reason, reasonCodes, RollcallError } from '../../../domain/errors.ts';
import { WireError, WireReader } from '../../../base/encoding/wire-reader.ts';
import { WireWriter } from '../../../base/encoding/wire-writer.ts';
import * as wire from '../../../gen/forwarding.ts';

export type ForwardRequest =
  | Exclude<wire.ForwardRequest, { kind: 'hash-report' | 'admin' | 'query' }>
  | { readonly kind: 'hash-report'; readonly index: number; readonly hashes: ReadonlyMap<string, string> }
  | { readonly kind: 'admin'; readonly operation: Uint8Array }
  | { readonly kind: 'query'; readonly topic: PeerQueryTopic; readonly query: Uint8Array };

export type ExecuteOutcome =
  { readonly ok: true; readonly result: Uint8Array } | { readonly ok: false; readonly error: RollcallError };

export type ForwardResponse =
  | Exclude<wire.ForwardResponse, { kind: 'executed' | 'admin' }>
  | { readonly kind: 'executed'; readonly outcomes: readonly ExecuteOutcome[] }
  | { readonly kind: 'admin'; readonly outcome: ExecuteOutcome };

const writer = new WireWriter();
const noBytes = new Uint8Array(0);
const noFacts: readonly wire.ErrorFact[] = [];

export function encodeRequest(request: ForwardRequest): Uint8Array {
  wire.writeForwardRequest(writer.reset(), toWireRequest(request));
  return writer.finishPooled();
}

/** Throws WireError for anything that `encodeRequest` does not write. */
export function decodeForwardRequest(bytes: Uint8Array): ForwardRequest {
  const request = wire.readForwardRequest(new WireReader(bytes));
  if (request.kind === 'hash-report') {
    const hashes = new Map<string, string>();
    for (const { memberId, hash } of request.hashes) hashes.set(memberId, hash);
    return { ...request, hashes };
  }
  if (request.kind === 'admin') return { ...request, operation: request.operation ?? noBytes };
  if (request.kind !== 'query') return request;
  const topic = peerQueryTopics[request.topic];
  if (topic === undefined) throw new WireError('query with an unknown topic', 0);
  return { ...request, topic, query: request.query ?? noBytes };
}

export function encodeResponse(response: ForwardResponse): Uint8Array {
  wire.writeForwardResponse(writer.reset(), toWireResponse(response));
  return writer.finishPooled();
}

/** Throws WireError for anything that `encodeResponse` does not write. */
export function decodeResponse(bytes: Uint8Array): ForwardResponse {
  const response = wire.readForwardResponse(new WireReader(bytes));
  if (response.kind === 'executed') return { kind: 'executed', outcomes: response.outcomes.map(fromWireOutcome) };
  if (response.kind !== 'admin') return response;
  const outcome = response.outcomes.map(fromWireOutcome).at(-1);
  if (outcome === undefined) throw new WireError('admin response without an outcome', 0);
  return { kind: 'admin', outcome };
}

function toWireRequest(request: ForwardRequest): wire.ForwardRequest {
  if (request.kind === 'query') return { ...request, topic: peerQueryTopics.indexOf(request.topic) };
  if (request.kind !== 'hash-report') return request;
  return { ...request, hashes: Array.from(request.hashes, ([memberId, hash]) => ({ memberId, hash })) };
}

function toWireResponse(response: ForwardResponse): wire.ForwardResponse {
  if (response.kind === 'executed') return { kind: 'executed', outcomes: response.outcomes.map(toWireOutcome) };
  if (response.kind === 'admin') return { kind: 'admin', outcomes: [toWireOutcome(response.outcome)] };
  return response;
}

function toWireOutcome(outcome: ExecuteOutcome): wire.Outcome {
  if (outcome.ok) return { result: outcome.result, reason: '', message: '', retryAfterMs: 0, facts: noFacts };
  const { reason, message, retryAfterMs = 0 } = outcome.error;
  const facts = Object.entries(outcome.error.facts).map(([name, value]) => ({ name, value }));
  return { result: undefined, reason, message, retryAfterMs, facts };
}

function fromWireOutcome({ result, reason, message, retryAfterMs, facts: pairs }: wire.Outcome): ExecuteOutcome {
  // Assigning this name would set the prototype instead of an own property.
  for (const { name } of pairs) if (name === '__proto__') throw new WireError('invalid name in the error details', 0);
  if (result !== undefined) return { ok: true, result };
  if (!isReason(reason)) throw new WireError(`unknown reason ${reason} of a forwarded response`, 0);
  const facts: Record<string, string> = {};
  for (const { name, value } of pairs) facts[name] = value;
  const error = new RollcallError(reason, message, retryAfterMs === 0 ? { facts } : { facts, retryAfterMs });
  return { ok: false, error };
}

function isReason(text: string): text is Reason {
  return Object.hasOwn(reasonCodes, text);
}
