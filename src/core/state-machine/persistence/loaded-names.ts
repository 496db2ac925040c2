// Checks names and texts in stored records without a string for each. Strings would be most of the cost of a load.
import { assert } from '../../../base/assert.ts';
import { WireReader } from '../../../base/encoding/wire-reader.ts';
import type { ServiceName } from '../interfaces.ts';
import { isInstanceIdCode, isNamespace, isServiceName } from '../names.ts';

const idBytesMax = 256;

/** Decodes and checks the name of each service once. */
export class LoadedNames {
  /** By the hash of the bytes. Of two names with one hash, the later one stays. */
  readonly #known = new Map<number, { readonly bytes: Uint8Array; readonly name: ServiceName }>();

  /** Reads a namespace and a service, each with its length. `record` is what the reader reads. */
  read(reader: WireReader, record: Uint8Array): ServiceName {
    const start = reader.offset;
    reader.skipSized();
    reader.skipSized();
    const end = reader.offset;
    // 30 bits, which V8 keeps without a heap number.
    let hash = 0;
    for (let at = start; at < end; at += 1) hash = ((hash << 5) - hash + (record[at] as number)) & 0x3fffffff;
    const known = this.#known.get(hash);
    if (known?.bytes.length === end - start && matchesAt(known.bytes, record, start)) return known.name;
    const again = new WireReader(record, start);
    const name = { namespace: again.sizedString(), service: again.sizedString() };
    assert(isNamespace(name.namespace) && isServiceName(name.service), 'malformed name of a service');
    this.#known.set(hash, { bytes: Uint8Array.from(record.subarray(start, end)), name });
    return name;
  }
}

/** Throws unless an instance id with its length follows. `record` is what the reader reads. */
export function skipInstanceId(reader: WireReader, record: Uint8Array): void {
  const start = reader.skipSized();
  assert(isInstanceIdAt(record, start, reader.offset), 'malformed instance id');
}

/** Throws unless UTF-8 with its length follows. `record` is what the reader reads. */
export function skipText(reader: WireReader, record: Uint8Array): void {
  const start = reader.offset;
  let bits = 0;
  for (let at = reader.skipSized(), end = reader.offset; at < end; at += 1) bits |= record[at] as number;
  if (bits >= 0x80) new WireReader(record, start).sizedString();
}

/** As `isInstanceId`. */
export function isInstanceIdAt(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end; at += 1) if (!isInstanceIdCode(bytes[at] as number)) return false;
  return end > start && end - start <= idBytesMax;
}

export function matchesAt(bytes: Uint8Array, record: Uint8Array, start: number): boolean {
  for (let i = 0; i < bytes.length; i += 1) if (bytes[i] !== record[start + i]) return false;
  return true;
}
