import type { CliContext } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { bytesOf } from '../input-file.ts';

export interface ValueFlags {
  readonly file?: string;
}

/** The server's size limit for one value. */
const valueBytesMax = 512 * 1024;

/** The value that a command was given: as an argument, after `--`, in a file, or on standard input for `-`. */
export async function givenValue(
  value: string | undefined,
  { file }: ValueFlags,
  [behind, ...more]: readonly string[] = [],
  { io, output }: CliContext,
): Promise<Uint8Array> {
  const given = [value, file, behind].filter((each) => each !== undefined);
  if (given.length !== 1 || more.length > 0) {
    const message = given.length === 0 ? 'the value is missing' : 'there is more than one value';
    const hint = 'write one after the key, or --file FILE, or - for standard input';
    throw new CliError(exitCodes.usage, message, hint, { field: 'value' });
  }
  const [source = ''] = given;
  if (source !== '-' && file === undefined) return Buffer.from(source);
  if (behind !== undefined) return Buffer.from(behind);
  const bytes = await bytesOf(source, io, valueBytesMax, () => {
    const hint = 'store it elsewhere, and keep a reference to it here';
    return new CliError(exitCodes.usage, `the value has more than ${valueBytesMax / 1024} KiB`, hint, {
      field: 'value',
    });
  });
  const newline = 0x0a;
  // `echo` appends a newline, which would break a password.
  if (source === '-' && bytes.indexOf(newline) === bytes.length - 1 && bytes.length > 0) {
    output.message("note: the value ends with a newline, as `echo` writes it; printf '%s' writes none");
  }
  return bytes;
}
