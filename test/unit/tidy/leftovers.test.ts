import { describe, expect, it } from 'vitest';
import { dependencyFaults, packageOf } from './dependencies.ts';
import { sourceFile } from '../../kit/project/source-text.ts';
import { bannedWordsIn, lockfileHosts } from './words.ts';

describe('bannedWordsIn', () => {
  // The samples are assembled at run time, so that this file passes the check itself.
  it.each([
    `// ${'TO'}DO: later`,
    `${'FIX'}ME`,
    `${'XX'}X`,
    `// @ts-${'ignore'}`,
    `// @ts-${'nocheck'}`,
    `/* eslint-${'disable'} */`,
    `// oxlint-${'disable'}-next-line no-empty`,
    `cd /${'work'}/main`,
    `see https://${'registry'}.example.org/pino`,
    `see http://${'npmjs'}.mirror.example/pino`,
  ])('rejects %j', (text) => {
    expect(bannedWordsIn('docs/a.md', `first line\n${text}`)).toEqual([expect.stringMatching(/^docs\/a\.md:2: /)]);
  });

  it.each([
    'a service registry, see https://example.org/rollcall',
    'lib/work/main.ts',
    `// oxlint-${'disable'}-next-line no-empty -- a client that is gone needs no answer`,
    '@ts-expect-error',
  ])('accepts %j', (text) => {
    expect(bannedWordsIn('docs/a.md', text)).toEqual([]);
  });
});

describe('lockfileHosts', () => {
  it('rejects an address in package-lock.json', () => {
    expect(lockfileHosts('{\n"version": "1.0.0",\n"resolved": "https://example.org/a.tgz"\n}')).toHaveLength(1);
    expect(lockfileHosts('{ "version": "1.0.0", "integrity": "sha512-a" }')).toEqual([]);
  });
});

describe('dependencyFaults', () => {
  const use = sourceFile('src/a/b.ts', "import { pino } from 'pino';\nimport fs from 'node:fs';");
  const testUse = sourceFile('test/a/b.test.ts', "import { it } from 'vitest';");
  const reasons = '| `pino` | logs |\n| `vitest` | tests |';
  const dependencies = { pino: '1.0.0' };
  const devDependencies = { vitest: '4.0.0' };

  it('accepts dependencies that are pinned, used and documented', () => {
    expect(dependencyFaults([use, testUse], { dependencies, devDependencies }, reasons)).toEqual([]);
  });

  it.each([
    ['a range', [use, testUse], { dependencies: { pino: '^1.0.0' }, devDependencies }, reasons, /one exact version/],
    ['no use', [testUse], { dependencies, devDependencies }, reasons, /nothing imports pino/],
    ['no reason', [use, testUse], { dependencies, devDependencies }, '| `vitest` | tests |', /no reason for pino/],
    ['no declaration', [use, testUse], { dependencies: {}, devDependencies }, reasons, /pino is no dependency/],
    [
      'a development package in src',
      [use, testUse, sourceFile('src/a/c.ts', "import { it } from 'vitest';")],
      { dependencies, devDependencies },
      reasons,
      /src\/a\/c\.ts:1: vitest is no dependency/,
    ],
  ])('rejects %s', (_name, files, manifest, architecture, complaint) => {
    expect(dependencyFaults(files, manifest, architecture)).toEqual([expect.stringMatching(complaint)]);
  });

  it('extracts the package name from an import specifier', () => {
    expect(['@grpc/grpc-js/build/x.js', 'fs', './a.ts', 'vitest/node'].map(packageOf)).toEqual([
      '@grpc/grpc-js',
      undefined,
      undefined,
      'vitest',
    ]);
  });
});
