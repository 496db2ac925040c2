import { readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Plugin } from 'esbuild';

/**
 * `runProgram` reads each byte as a character, and esbuild escapes strings but not regular expressions. The build must
 * have `metafile`.
 */
export const asciiOnly: Plugin = {
  name: 'ascii-only',
  setup: (build) => {
    build.onEnd(({ metafile }) => {
      for (const output of Object.keys(metafile?.outputs ?? {})) {
        const file = resolve(build.initialOptions.absWorkingDir ?? '', output);
        writeFileSync(file, readFileSync(file, 'utf8').replace(/[\u0080-\uffff]/g, escaped));
      }
    });
  },
};

function escaped(unit: string): string {
  return `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
