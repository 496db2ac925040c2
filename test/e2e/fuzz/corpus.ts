// The requests in corpus.txt and the example of each method. The fuzzer sends them both unchanged and mutated.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CorpusEntry } from '../../kit/fuzz/cases.ts';
import { loadMethods } from '../../kit/fuzz/proto-methods.ts';
import { allMethods } from '../../../src/registry/api/methods/all.ts';
import { requests } from '../../kit/support/api/methods.ts';

const { own, drawn } = loadMethods();
const methods = own.map(({ name }) => name);
const examples: readonly CorpusEntry[] = allMethods
  .filter(({ path }) => drawn.some((method) => method.path === path))
  .map(({ name, rpc }) => ({ method: rpc, name: `example of ${name}`, messages: [Buffer.from(requests[name])] }));

export const corpus: readonly CorpusEntry[] = readFileSync(join(import.meta.dirname, 'corpus.txt'), 'utf8')
  .split('\n')
  .filter((line) => line !== '' && !line.startsWith('#'))
  .map((line) => entryOf(line))
  .flatMap((entry) => methodsOf(entry.method).map((method) => ({ ...entry, method })))
  .concat(examples);

/** Expands `*` and `* except METHOD`. */
function methodsOf(pattern: string): string[] {
  const [included, excluded] = pattern.split(' except ');
  return included === '*' ? methods.filter((method) => method !== excluded) : [pattern];
}

function entryOf(line: string): CorpusEntry {
  const [method, name, messages] = line.split(' | ');
  if (method === undefined || name === undefined || messages === undefined) throw new Error(`corpus: ${line}`);
  return { method, name, messages: messages.split(' ').map((text) => bytesOf(text, name)) };
}

/** `0a0b(2200)*3;` is 0a0b220022002200; `-` is an empty message. */
function bytesOf(text: string, name: string): Buffer {
  if (text === '-') return Buffer.alloc(0);
  const parts = [...text.matchAll(/\(([0-9a-f]+)\)\*(\d+);|([0-9a-f]+)/g)];
  if (parts.map(([whole]) => whole).join('') !== text) throw new Error(`corpus: ${name}: ${text} is not hex`);
  return Buffer.concat(
    parts.map(([, repeated, count, plain]) =>
      repeated === undefined
        ? Buffer.from(plain ?? '', 'hex')
        : Buffer.alloc((repeated.length / 2) * Number(count), Buffer.from(repeated, 'hex')),
    ),
  );
}
