// Checks names and texts in stored records without a string for each. Strings would be most of the cost of a load.
import { assert } from '../base/assert.ts';
import { WireReader } from '../base/wire-reader.ts';
import type { ServiceName } from './interfaces.ts';
import { isInstanceIdCode, isNamespace, isServiceName } from './names.ts';

const idBytesMax = 256;

/** Decodes and checks the name of each service once. */
export class LoadedNames {
  /** By the hash of the bytes. Of two names with one hash, the later one stays. */
  readonly #known = new Map<number, { readonly bytes: Uint8Array; readonly name: ServiceName }>();

  /** Reads a namespace and a service, each with its length. `record` is what the reader reads. */
  read(reader: WireReader, record: Uint8Array): ServiceName {
    const start = reader.offset;
    const hash = hashSized(reader, hashSized(reader, 0));
    const length = reader.offset - start;
    const known = this.#known.get(hash);
    if (known?.bytes.length === length && standsAt(known.bytes, record, start)) return known.name;
    const again = new WireReader(record, start);
    const name = { namespace: again.sizedString(), service: again.sizedString() };
    assert(isNamespace(name.namespace) && isServiceName(name.service), 'malformed name of a service');
    this.#known.set(hash, { bytes: Uint8Array.from(record.subarray(start, start + length)), name });
    return name;
  }

  clear(): void {
    this.#known.clear();
  }
}

/** Throws unless an instance id with its length follows. */
export function skipInstanceId(reader: WireReader): void {
  const length = reader.varint();
  assert(length >= 1 && length <= idBytesMax, 'malformed instance id');
  for (let i = 0; i < length; i += 1) assert(isInstanceIdCode(reader.byte()), 'malformed instance id');
}

/** Throws unless UTF-8 with its length follows. `record` is what the reader reads. */
export function skipText(reader: WireReader, record: Uint8Array): void {
  const start = reader.offset;
  if (skipSized(reader) >= 0x80) new WireReader(record, start).sizedString();
}

/** Returns all bits that are set in any of the bytes. */
function skipSized(reader: WireReader): number {
  let bits = 0;
  for (let left = reader.varint(); left > 0; left -= 1) bits |= reader.byte();
  return bits;
}

/** Continues a hash of 30 bits, which V8 keeps without a heap number. */
function hashSized(reader: WireReader, before: number): number {
  let hash = before;
  for (let left = reader.varint(); left > 0; left -= 1) hash = ((hash << 5) - hash + reader.byte()) & 0x3fffffff;
  return hash;
}

function standsAt(bytes: Uint8Array, record: Uint8Array, start: number): boolean {
  for (let i = 0; i < bytes.length; i += 1) if (bytes[i] !== record[start + i]) return false;
  return true;
}
