// Reads the files of `rollcall apply`, and finds every mistake that needs no cluster.
import { FileError, type FileProblem, textOf } from '../../base/text/file-text.ts';
import { unknownKeyHint } from '../../base/text/nearest-name.ts';
import { type Path, readYaml, type YamlDocument } from '../../base/text/yaml-text.ts';
import { checkNamespace } from '../../client/input-checks.ts';
import { type ObjectKind, type ObjectName, objectText } from '../../domain/applied.ts';
import { wildcardWarnings } from '../../domain/security/role-rules.ts';
import { isGroup } from '../config/key-parts.ts';
import type { CliIo } from '../context.ts';
import { bytesOf } from '../input-file.ts';
import { checkUnique, type Declared, readInstances, rejectionsOf } from './apply-file.ts';
import { applyLimits } from './apply-limits.ts';
import { withoutJsonComments } from '../config/json-text.ts';
import { collect, Field, type Place } from './field.ts';
import { inputFilesOf } from './input-files.ts';
import { type DeclaredPolicy, readPolicy } from './policy-fields.ts';
import { type DeclaredEnforcement, type DeclaredRole, readEnforcement, readRole } from './role-fields.ts';
import { type DeclaredSetting, readSettings, schemaProblems } from './setting-fields.ts';

export interface Declarations {
  readonly instances: Declared[];
  readonly policies: DeclaredPolicy[];
  readonly settings: DeclaredSetting[];
  readonly roles: DeclaredRole[];
  /** At most one, if the files are valid. */
  readonly enforcement: DeclaredEnforcement[];
}

export interface ReadingOptions {
  readonly namespace: string;
  /** A file without any document is then a mistake even in a folder: a failed program may have written it. */
  readonly prune?: boolean | undefined;
  /** Accept files whose sections are all empty. */
  readonly allowEmpty?: boolean | undefined;
  /** Called for each file that only `prune` would reject. */
  readonly onBlank?: (problem: FileProblem) => void;
}

interface Reading {
  readonly declarations: Declarations;
  readonly problems: FileProblem[];
  readonly namespace: string;
  /** A dump is among the files. That of an empty cluster declares nothing. */
  hasDump?: true;
}

const otherSections = ['policies', 'settings', 'roles', 'enforcement'];
export const sections = ['instances', ...otherSections];
const instanceKeys = ['service', 'id', 'endpoints'];
const nothing = 'declares no instance; write instances, policies, settings or roles';
const blank = 'is empty, or has only comments, so --prune would remove its objects; check the program that wrote it';
const blankWarning = 'is empty, or has only comments, which `rollcall apply --prune` rejects; remove it';

/** @throws FileError with everything that is wrong. */
export async function readDeclarations(
  names: readonly string[],
  io: CliIo,
  options: ReadingOptions,
): Promise<Declarations> {
  const reading = startReading(options.namespace);
  let bytesLeft = applyLimits.bytesMax;
  for (const { file, isInFolder } of await inputFilesOf(names, io.workingDirectory)) {
    const bytes = await bytesOf(file, io, bytesLeft);
    bytesLeft -= bytes.length;
    await collect(reading.problems, async () => {
      const hasDocument = await readText(textOf(bytes, file), file, reading);
      if (!hasDocument && (options.prune || !isInFolder)) throw fileError(file, options.prune ? blank : nothing);
      if (!hasDocument) options.onBlank?.({ file, line: 0, field: '', text: blankWarning });
    });
  }
  return finish(reading, names[0] ?? '', options);
}

/** Like `readDeclarations`, for the text of one file. */
export async function parseDeclarations(text: string, file: string, options: ReadingOptions): Promise<Declarations> {
  const reading = startReading(options.namespace);
  await readText(text, file, reading);
  return finish(reading, file, options);
}

/** All that is declared, except instances. */
export function othersOf(declarations: Declarations): (ObjectName<ObjectKind | 'enforcement'> & Place)[] {
  const { enforcement, policies, roles, settings } = declarations;
  return [...policies, ...settings, ...roles, ...enforcement];
}

/** What is valid, but probably not meant. */
export function warningsOf({ roles }: Declarations): FileProblem[] {
  return roles.flatMap(({ problem, role }) => wildcardWarnings(role.identities).map(problem));
}

function startReading(namespace: string): Reading {
  const declarations = { instances: [], policies: [], settings: [], roles: [], enforcement: [] };
  return { declarations, problems: [], namespace };
}

function fileError(file: string, text: string): FileError {
  return new FileError([{ file, line: 0, field: '', text }]);
}

async function finish(
  { declarations, hasDump, problems }: Reading,
  file: string,
  options: ReadingOptions,
): Promise<Declarations> {
  const { instances, settings } = declarations;
  const others = othersOf(declarations);
  await collect(problems, () => checkUnique(instances));
  const seen = new Map<string, Place>();
  for (const each of others) {
    const name = objectText(each);
    const first = seen.get(name)?.problem('');
    if (first === undefined) seen.set(name, each);
    else problems.push(each.problem(`${name} is already declared at ${first.file}:${first.line}; remove one of them`));
  }
  // A member would find these only after it has applied earlier changes.
  const all = [...problems, ...(await rejectionsOf(instances)), ...(await schemaProblems(settings))];
  if (all.length > 0) throw new FileError(all);
  if (instances.length + others.length > 0 || options.allowEmpty || (hasDump && !options.prune)) return declarations;
  const everything = 'declares nothing, so --prune would remove all objects; if you mean that, add --allow-empty';
  throw fileError(file, options.prune ? everything : nothing);
}

/** Resolves with whether the text has a document. */
async function readText(given: string, file: string, reading: Reading): Promise<boolean> {
  const text = withoutJsonComments(given, file);
  const documents = readYaml(text, file);
  // Instances have numbers and flags. In the other sections, every scalar is the text that was written.
  let asWritten: YamlDocument[] | undefined;
  for (const [i, document] of documents.entries()) {
    if (document.value === null) continue;
    const written = (): YamlDocument => (asWritten ??= readYaml(text, file, true))[i] ?? document;
    const root = new Field(document, file);
    await collect(reading.problems, async () => {
      if (root.optional('schema')?.value !== 'rollcall.dump.v1') return readPart(document, written, file, [], reading);
      reading.hasDump = true;
      for (const part of root.required('documents').items('[{ settings: ... }]').keys()) {
        await readPart(document, written, file, ['documents', part], reading);
      }
    });
  }
  return documents.some(({ value }) => value !== null);
}

async function readPart(
  document: YamlDocument,
  written: () => YamlDocument,
  file: string,
  path: Path,
  reading: Reading,
): Promise<void> {
  const { declarations, problems } = reading;
  const partOf = (of: YamlDocument): Field => path.reduce((field, key) => field.required(key), new Field(of, file));
  const { value } = partOf(document);
  const addInstances = (namespace: string): void => {
    for (const each of readInstances(document, { file, path, value, namespace }, problems))
      declarations.instances.push(each);
  };
  const keys = isGroup(value) ? Object.keys(value) : [];
  const hasSections = keys.some((key) => sections.includes(key)) || !keys.some((key) => instanceKeys.includes(key));
  if (!isGroup(value) || !hasSections || value['schema'] === 'rollcall.discover.v1')
    return addInstances(reading.namespace);
  const part = partOf(keys.every((key) => key === 'instances') ? document : written());
  // As in Compose files, `x-` marks a place for anchors.
  for (const key of keys.filter((each) => each !== 'namespace' && !sections.includes(each) && !each.startsWith('x-'))) {
    const hint = unknownKeyHint(key, ['namespace', ...sections]);
    problems.push(part.required(key).place.problem(`is not a section of a file for \`rollcall apply\`; ${hint}`));
  }
  const given = part.optional('namespace');
  const namespace = given?.text() ?? reading.namespace;
  await given?.checked(() => checkNamespace('the name', namespace));
  if (keys.includes('instances')) addInstances(namespace);
  else if (!keys.some((key) => otherSections.includes(key)) && problems.length === 0) part.reject(nothing);
  await readOthers(part, { ...reading, namespace });
}

async function readOthers(part: Field, { declarations, namespace, problems }: Reading): Promise<void> {
  const eachItem = (section: string, example: string, read: (item: Field) => Promise<unknown>): Promise<void> =>
    collect(problems, async () => {
      for (const item of part.optional(section)?.items(example) ?? []) await collect(problems, () => read(item));
    });
  await eachItem('policies', '[{ service: web, warmUp: 90s }]', async (item) =>
    declarations.policies.push(...(await readPolicy(item, namespace))),
  );
  await eachItem('roles', '[{ name: web, allow: [register=web], for: [cert:web] }]', async (item) =>
    declarations.roles.push(await readRole(item)),
  );
  const [settings, enforcement] = [part.optional('settings'), part.optional('enforcement')];
  if (settings) await readSettings(settings, { namespace, problems, settings: declarations.settings });
  if (enforcement) await collect(problems, () => declarations.enforcement.push(readEnforcement(enforcement)));
}
