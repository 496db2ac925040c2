import type { OutputUnit, Schema, SchemaDraft, Validator } from '@cfworker/json-schema';
import { syntaxCause } from '../../base/text/secret-text.ts';
import { isSchemaKey, releasedKeyOf, schemaName } from '../../domain/settings/special-keys.ts';

// The web UI checks by the same rules, so nothing here needs Node.js or gRPC.

const schemaLimits = {
  /** Concurrent schema reads per write. */
  readsMax: 64,
  /** How many leading path segments of a key may have a schema. */
  depthMax: 8,
  /** Violations listed in one error. */
  faultsMax: 20,
} as const;

export interface NewValue {
  readonly key: string;
  readonly value: Uint8Array;
}

/**
 * Describes the schema violations in these values; undefined if there are none.
 *
 * @param schemaAt Reads a key with a schema; undefined: there is none.
 * @internal
 */
export async function schemaFaults(
  values: readonly NewValue[],
  schemaAt: (key: string) => Promise<Uint8Array | undefined>,
): Promise<string | undefined> {
  const faults: string[] = [];
  const below = new Map<string, NewValue[]>();
  for (const { key, value: bytes } of values) {
    // A gradual release's next value must be valid too.
    const value = { key: releasedKeyOf(key) ?? key, value: bytes };
    if (isSchemaKey(value.key)) faults.push(...(await faultsOfSchema(value)));
    else {
      for (const prefix of prefixesOf(value.key)) {
        const known = below.get(prefix);
        if (known === undefined) below.set(prefix, [value]);
        else known.push(value);
      }
    }
  }
  const groups = [...below];
  // Limit concurrency: a large import has thousands of prefixes.
  for (let from = 0; from < groups.length; from += schemaLimits.readsMax) {
    await Promise.all(
      groups.slice(from, from + schemaLimits.readsMax).map(async ([prefix, written]) => {
        const schema = await schemaAt(`${prefix}${schemaName}`);
        if (schema !== undefined) for (const fault of await faultsOf(written, prefix, schema)) faults.push(fault);
      }),
    );
  }
  if (faults.length === 0) return undefined;
  const shown = faults.slice(0, schemaLimits.faultsMax);
  const more = faults.length - shown.length;
  return [...shown, ...(more > 0 ? [`and ${more} more`] : [])].join('; ');
}

/**
 * Also returns undefined if the member rejects the read: a writer may lack permission to read other keys, and an
 * invalid key is rejected when it is written.
 * @internal
 */
export async function readSchema(read: () => Promise<Uint8Array | undefined>): Promise<Uint8Array | undefined> {
  try {
    return await read();
  } catch (error) {
    const { reason } = error as { readonly reason?: unknown };
    if (reason === 'PERMISSION_DENIED' || reason === 'INVALID_FIELD') return undefined;
    throw error;
  }
}

/** @internal */
export { isSchemaKey };

/** For `web/db/url`: '', `web/` and `web/db/`. */
function prefixesOf(key: string): string[] {
  const parts = key.split('/').slice(0, -1).slice(0, schemaLimits.depthMax);
  return ['', ...parts.map((_, i) => `${parts.slice(0, i + 1).join('/')}/`)];
}

async function faultsOfSchema({ key, value }: NewValue): Promise<string[]> {
  const library = await load();
  try {
    const text = textOf(value);
    validatorOf(library, text)({});
    checkTypes(JSON.parse(text));
    return [];
  } catch (error) {
    return [`${key} is not a JSON Schema: ${causeOf(error)}`];
  }
}

function causeOf(error: unknown): string {
  return error instanceof SyntaxError ? syntaxCause(error.message) : (error as Error).message;
}

const knownTypes = ['array', 'boolean', 'integer', 'null', 'number', 'object', 'string'];
/** Keywords with values, not schemas. */
const valueKeywords = ['const', 'default', 'enum', 'examples'];
/** Keywords with schemas under names that the user has chosen. */
const nameKeywords = ['$defs', 'definitions', 'dependentSchemas', 'patternProperties', 'properties'];

/** @throws TypeError for a type that JSON Schema does not know: no value would ever fit. */
function checkTypes(part: unknown, isOfNames = false): void {
  if (typeof part !== 'object' || part === null) return;
  for (const [name, value] of Object.entries(part) as [string, unknown][]) {
    if (isOfNames) checkTypes(value);
    else if (name === 'type') {
      const wrong = [value].flat().find((type) => !knownTypes.includes(type as string));
      if (wrong !== undefined) throw new TypeError(`"type" must be one of ${knownTypes.join(', ')}`);
    } else if (!valueKeywords.includes(name)) checkTypes(value, nameKeywords.includes(name));
  }
}

interface Library {
  readonly Validator: typeof Validator;
}

/** Loads the validator lazily: most clusters have no schema. */
function load(): Promise<Library> {
  return import('@cfworker/json-schema');
}

function validatorOf(library: Library, text: string): (instance: unknown) => OutputUnit[] {
  const schema = JSON.parse(text) as Schema | boolean;
  if (typeof schema !== 'boolean' && (typeof schema !== 'object' || schema === null || Array.isArray(schema))) {
    throw new TypeError('it must be an object');
  }
  const validator = new library.Validator(schema, draftOf(schema), false);
  return (instance) => validator.validate(instance).errors;
}

function draftOf(schema: Schema | boolean): SchemaDraft {
  const { $schema = '' } = typeof schema === 'boolean' ? {} : schema;
  if ($schema.includes('draft-04')) return '4';
  if ($schema.includes('draft-07') || $schema.includes('draft-06')) return '7';
  return $schema.includes('2019-09') ? '2019-09' : '2020-12';
}

async function faultsOf(written: readonly NewValue[], prefix: string, schema: Uint8Array): Promise<string[]> {
  const place = `${prefix}${schemaName}`;
  const library = await load();
  try {
    const validate = validatorOf(library, textOf(schema));
    const texts = written.map(({ key, value }) => [key.slice(prefix.length), textOf(value)] as const);
    // Values are text. If the schema requires another type, the value is parsed as JSON.
    const json = texts.map(([name, text]) => [name, parsed(text)] as const);
    const asText = brokenKeywords(validate(Object.fromEntries(texts)));
    const asJson = brokenKeywords(validate(Object.fromEntries(json)));
    const values = new Map<string, unknown>(texts);
    for (const [name, value] of json) if (isMeantAsJson(asText.get(name), asJson.get(name))) values.set(name, value);
    const faults = validate(Object.fromEntries(values));
    // Keys are written one by one, so constraints on the whole object, such as `required`, are ignored.
    const ofValues = faults.filter(({ instanceLocation }) => values.has(pathOf(instanceLocation)[0] ?? ''));
    // Report only the innermost violation, not those of the enclosing values.
    const outer = new Set(ofValues.map(({ instanceLocation: inner }) => inner.slice(0, inner.lastIndexOf('/'))));
    return ofValues
      .filter(({ instanceLocation }) => !outer.has(instanceLocation))
      .map((fault) => {
        const [name = '', ...inner] = pathOf(fault.instanceLocation);
        return `${[`${prefix}${name}`, ...inner].join(' > ')}: ${reasonOf(fault)} (${place})`;
      });
  } catch (error) {
    return [`${place} cannot be used: ${causeOf(error)}`];
  }
}

/** The keywords that each value violates, excluding violations in nested values. */
function brokenKeywords(faults: readonly OutputUnit[]): ReadonlyMap<string, ReadonlySet<string>> {
  const broken = new Map<string, Set<string>>();
  for (const { instanceLocation, keyword } of faults) {
    const [name = '', ...inner] = pathOf(instanceLocation);
    if (inner.length === 0) broken.set(name, (broken.get(name) ?? new Set()).add(keyword));
  }
  return broken;
}

/** Keywords that can require a string. All others, such as `maximum`, ignore values of other types. */
const choosingKeywords = ['type', 'enum', 'const', 'not', 'anyOf', 'oneOf', 'if'];

/** Whether to validate a value as parsed JSON rather than as a string. Usually `type` decides. */
function isMeantAsJson(asText: ReadonlySet<string> = new Set(), asJson: ReadonlySet<string> = new Set()): boolean {
  if (asText.has('type')) return true;
  if (choosingKeywords.some((keyword) => asJson.has(keyword))) return false;
  return asText.size === 0 || asText.has('enum') || asText.has('const');
}

function textOf(bytes: Uint8Array): string {
  return new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes);
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** `#/db~1url/port`: the key `db/url`, and a field of its value. */
function pathOf(location: string): string[] {
  const parts = location.split('/').slice(1);
  return parts.map((part) => decodeURIComponent(part).replaceAll('~1', '/').replaceAll('~0', '~'));
}

function reasonOf({ error, keyword }: OutputUnit): string {
  if (keyword === 'false') return 'is not allowed by the schema';
  const [, wanted] = keyword === 'type' ? (/Expected (.+)\.$/.exec(error) ?? []) : [];
  // The errors for numbers begin with the value, which may be secret.
  return wanted === undefined ? error.replace(/^-?\d\S* |\.$/g, '') : `must be of type ${wanted.replaceAll('"', '')}`;
}
