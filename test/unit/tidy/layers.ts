import { assert, must } from '../../../src/base/assert.ts';
import type { SourceFile } from '../../kit/project/source-text.ts';
import { importsOf, sourceFolder } from '../../kit/project/project.ts';

/** A folder whose subfolders are layered. */
export type Root = 'src' | 'test/kit';

/** Which subfolder of a root may import which, as docs/ARCHITECTURE.md says. */
export type Layers = {
  readonly root: Root;
  /** The layer of each subfolder; 'side' for folders outside the layers. */
  readonly layerOf: ReadonlyMap<string, number | 'side'>;
  /** Allowed imports besides lower layers. A side folder may import only these. */
  readonly named: ReadonlyMap<string, ReadonlySet<string>>;
};

const tableHeaders: Readonly<Record<Root, string>> = {
  src: '| layer | folder | may import |',
  'test/kit': '| layer | folder of the kit | may import |',
};

/** Reads the table of a root; throws if it is missing or malformed. */
export function readLayers(markdown: string, root: Root = 'src'): Layers {
  const tableHeader = tableHeaders[root];
  const lines = markdown.split('\n');
  const start = lines.findIndex((line) => line.startsWith(tableHeader));
  assert(start !== -1, `docs/ARCHITECTURE.md has no table that begins with "${tableHeader}"`);
  const layerOf = new Map<string, number | 'side'>();
  const named = new Map<string, ReadonlySet<string>>();
  for (let i = start + 2; lines[i]?.startsWith('|') === true; i++) {
    const [, layer = '', folderCell = '', importCell = ''] = must(lines[i], 'row').split('|');
    const folder = must(quotedNames(folderCell)[0], `folder in row ${i + 1}`);
    assert(/^(?:\d+|side)$/.test(layer.trim()), `layer of ${folder} is "${layer.trim()}", expected a number or "side"`);
    layerOf.set(folder, layer.trim() === 'side' ? 'side' : Number(layer));
    named.set(folder, new Set(quotedNames(importCell)));
  }
  assert(layerOf.size > 0, 'the table of layers is empty');
  return { root, layerOf, named };
}

/** True for the folders that must take time, randomness and process state from `src/base/system-*.ts`. */
export function isSimulated(layers: Layers, folder: string): boolean {
  const layer = layers.layerOf.get(folder);
  return folder === 'client' || (typeof layer === 'number' && layer <= 4);
}

/** Reports imports that go up, sideways, or out of the root. The test kit may also import from src/. */
export function layerViolations(files: readonly SourceFile[], layers: Layers): string[] {
  const { root } = layers;
  return files.flatMap((file) => {
    const from = folderIn(root, file.path);
    if (!file.path.startsWith(`${root}/`)) return [];
    if (from === undefined || !layers.layerOf.has(from)) {
      return [`${file.path}: its folder has no row in the table of layers of docs/ARCHITECTURE.md`];
    }
    return importsOf(file).flatMap(({ target, specifier, line }) => {
      if (target === undefined) return [];
      const where = `${file.path}:${line}: imports ${specifier}`;
      const to = folderIn(root, target);
      // package.json is imported for the version, which is data, not code.
      if (specifier.endsWith('/package.json')) return [];
      if (root === 'test/kit' && target.startsWith('src/')) return [];
      if (to === undefined) return [`${where}, which is outside ${root}/`];
      return to === from || mayImport(layers, from, to) ? [] : [`${where}, but ${from} may not import ${to}`];
    });
  });
}

/** Reports each import that closes a cycle of files, also one of types alone. */
export function importCycles(files: readonly SourceFile[]): string[] {
  const imports = new Map(files.map((file) => [file.path, importsOf(file).flatMap(({ target }) => target ?? [])]));
  const visit = (path: string, importers: readonly string[]): string[] => {
    if (importers.includes(path)) return [[...importers.slice(importers.indexOf(path)), path].join(' -> ')];
    const targets = imports.get(path) ?? [];
    imports.delete(path);
    return targets.flatMap((target) => visit(target, [...importers, path]));
  };
  return files.flatMap(({ path }) => visit(path, []));
}

/** `core/raft` for src/core/raft/raft-core.ts; undefined outside the root. */
function folderIn(root: Root, path: string): string | undefined {
  if (root === 'src') return sourceFolder(path);
  return path.startsWith(`${root}/`) ? /^([^/]+)\//.exec(path.slice(root.length + 1))?.[1] : undefined;
}

function mayImport(layers: Layers, from: string, to: string): boolean {
  const [group = ''] = to.split('/');
  if ([to, group].some((name) => layers.named.get(from)?.has(name))) return true;
  const fromLayer = layers.layerOf.get(from);
  const toLayer = layers.layerOf.get(to);
  return typeof fromLayer === 'number' && typeof toLayer === 'number' && toLayer < fromLayer;
}

function quotedNames(cell: string): string[] {
  return [...cell.matchAll(/`([^`]+)`/g)].map((match) => must(match[1], 'quoted name'));
}
