import { InvariantError } from '../assert.ts';
import { encoded, type Shape } from './record-shape.ts';
import { decodeStrictly } from './strict-decode.ts';
import { WireError } from './wire-reader.ts';

/** A question or an answer between members. */
export interface PeerMessage<T> {
  encode(value: T): Uint8Array;
  /** Throws WireError for anything that `encode` does not write. */
  decode(bytes: Uint8Array): T;
  /** An answer, if there is one and this version can read it. */
  answerIn(bytes: Uint8Array | undefined): T | undefined;
}

/** The message that a shape describes. Wrong bytes of another member are never a broken invariant of this one. */
export function peerMessage<T>(what: string, shape: Shape<T>): PeerMessage<T> {
  const decode = (bytes: Uint8Array): T => {
    try {
      return decodeStrictly(what, bytes, (reader) => shape.read(reader));
    } catch (thrown) {
      if (thrown instanceof InvariantError) throw new WireError(thrown.message, 0);
      throw thrown;
    }
  };
  return {
    encode: (value) => encoded(shape, value),
    decode,
    answerIn: (bytes) => {
      try {
        return bytes && decode(bytes);
      } catch (thrown) {
        if (thrown instanceof WireError) return undefined;
        throw thrown;
      }
    },
  };
}
