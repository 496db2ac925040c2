import { readFile, stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { Readable } from 'node:stream';
import { applyLimits } from './apply/apply-limits.ts';
import type { CliIo } from './context.ts';
import { CliError, exitCodes } from './exit-codes.ts';

/** The content of a file that the user named, or of standard input for `-`. */
export async function bytesOf(
  file: string,
  io: CliIo,
  bytesMax: number,
  tooLarge: () => CliError = tooLargeToApply,
): Promise<Uint8Array> {
  if (file === '-') return readAll(io.stdin(), bytesMax, tooLarge);
  const path = resolve(io.workingDirectory, file);
  try {
    if ((await stat(path)).size > bytesMax) throw tooLarge();
    return await readFile(path);
  } catch (error) {
    if (error instanceof CliError) throw error;
    throw fileReadError(file, error);
  }
}

/** Converts a Node error from reading a user-specified file. */
export function fileReadError(file: string, error: unknown): CliError {
  return new CliError(exitCodes.usage, `${file} ${whyUnread(error)}`, 'name a file that can be read', {
    field: 'file',
  });
}

function whyUnread(error: unknown): string {
  const { code = '', message } = error as NodeJS.ErrnoException;
  if (code === 'ENOENT') return 'does not exist';
  if (code === 'EACCES') return 'cannot be read: permission denied';
  if (code === 'EISDIR') return 'is a directory';
  return `cannot be read: ${message}`;
}

async function readAll(stream: Readable, bytesMax: number, tooLarge: () => CliError): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of stream as AsyncIterable<Buffer | string>) {
    const part = Buffer.from(chunk);
    bytes += part.length;
    if (bytes > bytesMax) throw tooLarge();
    chunks.push(part);
  }
  return Buffer.concat(chunks);
}

function tooLargeToApply(): CliError {
  const message = `the files have more than ${applyLimits.bytesMax / 1024 / 1024} MiB in total`;
  return new CliError(exitCodes.usage, message, 'apply them one by one', { field: 'file' });
}
