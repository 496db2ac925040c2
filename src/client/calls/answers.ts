import { must } from '../../base/assert.ts';
import { rollcall } from '../../gen/rollcall.js';
import { ClientError } from '../client-error.ts';
import { asBuffer, type MethodName } from '../connection/methods.ts';
import type { CallKind } from './unary-calls.ts';

export type Encoded = { finish(): Uint8Array };
export type Decode<A> = (bytes: Uint8Array) => A;

type Messages = typeof rollcall.v1;
// The messages of a method are named after it.
export type RequestOf<M extends MethodName> = Parameters<Messages[`${Capitalize<M>}Request`]['encode']>[0];
export type AnswerOf<M extends MethodName> = ReturnType<Messages[`${Capitalize<M>}Response`]['decode']>;

/** Sends one request, retrying as `kind` allows. Rejects with ClientError. */
export type SendOrder = <M extends MethodName>(
  method: M,
  request: RequestOf<M>,
  kind: CallKind,
) => Promise<AnswerOf<M>>;

interface Codec {
  encode(message: object): Encoded;
  decode(bytes: Uint8Array): unknown;
}

interface Codecs {
  readonly request: Codec;
  readonly answer: Codec;
}

const codecs = new Map<MethodName, Codecs>();

/** Cached per method; the message classes are created lazily. */
function codecsOf(method: MethodName): Codecs {
  const known = codecs.get(method);
  if (known !== undefined) return known;
  const name = `${method.charAt(0).toUpperCase()}${method.slice(1)}`;
  const messages = rollcall.v1 as unknown as Readonly<Record<string, Codec>>;
  const found = { request: must(messages[`${name}Request`], name), answer: must(messages[`${name}Response`], name) };
  codecs.set(method, found);
  return found;
}

export function requestBytes<M extends MethodName>(method: M, request: RequestOf<M>): Buffer {
  return asBuffer(codecsOf(method).request.encode(request).finish());
}

/** Decodes a method's response. Throws BAD_ANSWER if it is malformed. */
export function answerIn<M extends MethodName>(
  method: M,
  bytes: Uint8Array,
  from: string,
  mayHaveApplied = false,
): AnswerOf<M> {
  const decode = (given: Uint8Array) => codecsOf(method).answer.decode(given) as AnswerOf<M>;
  return decoded(bytes, decode, from, mayHaveApplied);
}

/** Decodes a message. Throws BAD_ANSWER if it is malformed. */
export function decoded<A>(bytes: Uint8Array, decode: Decode<A>, from: string, mayHaveApplied = false): A {
  try {
    return decode(bytes);
  } catch (cause) {
    throw ClientError.badAnswer(from, 'a message that cannot be read', cause, mayHaveApplied);
  }
}

/** Returns a nested message's fields in proto order, with defaults for missing ones. */
export function fieldsOf<M extends object>(
  type: { readonly prototype: M },
  part: { readonly [Name in keyof M]?: M[Name] | null } | null | undefined,
): Omit<M, '$unknowns'> {
  return { ...type.prototype, ...part } as M;
}
