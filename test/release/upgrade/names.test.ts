// Pins the public names of the four libraries. `REWRITE=1` records new names, but never accepts a removal.
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { publicModules } from '../../../scripts/build/public-modules.ts';
import { membersOf } from '../../../scripts/generate/docs-api/public-members.ts';
import { type Declaration, SourceModule } from '../../../scripts/generate/docs-api/source-module.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { root } from '../../kit/project/project.ts';
import { releases } from './releases.ts';

const timeout = 400_000;
const require = createRequire(import.meta.url);
const entryPoints = { rollcall: 'client/index', 'rollcall/grpc': 'client/grpc', 'rollcall/testkit': 'testkit/index' };

function run(file: string, ...args: string[]): string {
  return execFileSync(file, args, { cwd: root, encoding: 'utf8', timeout });
}

function linesOf(text: string): string[] {
  return text.split('\n').filter((line) => line !== '');
}

function expectPinned(language: string, names: readonly string[]): void {
  const path = join(root, `test/golden/names-${language}.txt`);
  const read = (): string[] => linesOf(readFileSync(path, 'utf8'));
  if (process.env['REWRITE'] === '1') {
    const all = new Set([...(existsSync(path) ? read() : []), ...names]);
    writeFileSync(path, [...all].toSorted().join('\n') + '\n');
  }
  const pinned = read();
  expect(without(pinned, names), 'removed names').toEqual([]);
  expect(without(names, pinned), 'new names; record them with REWRITE=1').toEqual([]);
}

function without(names: readonly string[], others: readonly string[]): string[] {
  const known = new Set(others);
  return names.filter((name) => !known.has(name));
}

/** What programs can import from a build at run time. */
function builtExports(folder: string): string[] {
  const modules = readdirSync(join(folder, 'dist/client')).filter((file) => file.endsWith('.js'));
  const entries = Object.values(entryPoints).map((path) => `${path}.cjs`);
  return [
    ...modules.map((file) => `client/${file}`),
    ...entries.filter((path) => existsSync(join(folder, 'dist', path))),
  ]
    .map((path) => `dist/${path}`)
    .flatMap((path) => [path, ...Object.keys(require(join(folder, path)) as object).map((name) => `${path} ${name}`)]);
}

/** The members of a declaration, and those of the classes that its fields lead to, such as `client.access.roles`. */
function memberPaths(declaration: Declaration, prefix: string): string[] {
  return membersOf(declaration).flatMap(({ kind, module, name, type }) => {
    const inner = kind === 'field' && declaration.node.type === 'ClassDeclaration' ? module.find(type) : undefined;
    const path = `${prefix}.${name}`;
    return inner?.node.type === 'ClassDeclaration' ? [path, ...memberPaths(inner, path)] : [path];
  });
}

function exportsOf(path: string): readonly Declaration[] {
  return SourceModule.at(join(root, 'src', path)).exports();
}

it.each(releases)('the TypeScript library has every module and export of $name', ({ folder }) => {
  const released = builtExports(folder);
  expect(released).toContain('dist/client/client.js RollcallClient');
  expect(without(released, builtExports(root))).toEqual([]);
});

it('TypeScript', () => {
  const declared = Object.entries(entryPoints).flatMap(([entry, path]) =>
    exportsOf(`${path}.ts`).flatMap((each) => [`${entry} ${each.name}`, ...memberPaths(each, `${entry} ${each.name}`)]),
  );
  const moduleTypes = Object.entries(publicModules)
    .filter(([name]) => existsSync(join(root, `dist/client/types/client/${name}.d.ts`)))
    .flatMap(([name, path]) =>
      exportsOf(`client/${path}`).map((each) => `dist/client/types/client/${name}.d.ts ${each.name}`),
    );
  expectPinned('typescript', [...builtExports(root), ...declared, ...moduleTypes]);
});

it('Go', { timeout }, () => {
  const program = join(import.meta.dirname, 'names/main.go');
  const packages = readdirSync(join(root, 'clients/go'), { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && !['internal', 'tools'].includes(entry.name))
    .map(({ name }) => `clients/go/${name}`);
  expectPinned('go', linesOf(run('go', 'run', program, 'clients/go', ...packages)));
});

it('Python', () => {
  const program = join(import.meta.dirname, 'names/main.py');
  expectPinned('python', linesOf(run('python3', program, 'clients/python/src/rollcall_client')));
});

it('Java and its starter', { timeout }, () => {
  const out = new Scratch().path;
  run('make', '--silent', '-C', 'clients/java', 'package', `OUT=${out}`, 'MVN_FLAGS=--offline');
  const classes = ['client', 'spring-boot-starter'].flatMap((module) => {
    const folder = join(root, 'clients/java', module, 'target/classes');
    const files = readdirSync(folder, { recursive: true, encoding: 'utf8' });
    return files.filter((file) => file.endsWith('.class')).map((file) => join(folder, file));
  });
  // Members keep their signatures: the JVM links by them.
  const names: string[] = [];
  let owner: string | undefined;
  for (const line of linesOf(run('javap', '-protected', ...classes))) {
    if (line.endsWith('{')) {
      owner = /^public .*?(?:class|interface) ([\w.$]+)/.exec(line)?.[1];
      if (owner !== undefined) names.push(owner);
    } else if (owner !== undefined && line.endsWith(';')) {
      names.push(`${owner} ${line.replaceAll(/\b(?:public|final|synchronized) |\bjava\.lang\.|;/g, '').trim()}`);
    }
  }
  expectPinned('java', names);
});
