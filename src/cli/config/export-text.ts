import { Document, Pair, Scalar, YAMLMap } from 'yaml';
import type { ConfigEntry } from '../../client/config/config-types.ts';
import { isText } from './config-text.ts';
import { envValue } from './env-text.ts';
import { exactFlagsOf } from './entry-flags.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { type KeyFormat, valueFields } from './key-file.ts';
import type { FileKey } from './key-parts.ts';

/** Docker's line length limit, including the newline. */
const dockerLineBytesMax = 65_536;

export type ExportedEntry = ConfigEntry & Pick<FileKey, 'unchecked'>;

/** Serializes keys so that `import` reads back the same values. @param prefix Stripped from the key names. */
export function exportText(entries: readonly ExportedEntry[], format: KeyFormat, prefix: string): string {
  const named = entries.map((entry) => [entry.key.slice(prefix.length), entry] as const);
  if (format === 'env' || format === 'docker')
    return named.map(([name, entry]) => envLine(name, entry, format)).join('');
  if (format === 'json') {
    const values = named.map(([name, entry]) => [name, needsMarks(entry) ? marked(entry) : entry.text]);
    return `${JSON.stringify(Object.fromEntries(values), null, 2)}\n`;
  }
  const map = new YAMLMap();
  for (const [name, entry] of named) {
    const value = needsMarks(entry) ? marks(entry) : yamlText(entry.text);
    map.items.push(new Pair(yamlText(name), value));
  }
  const document = new Document();
  document.contents = map;
  return document.toString({ lineWidth: 0 });
}

function needsMarks({ flags, secret, unchecked, value }: ExportedEntry): boolean {
  return secret || unchecked || flags !== 0 || !isText(value);
}

function marked(entry: ExportedEntry): Readonly<Record<string, string | number | boolean>> {
  const { base64, flags, secret, unchecked, value } = valueFields;
  const exact = exactFlagsOf(entry);
  return {
    ...(isText(entry.value) ? { [value]: entry.text } : { [base64]: Buffer.from(entry.value).toString('base64') }),
    ...(entry.secret ? { [secret]: true } : {}),
    ...(entry.flags === 0 ? {} : { [flags]: typeof exact === 'bigint' ? String(exact) : exact }),
    ...(entry.unchecked ? { [unchecked]: true } : {}),
  };
}

function marks(entry: ExportedEntry): YAMLMap {
  const map = new YAMLMap();
  for (const [name, value] of Object.entries(marked(entry))) {
    map.items.push(new Pair(new Scalar(name), typeof value === 'string' ? yamlText(value) : new Scalar(value)));
  }
  return map;
}

/** Omits quotes only where every YAML parser reads a string. */
function yamlText(text: string): Scalar<string> {
  const scalar = new Scalar(text);
  // A block that begins or ends with white space is read in more than one way.
  const isBlock = /^\S[^]*\n/.test(text) && !/[^\P{C}\n\t]|\s\n|[^\S\n]$/u.test(text);
  // YAML 1.1 reads some words as true or false.
  const isPlain = /^[A-Za-z/][\w./-]*$/.test(text) && !/^(?:y|n|yes|no|on|off)$/i.test(text);
  scalar.type = isPlain ? 'PLAIN' : isBlock ? 'BLOCK_LITERAL' : 'QUOTE_DOUBLE';
  return scalar;
}

function envLine(name: string, entry: ConfigEntry, format: 'env' | 'docker'): string {
  const reject = (why: string): never => {
    const file = format === 'env' ? 'a .env file' : 'a file for `docker run --env-file`';
    const hint = `leave out --format ${format}, or choose other keys with --prefix`;
    throw new CliError(exitCodes.usage, `${entry.key} cannot be put in ${file}: ${why}`, hint, { field: 'format' });
  };
  if (!/^[A-Za-z_][\w.-]*$/.test(name)) reject(`"${name}" is not a valid variable name`);
  if (!isText(entry.value)) reject('its value is binary');
  if (format === 'docker') {
    const line = `${name}=${entry.text}\n`;
    if (/[\r\n]/.test(entry.text)) reject('its value has more than one line');
    if (Buffer.byteLength(line) > dockerLineBytesMax) reject(`a line has at most ${dockerLineBytesMax} bytes`);
    return line;
  }
  const value = envValue(entry.text);
  if (value === undefined) reject('parsers disagree about the quotes, backslashes or line endings in its value');
  return `${name}=${value}\n`;
}
