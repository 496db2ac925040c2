import { describe, expect, it } from 'vitest';
import { importCycles, layerViolations, isSimulated, readLayers } from './layers.ts';
import { readText } from '../../kit/project/project.ts';
import { sourceFile } from '../../kit/project/source-text.ts';

const layers = readLayers(readText('docs/ARCHITECTURE.md'));

function violations(path: string, specifier: string): string[] {
  return layerViolations([sourceFile(path, `import { x } from '${specifier}';`)], layers);
}

describe('readLayers', () => {
  it('reads the table of docs/ARCHITECTURE.md', () => {
    expect(layers.layerOf.get('base')).toBe(0);
    expect(layers.layerOf.get('server')).toBe(6);
    expect(layers.layerOf.get('cli')).toBe('side');
    expect(layers.named.get('registry/routing')).toEqual(new Set(['registry/auth', 'registry/health']));
  });

  it('rejects a missing table and a non-numeric layer', () => {
    expect(() => readLayers('# Nothing')).toThrow(/no table/);
    expect(() => readLayers('| layer | folder | may import |\n|---|---|---|\n| x | `a` | |\n')).toThrow(/layer of a/);
  });
});

it('finds a cycle of imports, but not two paths to one file', () => {
  const file = (name: string, ...imported: string[]) =>
    sourceFile(`src/${name}.ts`, imported.map((each) => `import type { X } from './${each}.ts';`).join('\n'));
  expect(importCycles([file('a', 'b', 'c'), file('b', 'c'), file('c')])).toEqual([]);
  expect(importCycles([file('a', 'b'), file('b', 'c'), file('c', 'b')])).toEqual(['src/b.ts -> src/c.ts -> src/b.ts']);
});

describe('layerViolations', () => {
  it.each([
    ['src/core/replica/loop.ts', '../raft/core.ts'],
    ['src/registry/api/discover.ts', '../auth/rules.ts'],
    ['src/core/raft/core.ts', './log.ts'],
    ['src/client/client.ts', '../gen/rollcall.js'],
    ['src/cli/commands/serve.ts', '../../server/member.ts'],
    ['src/server/member.ts', '../daemon/telemetry/log.ts'],
    ['src/server/member.ts', 'pino'],
  ])('lets %s import %s', (path, specifier) => {
    expect(violations(path, specifier)).toEqual([]);
  });

  it.each([
    ['src/core/raft/core.ts', '../storage/disk.ts', /raft may not import core\/storage/],
    ['src/core/raft/core.ts', '../state-machine/catalog.ts', /raft may not import core\/state-machine/],
    ['src/base/bytes.ts', '../gen/rollcall.js', /base may not import gen/],
    ['src/registry/auth/rules.ts', '../api/discover.ts', /auth may not import registry\/api/],
    ['src/client/client.ts', '../registry/api/types.ts', /client may not import registry\/api/],
    ['src/cli/main.ts', '../core/replica/replica.ts', /cli may not import core\/replica/],
    ['src/server/member.ts', '../cli/main.ts', /server may not import cli/],
    ['src/server/member.ts', '../../test/kit/project/cluster.ts', /outside src/],
    ['src/gateway/config.ts', '../server/config.ts', /gateway may not import server/],
    ['src/misc/a.ts', './b.ts', /no row in the table/],
  ])('rejects %s importing %s', (path, specifier, complaint) => {
    expect(violations(path, specifier)).toEqual([expect.stringMatching(complaint)]);
  });

  it('enforces the layers of the test kit', () => {
    const kit = readLayers(readText('docs/ARCHITECTURE.md'), 'test/kit');
    const inKit = (path: string, specifier: string): string[] =>
      layerViolations([sourceFile(path, `import { x } from '${specifier}';`)], kit);
    expect(inKit('test/kit/simulator/run/a.ts', '../../fakes/memory-disk.ts')).toEqual([]);
    expect(inKit('test/kit/fakes/a.ts', '../../../src/core/raft/raft-core.ts')).toEqual([]);
    expect(inKit('test/kit/fakes/a.ts', '../simulator/types.ts')).toEqual([
      expect.stringMatching(/fakes may not import simulator/),
    ]);
    expect(inKit('test/kit/fakes/a.ts', '../../raft/member.ts')).toEqual([expect.stringMatching(/outside test\/kit/)]);
  });

  it('leaves other tests and scripts alone', () => {
    expect(violations('test/raft/core.test.ts', '../../src/storage/disk.ts')).toEqual([]);
  });
});

describe('isSimulated', () => {
  it('holds for layers 0 to 4 and the client', () => {
    const folders = ['base', 'core/raft', 'registry/api', 'client', 'frontends/grpc', 'server', 'cli'];
    expect(folders.filter((folder) => isSimulated(layers, folder))).toEqual([
      'base',
      'core/raft',
      'registry/api',
      'client',
    ]);
  });
});
