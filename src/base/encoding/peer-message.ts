import { InvariantError } from '../assert.ts';
import { encoded, type Shape } from './record-shape.ts';
import { decodeStrictly } from './strict-decode.ts';
import { WireError } from './wire-reader.ts';

/** Codec for a request or response between members. */
export interface PeerMessage<T> {
  encode(value: T): Uint8Array;
  /** Throws WireError for malformed bytes. */
  decode(bytes: Uint8Array): T;
  /** Decodes a response; undefined if it is missing or this version cannot read it. */
  responseIn(bytes: Uint8Array | undefined): T | undefined;
}

/**
 * Builds a codec from a writer and reader of src/gen/peer-queries.ts, or from the positional shape of an older topic.
 * Malformed bytes from a peer throw WireError, never InvariantError.
 */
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
    responseIn: (bytes) => {
      try {
        return bytes && decode(bytes);
      } catch (thrown) {
        if (thrown instanceof WireError) return undefined;
        throw thrown;
      }
    },
  };
}
