import { createReadStream } from 'node:fs';
import { resolve } from 'node:path';
import type { CliContext } from '../context.ts';
import { fileReadError } from '../input-file.ts';

const chunkBytes = 256 * 1024;

/** The content of a file of any length, or of standard input for `-`. */
export async function* chunksOf(file: string, { io }: CliContext): AsyncGenerator<Uint8Array, void, undefined> {
  const path = resolve(io.workingDirectory, file);
  const source = file === '-' ? io.stdin() : createReadStream(path, { highWaterMark: chunkBytes });
  try {
    for await (const chunk of source as AsyncIterable<Buffer | string>)
      yield typeof chunk === 'string' ? Buffer.from(chunk) : chunk;
  } catch (error) {
    throw fileReadError(file, error);
  }
}
