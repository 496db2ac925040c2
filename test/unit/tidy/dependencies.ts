import { builtinModules } from 'node:module';
import { importsOf } from '../../kit/project/project.ts';
import type { SourceFile } from '../../kit/project/source-text.ts';

/** The dependency sections of package.json. */
export type Manifest = {
  readonly dependencies: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly devDependencies: Readonly<Record<string, string>>;
};

const exactVersion = /^\d+\.\d+\.\d+(?:-[\w.]+)?$/;

/** Packages that the code does not import because something else loads them, by name. */
const loadedByName: ReadonlySet<string> = new Set([
  '@fontsource-variable/inter',
  '@grpc/grpc-js-xds',
  '@koromix/koffi-linux-arm64',
  '@koromix/koffi-linux-x64',
  '@types/dns-packet',
  'pino-pretty',
  'postject',
  'protobufjs',
  '@biomejs/biome',
  '@types/node',
  '@types/node-zookeeper-client',
  'js-hcl-parser',
  'knip',
  'koffi',
  'oxc-parser',
  'oxlint',
  'oxlint-tsgolint',
  'protobufjs-cli',
  'tsx',
  'typescript',
]);

/** The build puts these into the files of dist/: they are not installed with the package, and src/ may import them. */
const bundled: ReadonlySet<string> = new Set([
  '@bufbuild/protobuf',
  '@cfworker/json-schema',
  '@dagrejs/dagre',
  '@peculiar/x509',
  'commander',
  'diff',
  '@kubernetes/client-node',
  '@opentelemetry/api',
  '@opentelemetry/core',
  '@opentelemetry/exporter-trace-otlp-proto',
  '@opentelemetry/resources',
  '@opentelemetry/sdk-trace',
  'jose',
  'jsonc-parser',
  'openid-client',
  'lucide-preact',
  'node-zookeeper-client',
  'pino',
  'pino-pretty',
  'preact',
  'prom-client',
  'properties-file',
  're2js',
  'reflect-metadata',
  'uplot',
  'yaml',
  'zod',
]);

/** The package a specifier names, or undefined for a file or a module of Node. */
export function packageOf(specifier: string): string | undefined {
  if (specifier.startsWith('.') || specifier.startsWith('node:')) return undefined;
  const parts = specifier.split('/');
  const name = specifier.startsWith('@') ? parts.slice(0, 2).join('/') : (parts[0] ?? '');
  return builtinModules.includes(name) ? undefined : name;
}

/** Reports packages that are unpinned, undeclared, unused, or have no reason in the docs. */
export function dependencyFaults(
  files: readonly SourceFile[],
  { dependencies, devDependencies, optionalDependencies }: Manifest,
  architecture: string,
): string[] {
  const complaints: string[] = [];
  const used = new Set<string>();
  for (const file of files) {
    const isShipped = file.path.startsWith('src/');
    for (const { specifier, line } of importsOf(file)) {
      const name = packageOf(specifier);
      if (name === undefined) continue;
      used.add(name);
      const isDeclared = dependencies[name] !== undefined || devDependencies[name] !== undefined;
      if (!isDeclared || (isShipped && dependencies[name] === undefined && !bundled.has(name)))
        complaints.push(`${file.path}:${line}: ${name} is no dependency of package.json`);
    }
  }
  for (const [name, version] of Object.entries({ ...dependencies, ...optionalDependencies, ...devDependencies })) {
    if (!exactVersion.test(version))
      complaints.push(`package.json: ${name} is "${version}", expected one exact version`);
    if (!used.has(name) && !loadedByName.has(name)) complaints.push(`package.json: nothing imports ${name}`);
    if (!architecture.includes(`| \`${name}\` |`)) {
      complaints.push(`docs/architecture/dependencies.md: the table of dependencies gives no reason for ${name}`);
    }
  }
  return complaints;
}
