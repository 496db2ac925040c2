import * as z from 'zod';
import { must } from '../../../src/base/assert.ts';
import { jsonDocuments } from '../../../src/cli/output/json-documents.ts';

const marker = /^<!-- The rest .+ -->\n/m;

/** docs/reference/json.md, with the part after its marker generated from the schemas of the commands. */
export function jsonPage(text: string): string {
  const found = must(marker.exec(text), 'the marker in json.md');
  return `${text.slice(0, found.index + found[0].length)}\n${printedDocuments()}`;
}

interface JsonSchema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly description?: string;
  readonly const?: unknown;
  readonly enum?: readonly string[];
  readonly items?: JsonSchema;
  readonly anyOf?: readonly JsonSchema[];
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: JsonSchema | false;
  readonly $defs?: Readonly<Record<string, JsonSchema>>;
}

/** A table for each document, then one for each part that they have in common. */
function printedDocuments(): string {
  const documents: string[] = [];
  const parts = new Map<string, JsonSchema>();
  for (const [name, schema] of Object.entries(jsonDocuments)) {
    const { $defs = {}, ...described } = z.toJSONSchema(schema) as JsonSchema;
    documents.push(tableOf(name, described));
    for (const [id, part] of Object.entries($defs)) parts.set(id, part);
  }
  const shared = [...parts].sort(([a], [b]) => (a < b ? -1 : 1)).map(([id, part]) => tableOf(id, part));
  return `## Documents\n\n${documents.join('\n')}\n## Parts\n\n${shared.join('\n')}`;
}

function tableOf(name: string, schema: JsonSchema): string {
  const title = `### \`${name}\`\n`;
  if (schema.anyOf !== undefined) return `${title}\nOne of ${schema.anyOf.map(typeOf).join(', ')}.\n`;
  // Each document has `schema`, which holds its name: the page says so once.
  const fields = Object.entries(schema.properties ?? {}).filter(([field]) => field !== 'schema');
  const rows = fields.map(([field, value]) => {
    const absent = schema.required?.includes(field) === true ? '' : ' (may be absent)';
    return `| \`${field}\` | ${typeOf(value)}${absent} | ${value.description ?? partMeaning(value)} |`;
  });
  return `${title}\n| field | type | meaning |\n|---|---|---|\n${rows.join('\n')}\n`;
}

function typeOf(schema: JsonSchema): string {
  if (schema.$ref !== undefined) return partLink(schema.$ref);
  if (schema.const !== undefined) return `\`${JSON.stringify(schema.const)}\``;
  if (schema.enum !== undefined) return schema.enum.map((value) => `\`${value}\``).join(', ');
  if (schema.anyOf !== undefined) return schema.anyOf.map(typeOf).join(' or ');
  if (typeof schema.type === 'object') return schema.type.map((type) => typeOf({ type })).join(' or ');
  if (schema.type === 'array') return `list of ${typeOf(must(schema.items, 'the items of a list'))}`;
  if (schema.type === 'object') return 'map of text to text';
  if (schema.type === 'string') return 'text';
  if (schema.type === 'integer') return 'whole number';
  return must(schema.type, 'a type');
}

/** What has a table of its own says there what it is. */
function partMeaning({ $ref }: JsonSchema): string {
  must($ref, 'a description');
  return '';
}

function partLink(reference: string): string {
  const id = must(reference.split('/').at(-1), 'the name of a part');
  return `[${id}](#${id})`;
}
