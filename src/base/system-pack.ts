// The executable holds the files of the package in one asset: a header, an index in JSON, and their bytes.
import { closeSync, openSync, readFileSync, readSync, writeSync } from 'node:fs';

export const packAsset = 'pack';

/** The header holds the pack's offset in the executable and the length of the index. */
const numberBytes = 4;
const headBytes = 2 * numberBytes;

type Place = readonly [name: string, start: number, length: number];

export function packOf(files: readonly (readonly [name: string, content: Buffer])[]): Buffer {
  let end = 0;
  const places = files.map(([name, { length }]): Place => [name, (end += length) - length, length]);
  const index = Buffer.from(JSON.stringify(places));
  const head = Buffer.alloc(headBytes);
  head.writeUInt32BE(index.length, numberBytes);
  return Buffer.concat([head, index, ...files.map(([, content]) => content)]);
}

/** Writes the pack's offset within `file` into its header. */
export function writePackOffset(file: string, pack: Buffer): void {
  const position = readFileSync(file).indexOf(pack);
  if (position < 0) throw new Error(`${file} does not hold its pack in one piece`);
  const number = Buffer.alloc(numberBytes);
  number.writeUInt32BE(position);
  const descriptor = openSync(file, 'r+');
  writeSync(descriptor, number, 0, numberBytes, position);
  closeSync(descriptor);
}

export class Pack {
  readonly #mapped: Buffer;
  readonly #file: string;
  /** Header and index. */
  readonly #head: Buffer;
  readonly #places: readonly Place[];

  /** @param file The executable, of which `mapped` is a part. */
  constructor(mapped: Buffer, file: string) {
    this.#mapped = mapped;
    this.#file = file;
    this.#head = mapped.subarray(0, headBytes + mapped.readUInt32BE(numberBytes));
    this.#places = JSON.parse(this.#head.toString('utf8', headBytes)) as Place[];
  }

  get names(): string[] {
    return this.#places.map(([name]) => name);
  }

  /** Do not write into the result: it may be memory of the executable. */
  read(name: string): Buffer {
    const place = this.#places.find(([each]) => each === name);
    if (place === undefined) throw new Error(`the executable has no file ${name}`);
    const [start, length] = [this.#head.length + place[1], place[2]];
    return this.#copy(start, length) ?? this.#mapped.subarray(start, start + length);
  }

  /**
   * Mapped pages (12 MB) would stay resident, whereas a copy is freed. Returns undefined if the file cannot be read (no
   * /proc) or is a different one (a loader started the program).
   */
  #copy(start: number, length: number): Buffer | undefined {
    let descriptor: number | undefined;
    try {
      descriptor = openSync(this.#file, 'r');
      const position = this.#head.readUInt32BE(0);
      const head = readAt(descriptor, position, this.#head.length);
      return head?.equals(this.#head) === true ? readAt(descriptor, position + start, length) : undefined;
    } catch {
      return undefined;
    } finally {
      if (descriptor !== undefined) closeSync(descriptor);
    }
  }
}

function readAt(descriptor: number, position: number, length: number): Buffer | undefined {
  const bytes = Buffer.allocUnsafe(length);
  return readSync(descriptor, bytes, 0, length, position) === length ? bytes : undefined;
}
