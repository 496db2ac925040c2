import * as z from 'zod';
import { checkLimits } from '../../domain/limits/check-limits.ts';
import { listOf } from '../../base/checked-list.ts';
import type { FileProblem } from '../../base/text/file-text.ts';
import { FileError } from '../../base/text/file-text.ts';
import { unknownKeyHint } from '../../base/text/nearest-name.ts';
import type { Path, YamlDocument } from '../../base/text/yaml-text.ts';
import { formatYamlPath } from '../../base/text/yaml-text.ts';
import { ClientError } from '../../client/client-error.ts';
import { checkInstanceId, checkNamespace } from '../../client/input-checks.ts';
import { encodedSpec } from '../../client/session/session-operations.ts';
import type { Endpoint, HealthCheck, InstanceInput } from '../../client/types.ts';
import { applyLimits } from './apply-limits.ts';
import { parseHealth } from '../instances/health-option.ts';
import { parseEndpoint } from '../values.ts';

/** An instance and its place in a file. */
export interface Declared {
  readonly instance: InstanceInput & { readonly namespace: string };
  readonly file: string;
  readonly line: number;
  /** The line of one of its fields. */
  readonly lineOf: (field: Path) => number;
  /** Its path in the document: `instances[2]`, or empty for a document that is one instance. */
  readonly path: string;
}

const text = () => z.string({ error: 'write a text' });
const name = (pattern: RegExp, alphabet: string) =>
  text().regex(pattern, { error: ({ input }) => `is ${JSON.stringify(input)}; write 1 to 128 of ${alphabet}` });

const whole = (min: number, max: number) => {
  const error = `write a whole number, ${min} to ${max}`;
  return z.int({ error }).min(min, { error }).max(max, { error });
};

const endpointKeys = z.strictObject(
  { name: text(), protocol: text(), address: text(), port: whole(1, 65_535) },
  { error: 'write name=protocol://host:port, or name, protocol, address and port' },
);

const checkKeys = z.strictObject(
  {
    kind: z.enum(['tcp', 'http', 'grpc', 'ttl', 'host'], { error: 'write tcp, http, grpc, ttl or host' }),
    endpoint: text().optional(),
    path: text().optional(),
    port: whole(1, 65_535).optional(),
    method: text().optional(),
    headers: z
      .array(z.strictObject({ name: text(), value: text() }, { error: 'write name and value' }), {
        error: 'write a list, such as [{ name: X-Token, value: abc }]',
      })
      .optional(),
    body: text().optional(),
    grpcService: text().optional(),
    host: text().optional(),
    tls: z.boolean({ error: 'write true or false' }).optional(),
    tlsName: text().optional(),
    intervalMs: whole(1_000, 3_600_000).optional(),
    timeoutMs: whole(100, 60_000).optional(),
    rise: whole(1, 100).optional(),
    fall: whole(1, 100).optional(),
    awaitsPass: z.boolean({ error: 'write true or false' }).optional(),
    removeAfterMs: whole(60_000, 31_536_000_000).optional(),
  },
  { error: 'write e.g. http:/healthz, or kind, path and others' },
);

/** Accepts a string or an equivalent mapping. Errors refer to the form that was used. */
function textOrKeys<T>(
  textOf: (written: unknown) => string | undefined,
  parse: (text: string) => T,
  keys: z.ZodType<T>,
) {
  return z.unknown().transform((written, context): T => {
    const asText = textOf(written);
    if (asText !== undefined) {
      try {
        return parse(asText);
      } catch (error) {
        context.addIssue({ code: 'custom', message: error instanceof Error ? error.message : String(error) });
        return z.NEVER;
      }
    }
    const parsed = keys.safeParse(written);
    if (parsed.success) return parsed.data;
    for (const issue of parsed.error.issues) {
      context.issues.push({ ...issue, path: [...issue.path], input: written } as z.core.$ZodRawIssue);
    }
    return z.NEVER;
  });
}

/** `z.record` would drop the key `__proto__`. */
const metadata = z
  .preprocess(
    (written) => (written instanceof Object && !Array.isArray(written) ? new Map(Object.entries(written)) : written),
    z.map(z.string(), text(), { error: 'write keys with their values, such as { role: primary }' }),
  )
  .transform((pairs) => Object.fromEntries(pairs));

const endpoint = textOrKeys<Endpoint>(
  (written) => (typeof written === 'string' ? written : pairAsText(written)),
  parseEndpoint,
  endpointKeys,
);

/** YAML parses the list item `main: http://10.0.0.7:80` as a mapping with one key. */
function pairAsText(written: unknown): string | undefined {
  const [pair, ...more] = Object.entries(Object(written) as object);
  const [name, value] = pair ?? [];
  return more.length === 0 && typeof value === 'string' && value.includes('://') ? `${name}:${value}` : undefined;
}

const check = textOrKeys<HealthCheck>(
  (written) => (typeof written === 'string' ? written : undefined),
  parseHealth,
  checkKeys as z.ZodType<HealthCheck>,
);

const instanceSchema = z.strictObject(
  {
    namespace: name(/^[a-z0-9.-]{1,128}$/, 'a-z, 0-9, "-" and "."').optional(),
    service: name(/^[a-z0-9._-]{1,128}$/, 'a-z, 0-9, "-", "." and "_"'),
    id: text(),
    endpoints: listOf(endpoint, {
      other: 'write a list, such as [main=http://10.0.0.7:80]',
      empty: 'is empty; write 1 to 16',
      max: 16,
      tooMany: 'has too many elements; write 1 to 16',
    }),
    version: text().optional(),
    weight: whole(0, 1_000_000).optional(),
    tags: listOf(text(), {
      other: 'write a list, such as [blue, canary]',
      max: 64,
      tooMany: 'has too many elements; write at most 64',
    }).optional(),
    metadata: metadata.optional(),
    region: text().optional(),
    zone: text().optional(),
    status: z
      .enum(['starting', 'up', 'draining', 'down'], { error: 'write starting, up, draining or down' })
      .optional(),
    check: check.optional(),
    moreChecks: listOf(check, {
      other: 'write a list, such as [tcp, http:/healthz]',
      max: checkLimits.moreMax,
      tooMany: `has too many elements; write at most ${checkLimits.moreMax}`,
    }).optional(),
    consul: text().optional(),
  },
  { error: 'write an instance, with service, id and endpoints' },
);
export const instanceFields = Object.keys(instanceSchema.shape);

/** A document, or a part of one. */
interface Part {
  readonly file: string;
  readonly path: Path;
  readonly value: unknown;
  /** For instances that name none. */
  readonly namespace: string;
}

/** Reads one instance, or a list of them, which may be under `instances`. Adds everything that is wrong to `problems`. */
export function readInstances(document: YamlDocument, part: Part, problems: FileProblem[]): Declared[] {
  const declared: Declared[] = [];
  for (const { path, raw } of instancesOf(document, part, problems)) {
    const result = instanceSchema.safeParse(raw);
    const wrong = result.success
      ? namesWrong(withNamespace(result.data, part.namespace))
      : problemsOf(result.error, raw, (field) => document.quoted([...path, ...field]));
    for (const { path: field, text: what } of wrong) problems.push(document.problem([...path, ...field], what));
    if (!result.success || wrong.length > 0) continue;
    const instance = withNamespace(result.data, part.namespace);
    const lineOf = (field: Path): number => document.lineOf([...path, ...field]);
    declared.push({ instance, file: part.file, line: lineOf([]), lineOf, path: formatYamlPath(path) });
  }
  return declared;
}

/** @throws FileError if an instance is declared twice. */
export function checkUnique(declared: readonly Declared[]): void {
  const seen = new Map<string, Declared>();
  const problems: FileProblem[] = [];
  for (const each of declared) {
    const { namespace, service, id } = each.instance;
    const key = `${namespace}/${service}/${id}`;
    const before = seen.get(key);
    if (before === undefined) {
      seen.set(key, each);
      continue;
    }
    const what = `${key} is already declared at ${before.file}:${before.line}; use another id, or remove one of them`;
    problems.push({ file: each.file, line: each.line, field: each.path, text: what });
  }
  if (problems.length > 0) throw new FileError(problems);
  const { instancesMax } = applyLimits;
  const [first] = declared;
  if (first === undefined || declared.length <= instancesMax) return;
  const what = `${declared.length} instances are declared, at most ${instancesMax} are allowed; apply them in parts`;
  throw new FileError([{ file: first.file, line: 0, field: '', text: what }]);
}

/** Runs the server's validation on the instances locally. */
export async function rejectionsOf(declared: readonly Declared[]): Promise<FileProblem[]> {
  const { specRejectionOf } = await import('../../server/member-rules.ts');
  return declared.flatMap(({ instance, file, lineOf, path }): FileProblem[] => {
    const rejection = specRejectionOf(encodedSpec(instance));
    if (rejection === undefined) return [];
    const field = [path, rejection.field].filter((part) => part !== '').join('.');
    return [{ file, line: lineOf(pathOf(rejection.field)), field, text: rejection.text }];
  });
}

/** `endpoints[0].address` */
function pathOf(field: string): Path {
  return [...field.matchAll(/\[(\d+)\]|[^.[]+/g)].map(([part, index]) => (index === undefined ? part : Number(index)));
}

interface RawInstance {
  readonly path: Path;
  readonly raw: unknown;
}

function instancesOf(document: YamlDocument, { path, value }: Part, problems: FileProblem[]): RawInstance[] {
  if (Array.isArray(value)) return value.map((raw: unknown, i) => ({ path: [...path, i], raw }));
  if (typeof value !== 'object' || value === null) {
    problems.push(document.problem(path, 'write an instance, or a list of them under `instances`'));
    return [];
  }
  if (!('instances' in value)) return [{ path, raw: value }];
  const { instances } = value;
  if (!Array.isArray(instances)) {
    problems.push(document.problem([...path, 'instances'], 'write a list'));
    return [];
  }
  const isDiscovered = 'schema' in value && value.schema === 'rollcall.discover.v1';
  return instances.map((raw: unknown, i) => ({
    path: [...path, 'instances', i],
    raw: isDiscovered ? declaredPart(raw) : raw,
  }));
}

/** Drops the server-assigned fields that `discover` prints, such as the incarnation. */
function declaredPart(found: unknown): unknown {
  if (typeof found !== 'object' || found === null) return found;
  return Object.fromEntries(Object.entries(found).filter(([field]) => instanceFields.includes(field)));
}

interface FieldProblem {
  readonly path: Path;
  readonly text: string;
}

/** @param quoted Builds the message for a number or boolean where a string is required. */
function problemsOf(error: z.ZodError, raw: unknown, quoted: (path: Path) => string): FieldProblem[] {
  return error.issues.flatMap((issue): FieldProblem[] => {
    const path = issue.path.map((part) => (typeof part === 'number' ? part : String(part)));
    if (issue.code === 'unrecognized_keys') {
      return issue.keys.map((key) => ({ path: [...path, key], text: unknownField(path, key) }));
    }
    const value = path.reduce<unknown>((node, part) => (Object(node) as Record<string | number, unknown>)[part], raw);
    const wantsText = issue.code === 'invalid_type' && issue.expected === 'string';
    if (wantsText && (typeof value === 'number' || typeof value === 'boolean')) return [{ path, text: quoted(path) }];
    const state = value === undefined ? 'is missing; ' : value === null ? 'is empty; ' : '';
    return [{ path, text: `${state}${issue.message}` }];
  });
}

function unknownField(path: Path, key: string): string {
  if (path.includes('headers')) return 'is not a field of a header; write name and value';
  if (path[0] === 'check' || path[0] === 'moreChecks')
    return `is not a field of a check; ${unknownKeyHint(key, Object.keys(checkKeys.shape))}`;
  if (path.length > 0) return `is not a field of an endpoint; ${unknownKeyHint(key, Object.keys(endpointKeys.shape))}`;
  return `is not a field of an instance; ${unknownKeyHint(key, instanceFields)}`;
}

function withNamespace(parsed: z.output<typeof instanceSchema>, namespace: string): Declared['instance'] {
  const given = Object.fromEntries(Object.entries(parsed).filter(([, value]) => value !== undefined));
  return { namespace, ...given } as Declared['instance'];
}

/** Runs the client's name validation, and returns the problems with their paths. */
function namesWrong({ namespace, id }: Declared['instance']): FieldProblem[] {
  const checks: readonly (readonly [string, () => void])[] = [
    ['namespace', () => checkNamespace('', namespace)],
    ['id', () => checkInstanceId('', id)],
  ];
  return checks.flatMap(([field, check]) => {
    try {
      check();
      return [];
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      return [{ path: [field], text: error.message.replace(/^: /, '') }];
    }
  });
}
