import { hostname } from 'node:os';
import type * as z from 'zod';
import type { FileProblem } from '../../base/text/file-text.ts';
import { FileError } from '../../base/text/file-text.ts';
import type { YamlDocument } from '../../base/text/yaml-text.ts';
import type { PartialConfig } from './config-checks.ts';
import { checkCrossFields, warningsOf } from './config-checks.ts';
import { problemsOf, readGroup, type ConfigProblem } from '../../daemon/config/config-document.ts';
import type { CheckedConfig } from './config-schema.ts';
import { configSchema } from './config-schema.ts';

export interface ParsedConfig {
  readonly config: CheckedConfig;
  readonly warnings: readonly FileProblem[];
  /** To report problems that depend on the environment. */
  readonly document: YamlDocument;
}

/**
 * Reads a member's configuration from the text of a YAML file. Reads no file and no environment.
 *
 * @param file Name of the file, for the messages.
 * @param hostName What `${HOSTNAME}` stands for.
 * @throws FileError with every problem at once, in the order of the lines.
 */
export function parseConfig(text: string, file: string, hostName: string = hostname()): ParsedConfig {
  const { document, raw } = readGroup(text, file, hostName, 'cluster-configs/single.yaml');
  const placed = (found: readonly ConfigProblem[]): FileProblem[] =>
    found.map((each) => document.problem(each.path, each.text)).sort((a, b) => a.line - b.line);
  const parsed = configSchema.safeParse(raw);
  const problems = parsed.success ? [] : problemsOf(parsed.error, document, configSchema);
  problems.push(...checkCrossFields(wellFormedParts(raw)));
  if (problems.length > 0 || !parsed.success) throw new FileError(placed(problems));
  return { config: parsed.data, warnings: placed(warningsOf(parsed.data)), document };
}

/** The individually valid keys, for cross-field validation. */
function wellFormedParts(raw: unknown): PartialConfig {
  const { shape } = configSchema;
  const { auth, memberId, insecure, initialMembers, listen, raft, tls } = raw as Readonly<Record<string, unknown>>;
  const top = partsOf(configSchema.pick({ memberId: true, insecure: true }), { memberId, insecure });
  const members: readonly unknown[] = Array.isArray(initialMembers) ? initialMembers : [];
  return {
    ...top,
    auth: shape.auth.safeParse(auth).data,
    initialMembers: members.map((member) => partsOf(shape.initialMembers.def.element, member)),
    listen: partsOf(shape.listen, listen),
    raft: partsOf(shape.raft.def.innerType, raft ?? {}),
    tls: partsOf(shape.tls.def.innerType, tls ?? {}),
  };
}

/** The valid keys of a group. */
function partsOf<Shape extends z.ZodRawShape>(
  schema: z.ZodObject<Shape>,
  raw: unknown,
): { [Key in keyof Shape]?: z.output<Shape[Key]> } {
  const parts: { [Key in keyof Shape]?: z.output<Shape[Key]> } = {};
  if (typeof raw !== 'object' || raw === null) return parts;
  for (const key of Object.keys(schema.shape) as (keyof Shape & string)[]) {
    const result = (schema.shape[key] as z.ZodType).safeParse((raw as Record<string, unknown>)[key]);
    if (result.success) parts[key] = result.data as z.output<Shape[typeof key]>;
  }
  return parts;
}
