import { accessSync, constants, existsSync } from 'node:fs';
import { withoutJsonComments } from '../config/json-text.ts';
import { expiryWarning } from '../../domain/security/certificate-age.ts';
import { StorageError } from '../../domain/errors.ts';
import type { FileProblem } from '../../base/text/file-text.ts';
import { FileError, textOf } from '../../base/text/file-text.ts';
import { SystemClock } from '../../base/system-clock.ts';
import { readYaml } from '../../base/text/yaml-text.ts';
import type { FileKey } from '../../gateway/start-files.ts';
import type { MemberConfig } from '../../server/config/config.ts';
import { counted } from '../../base/text/quantities.ts';
import { groupBy } from './batches.ts';
import { type Declarations, parseDeclarations, readDeclarations, sections, warningsOf } from './declarations.ts';
import type { CliIo } from '../context.ts';
import { instanceFields } from './apply-file.ts';

type FileKind = 'member' | 'instances' | 'gateway' | 'sync';

export interface Checked {
  /** Null if its keys do not identify a kind. */
  readonly kind: FileKind | null;
  /** A human-readable summary of the file. */
  readonly content: string;
  readonly problems: readonly FileProblem[];
  readonly warnings: readonly FileProblem[];
}

export interface CheckContext {
  readonly workingDirectory: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Default namespace for instances. */
  readonly namespace: string;
}

/** Reads a file as `serve`, `apply`, `gateway` or `sync` would, depending on its keys. */
export async function checkFile(bytes: Uint8Array, file: string, surroundings: CheckContext): Promise<Checked> {
  let kind: Checked['kind'] = null;
  try {
    const text = textOf(bytes, file);
    kind = await kindOf(text, file);
    if (kind === 'member') return await checkMember(text, file, surroundings);
    if (kind === 'gateway') return await checkGateway(text, file, surroundings);
    if (kind === 'sync') return await checkSync(text, file, surroundings);
    return summaryOf(await parseDeclarations(text, file, surroundings));
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    return { kind, content: '', problems: error.problems, warnings: [] };
  }
}

async function kindOf(text: string, file: string): Promise<FileKind> {
  const { gatewaySchema } = await import('../../gateway/config.ts');
  const { syncSchema } = await import('../../sync/config.ts');
  const { configSchema } = await import('../../server/config/config-schema.ts');
  const groups = readYaml(withoutJsonComments(text, file), file).flatMap(({ value }) => value);
  const keys = groups.flatMap((group) => (typeof group === 'object' && group !== null ? Object.keys(group) : []));
  const count = (known: readonly string[]): number => keys.filter((key) => known.includes(key)).length;
  const members = count(Object.keys(configSchema.shape));
  const instances = count([...sections, 'documents', ...instanceFields]);
  const gateway = count(Object.keys(gatewaySchema.shape));
  // Member and gateway files share some keys. In a tie, the file counts as a member's.
  if (gateway > Math.max(members, instances) && !keys.includes('registries')) return 'gateway';
  if (count(Object.keys(syncSchema.shape)) > Math.max(members, instances)) return 'sync';
  if (members !== instances) return members > instances ? 'member' : 'instances';
  const what =
    'is for neither `rollcall serve` nor `apply`, `gateway` or `sync`; write the keys of a member (memberId, ...), ' +
    'of objects (instances, policies, settings, roles), of a gateway (services, ...) or of a sync (registries)';
  throw new FileError([{ file, line: 0, field: '', text: what }]);
}

async function checkMember(text: string, file: string, surroundings: CheckContext): Promise<Checked> {
  const { memberConfigOf } = await import('../../server/config/config.ts');
  const { workingDirectory, environment } = surroundings;
  const config = memberConfigOf(text, file, workingDirectory, environment);
  const content = `configuration of member ${config.memberId}, data in ${config.dataDirectory}`;
  const { problems, warnings } = await checkCertificate(config, file);
  const { auditProblem, backupProblem, dataProblem } = await import('../../server/config/output-paths.ts');
  // Only warnings: the configuration may be for another machine or user.
  const unwritten = [
    ['dataDirectory', dataProblem(config.dataDirectory)],
    ['audit.file', auditProblem(config.audit.file, config.dataDirectory)],
    ['backup.directory', backupProblem(config.backup.directory)],
  ].flatMap(([field = '', text]) => (text === undefined ? [] : [{ file, line: 0, field, text }]));
  const { loginFileErrors } = await import('../../server/login/login-files.ts');
  const loginFiles = config.login === undefined ? [] : await loginFileErrors(config.login);
  const unread = loginFiles.map(({ field, problem }) => ({ file, line: 0, field, text: problem }));
  const issuerFiles = config.issuers.flatMap(({ keys: { ca, from, tokenFile } }) => [ca, tokenFile, from]);
  return {
    kind: 'member',
    content,
    problems,
    warnings: [
      ...config.warnings,
      ...warnings,
      ...unwritten,
      ...unread,
      ...missingFiles(file, { 'auth.jwt': issuerFiles }),
    ],
  };
}

/** Only warnings, because the configuration may be for another machine. */
function missingFiles(
  file: string,
  pathsByField: Readonly<Record<string, readonly (string | undefined)[]>>,
): FileProblem[] {
  return Object.entries(pathsByField).flatMap(([field, paths]) => {
    const missing = paths.filter((path) => path?.startsWith('/') === true && !existsSync(path));
    return [...new Set(missing)].map((path) => ({ file, line: 0, field, text: `${path} does not exist` }));
  });
}

async function checkCertificate(
  { tls, memberId }: MemberConfig,
  file: string,
): Promise<Pick<Checked, 'problems' | 'warnings'>> {
  if (tls === undefined) return { problems: [], warnings: [] };
  const { validityOf } = await import('../../server/tls/tls-files.ts');
  const problemsOf = (text: string): FileProblem[] => [{ file, line: 0, field: 'tls', text }];
  try {
    const trouble = expiryWarning(await validityOf(tls, memberId), new SystemClock().wallMs());
    return {
      problems: [],
      warnings: trouble === undefined ? [] : problemsOf(`the certificate ${trouble.problem}; ${trouble.next}`),
    };
  } catch (error) {
    if (!(error instanceof StorageError)) throw error;
    return { problems: problemsOf(error.message), warnings: [] };
  }
}

async function checkGateway(
  text: string,
  file: string,
  { environment, workingDirectory }: CheckContext,
): Promise<Checked> {
  const { gatewayConfigOf } = await import('../../gateway/config.ts');
  const { startProblem } = await import('../../gateway/start-files.ts');
  const config = gatewayConfigOf(text, file, workingDirectory, environment);
  const { callers, registry, remotes, services, tls } = config;
  const paths: Record<FileKey, readonly string[]> = {
    tls: [tls.certificate, tls.key],
    registry: [registry.ca, registry.certificate, registry.key, registry.tokenFile],
    callers: Object.values(callers).map(({ tokenFile }) => tokenFile),
    remotes: Object.values(remotes).flatMap(({ ca, tokenFile }) => [ca, tokenFile]),
    services: Object.values(services).flatMap(({ protoFiles }) => protoFiles),
  };
  const problems: FileProblem[] = [];
  for (const key of Object.keys(paths) as FileKey[]) {
    const problem = paths[key].every((path) => path === '' || isReadable(path)) && (await startProblem(config, key));
    if (problem) problems.push({ file, line: 0, field: '', text: problem });
  }
  const content = `configuration of a gateway for ${counted(Object.keys(services).length, 'service')}`;
  return { kind: 'gateway', content, problems, warnings: missingFiles(file, paths) };
}

/** The gateway may run as a user who can read more. */
function isReadable(path: string): boolean {
  try {
    accessSync(path, constants.R_OK);
    return true;
  } catch {
    return false;
  }
}

async function checkSync(
  text: string,
  file: string,
  { environment, workingDirectory }: CheckContext,
): Promise<Checked> {
  const { syncConfigOf } = await import('../../sync/config.ts');
  const { registries } = syncConfigOf(text, file, workingDirectory, environment);
  const warnings = registries.flatMap(({ ca, certificate, key, name, passwordFile, tokenFile }) =>
    missingFiles(file, { [`registries.${name}`]: [ca, certificate, key, passwordFile, tokenFile] }),
  );
  const content = `configuration of a sync with ${registries.map(({ name }) => name).join(', ')}`;
  return { kind: 'sync', content, problems: [], warnings };
}

/** Reads a folder as `apply` would. Returns a result for each file with a mistake, or else one for the folder. */
export async function checkFolder(
  folder: string,
  io: CliIo,
  namespace: string,
): Promise<(Checked & { readonly file: string })[]> {
  try {
    const warnings: FileProblem[] = [];
    const declarations = await readDeclarations([folder], io, { namespace, onBlank: (each) => warnings.push(each) });
    return [{ file: folder, ...summaryOf(declarations, warnings) }];
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    return groupBy(error.problems, ({ file }) => file).map((problems) => {
      return { file: problems[0].file, kind: 'instances', content: '', problems, warnings: [] };
    });
  }
}

function summaryOf(declarations: Declarations, warnings: readonly FileProblem[] = []): Checked {
  const { enforcement, instances, policies, roles, settings } = declarations;
  const parts = [
    instances.length > 0 && counted(instances.length, 'instance'),
    policies.length > 0 && counted(policies.length, 'policy', 'policies'),
    settings.length > 0 && counted(settings.length, 'setting'),
    roles.length > 0 && counted(roles.length, 'role'),
    enforcement.length > 0 && 'enforcement',
  ];
  const content = `${parts.filter(Boolean).join(', ') || 'nothing'} for \`rollcall apply\``;
  return { kind: 'instances', content, problems: [], warnings: [...warnings, ...warningsOf(declarations)] };
}
