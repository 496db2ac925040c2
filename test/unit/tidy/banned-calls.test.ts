import { describe, expect, it } from 'vitest';
import { bannedCalls } from './banned-calls.ts';
import { readLayers } from './layers.ts';
import { readText } from '../../kit/project/project.ts';
import { sourceFile } from '../../kit/project/source-text.ts';

const layers = readLayers(readText('docs/ARCHITECTURE.md'));

function complaints(path: string, text: string): string[] {
  return bannedCalls([sourceFile(path, text)], layers);
}

describe('bannedCalls', () => {
  it.each([
    ['src/core/storage/a.ts', 'const t = Date.now();', /"Date.now" .*Clock/],
    ['src/core/storage/a.ts', 'const t = new Date();', /Clock/],
    ['src/core/storage/a.ts', 'const t = new Date;', /Clock/],
    ['src/core/storage/a.ts', 'const t = Date();', /Clock/],
    ['src/registry/api/a.ts', 'performance.now();', /monotonicMs/],
    ['src/core/watch/a.ts', 'setTimeout(f, 1);', /setTimer/],
    ['src/core/watch/a.ts', 'globalThis.setInterval(f, 1);', /setTimer/],
    ['src/core/transport/a.ts', 'setImmediate(f);', /nextTurn/],
    ['src/client/a.ts', 'Math.random();', /Random/],
    ['src/client/a.ts', 'crypto.randomUUID();', /Random/],
    ['src/core/replica/a.ts', 'process.hrtime.bigint();', /system-\*/],
    ['src/core/replica/a.ts', "process['env'];", /system-\*/],
    ['src/base/bytes.ts', 'process.env;', /system-\*/],
    ['src/core/storage/a.ts', "import { setTimeout as wait } from 'node:timers/promises'; wait(1);", /Clock/],
    ['src/core/storage/a.ts', "import { performance as p } from 'node:perf_hooks';", /Clock/],
    ['src/registry/api/a.ts', "import { status } from '@grpc/grpc-js';", /frontends\/grpc/],
    ['src/registry/api/a.ts', "import { createServer } from 'node:http';", /frontends\/http/],
    ['src/frontends/grpc/a.ts', 'process.env;', /src\/server/],
    ['src/cli/a.ts', 'console.log(1);', /process.stdout/],
    ['src/cli/a.ts', 'f(x as any);', /unknown/],
    ['test/a.ts', 'f(x as any);', /unknown/],
    ['src/registry/api/a.ts', "export * from './b.ts';", /barrel/],
    ['src/core/raft/a.ts', 'async function f() {}', /host/],
    ['src/core/raft/a.ts', 'let p: Promise<void>;', /host/],
    ['src/core/raft/a.ts', "import { readFileSync } from 'node:fs';", /src\/base and/],
    ['src/core/raft/a.ts', 'Math.log2(x);', /to the last bit/],
    ['src/core/state-machine/a.ts', 'Math.min(x, y);', /integers/],
    ['src/core/state-machine/a.ts', 'a.localeCompare(b);', /code unit/],
    ['src/core/state-machine/a.ts', 'a.toLowerCase();', /Unicode/],
    ['src/core/state-machine/a.ts', 'new Date(0);', /ticks or from the command/],
    ['src/core/state-machine/a.ts', "import { createHash } from 'node:crypto';", /src\/base and/],
  ])('rejects in %s: %s', (path, text, complaint) => {
    expect(complaints(path, text)[0] ?? '').toMatch(complaint);
  });

  it.each([
    ['src/base/system-clock.ts', "import { performance } from 'node:perf_hooks'; performance.now(); setTimeout(f, 1);"],
    ['src/base/system-random.ts', "import { randomFillSync } from 'node:crypto'; randomFillSync(x);"],
    ['src/core/storage/a.ts', '// Date.now() and process.env\nconst text = "Math.random() setTimeout()";'],
    ['src/core/storage/a.ts', 'const shown = new Date(wallMs).toISOString();'],
    ['src/core/storage/a.ts', "import { createHash } from 'node:crypto';"],
    ['src/core/transport/a.ts', "import { Client } from '@grpc/grpc-js';"],
    ['src/core/raft/a.ts', 'Math.min(a, Math.max(b, Math.imul(c, Math.floor(d / 2))));'],
    ['src/frontends/grpc/a.ts', 'setTimeout(f, 1); process.memoryUsage();'],
    ['src/server/a.ts', 'process.env;'],
    ['src/server/telemetry/a.ts', 'process.stdout.isTTY;'],
    ['test/raft/a.test.ts', 'console.log(Date.now());'],
  ])('accepts in %s: %s', (path, text) => {
    expect(complaints(path, text)).toEqual([]);
  });

  it('reports the file and line', () => {
    expect(complaints('src/core/raft/a.ts', '\n\nawait x;')).toEqual([
      expect.stringMatching(/^src\/core\/raft\/a\.ts:3: "await"/),
    ]);
  });
});
