import { type Reason, reasonCodes, type RollcallError, type StatusCode } from './errors.ts';
import { WireWriter } from '../base/encoding/wire-writer.ts';

/** The values of google.rpc.Code. */
const codeNumbers = {
  CANCELLED: 1,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  NOT_FOUND: 5,
  ALREADY_EXISTS: 6,
  PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8,
  FAILED_PRECONDITION: 9,
  ABORTED: 10,
  OUT_OF_RANGE: 11,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  UNAUTHENTICATED: 16,
} as const satisfies Record<StatusCode, number>;

const errorDomain = 'rollcall';
const typeUrl = 'type.googleapis.com/google.rpc.';
const factUnitsMax = 256;
const factsMax = 16;

/** The fields of an error that go into its status. */
type StatusFacts = Pick<RollcallError, 'code' | 'reason' | 'facts' | 'field' | 'retryAfterMs'>;

/** The status of a rejection that has only a reason. */
export function statusFactsOf(reason: Reason): StatusFacts {
  return { code: reasonCodes[reason], reason, facts: {}, field: undefined, retryAfterMs: undefined };
}

/**
 * An error as an encoded google.rpc.Status, with ErrorInfo (reason, domain, facts), RetryInfo where retrying makes
 * sense, and BadRequest where a field is to blame.
 *
 * @param message A result of `shortened`.
 */
export function encodeRpcStatus(error: StatusFacts, message: string): Uint8Array {
  const writer = new WireWriter();
  writer.uint(1, codeNumbers[error.code]).string(2, message);
  writer.beginMessage(3).string(1, `${typeUrl}ErrorInfo`).beginMessage(2);
  writeErrorInfo(writer, error);
  writer.endMessage().endMessage();
  if (error.retryAfterMs !== undefined) {
    writer.beginMessage(3).string(1, `${typeUrl}RetryInfo`).beginMessage(2);
    writeRetryInfo(writer, Math.ceil(error.retryAfterMs));
    writer.endMessage().endMessage();
  }
  if (error.field !== undefined) {
    writer.beginMessage(3).string(1, `${typeUrl}BadRequest`).beginMessage(2);
    writer.beginMessage(1).string(1, wellFormed(error.field)).string(2, message).endMessage();
    writer.endMessage().endMessage();
  }
  return writer.finish();
}

function writeErrorInfo(writer: WireWriter, { reason, facts }: StatusFacts): void {
  writer.string(1, reason).string(2, errorDomain);
  for (const [key, value] of Object.entries(facts).slice(0, factsMax)) {
    writer.beginMessage(3).string(1, shortened(key, factUnitsMax)).string(2, shortened(value, factUnitsMax));
    writer.endMessage();
  }
}

function writeRetryInfo(writer: WireWriter, ms: number): void {
  const seconds = Math.floor(ms / 1_000);
  writer.beginMessage(1);
  writer.uint(1, seconds).uint(2, (ms - seconds * 1_000) * 1_000_000);
  writer.endMessage();
}

/** Truncates to `unitsMax` UTF-16 units and replaces lone surrogates. */
export function shortened(text: string, unitsMax: number): string {
  return wellFormed(text.length <= unitsMax ? text : `${text.slice(0, unitsMax - 3)}...`);
}

/** A lone surrogate has no UTF-8, and grpc-js throws where it encodes the message. */
function wellFormed(text: string): string {
  return text.replace(/\p{Surrogate}/gu, '\ufffd');
}
