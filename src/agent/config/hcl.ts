import { once } from 'node:events';
import { createRequire } from 'node:module';
import { Worker } from 'node:worker_threads';
import { packagePath } from '../../base/package-path.ts';
import { readPackageFile } from '../../base/system-files.ts';

const main = `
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

/**
 * Converts each HCL text to a JSON object, or to an error message. The parser takes 20 MiB and sets global variables,
 * so it runs in a short-lived thread.
 */
export async function hclToJson(texts: readonly string[]): Promise<readonly string[]> {
  if (texts.length === 0) return [];
  const isBundled = !import.meta.url.endsWith('.ts');
  const path = isBundled ? packagePath('dist/cli/hcl.cjs') : createRequire(import.meta.url).resolve('js-hcl-parser');
  // Passed as source text, since a worker in the single executable cannot `require` files.
  const source = new Uint8Array(readPackageFile(path));
  const worker = new Worker(main, {
    eval: true,
    execArgv: [],
    workerData: { source, texts },
    transferList: [source.buffer],
  });
  const [results] = (await once(worker, 'message').finally(() => void worker.terminate())) as [readonly string[]];
  return results;
}
