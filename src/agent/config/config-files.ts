import { once } from 'node:events';
import { readdir, readFile, stat } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { packagePath } from '../../base/package-path.ts';
import { readPackageFile } from '../../base/system-files.ts';
import { FileError, textOf } from '../../base/text/file-text.ts';
import { syntaxCause } from '../../base/text/secret-text.ts';
import { messageOf } from '../log.ts';

export interface ConfigFile {
  readonly file: string;
  readonly content: unknown;
}

const hclWorkerSource = `
const { parentPort, workerData: { source, texts } } = require('node:worker_threads');
const parser = { exports: {} };
new Function('module', 'exports', 'require', Buffer.from(source).toString())(parser, parser.exports, require);
parentPort.postMessage(texts.map((text) => {
  try {
    return parser.exports.parse(text);
  } catch (error) {
    return String(error);
  }
}));`;

export function fileError(file: string, text: string, line = 0): FileError {
  return new FileError([{ file, line, field: '', text }]);
}

/** @throws FileError */
export async function readText(file: string): Promise<string> {
  return textOf(await readable(file, readFile(file)), file);
}

/**
 * Parses the `.json` and `.hcl` files of each directory in alphabetical order, as Consul does.
 *
 * @throws FileError
 */
export async function readConfigFiles(directories: readonly string[]): Promise<readonly ConfigFile[]> {
  const texts: { readonly file: string; readonly text: string }[] = [];
  for (const directory of directories) {
    const names = await readable(directory, readdir(directory));
    for (const name of names.filter((each) => /\.(?:json|hcl)$/.test(each)).sort()) {
      const file = join(directory, name);
      if ((await readable(file, stat(file))).isFile()) texts.push({ file, text: await readText(file) });
    }
  }
  const hcl = texts.filter(({ file }) => file.endsWith('.hcl'));
  const converted = await hclToJson(hcl.map(({ text }) => text));
  return texts.map((each) => {
    const json = converted[hcl.indexOf(each)];
    if (json?.startsWith('{') === false) {
      const [, line = 0, message = json] = /At (\d+):\d+: (.*)/s.exec(json) ?? [];
      throw fileError(each.file, `invalid HCL: ${syntaxCause(message)}`, Number(line));
    }
    return { file: each.file, content: parsed(each.file, json ?? each.text) };
  });
}

function parsed(file: string, text: string): unknown {
  try {
    return text.trim() === '' ? {} : JSON.parse(text);
  } catch (error) {
    const [, at] = / JSON at position (\d+)/.exec(messageOf(error)) ?? [];
    const line = at === undefined ? 0 : text.slice(0, Number(at)).split('\n').length;
    throw fileError(file, `invalid JSON: ${syntaxCause(messageOf(error))}`, line);
  }
}

function readable<T>(path: string, reading: Promise<T>): Promise<T> {
  return reading.catch((error: unknown) => {
    throw fileError(path, `cannot be read: ${messageOf(error)}`);
  });
}

/**
 * Converts each HCL text to a JSON object, or to an error message. The parser takes 20 MiB and sets global variables,
 * so it runs in a short-lived thread.
 */
async function hclToJson(texts: readonly string[]): Promise<readonly string[]> {
  if (texts.length === 0) return [];
  const isBundled = !import.meta.url.endsWith('.ts');
  const path = isBundled ? packagePath('dist/cli/hcl.cjs') : createRequire(import.meta.url).resolve('js-hcl-parser');
  // Passed as source text, since a worker in the single executable cannot `require` files.
  const source = new Uint8Array(readPackageFile(path));
  const worker = new Worker(hclWorkerSource, {
    eval: true,
    execArgv: [],
    workerData: { source, texts },
    transferList: [source.buffer],
  });
  const [results] = (await once(worker, 'message').finally(() => void worker.terminate())) as [readonly string[]];
  return results;
}
