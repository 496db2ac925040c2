import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export interface BundledPackage {
  readonly name: string;
  readonly version: string;
  readonly licence: string;
  /** The contents of the licence file, or '' if there is none. */
  readonly text: string;
}

/** Code that a package contains under another licence than its own. */
const embedded: Readonly<Record<string, string>> = {
  'js-hcl-parser':
    "It contains HashiCorp's HCL parser under the Mozilla Public License 2.0 (https://mozilla.org/MPL/2.0/), whose " +
    'source is at https://github.com/hashicorp/hcl, and parts of Go and GopherJS under their BSD licences.',
};

/** The packages whose modules are among the inputs of a bundle, by name. */
export function packagesOf(root: string, inputs: Iterable<string>): readonly BundledPackage[] {
  const folders = new Set<string>();
  for (const input of inputs) {
    const [, folder] = /^(?:.*:)?(.*node_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(input) ?? [];
    if (folder !== undefined) folders.add(folder);
  }
  return [...folders].map((folder) => packageAt(join(root, folder))).sort((a, b) => (a.name < b.name ? -1 : 1));
}

export function packageAt(folder: string): BundledPackage {
  const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Readonly<Record<string, unknown>>;
  const file = readdirSync(folder).find((name) => /^licen[cs]e/i.test(name));
  return {
    name: String(manifest['name']),
    version: String(manifest['version']),
    licence: String(manifest['license']),
    text: file === undefined ? '' : readFileSync(join(folder, file), 'utf8').trim(),
  };
}

/** Builds the third-party licence notice for the bundled packages. */
export function noticeOf(packages: readonly BundledPackage[]): string {
  const parts = packages.map(({ name, version, licence, text }) =>
    [`${name} ${version} (${licence})`, embedded[name] ?? [], text].flat().join('\n\n'),
  );
  return ['Rollcall contains these packages.', ...parts].join(`\n\n${'-'.repeat(80)}\n\n`).concat('\n');
}
