import { assert } from '../../src/base/assert.ts';
import type { EnumText, FieldText, Interface, MessageText, TypeText } from './docs-api/interface.ts';

/** Members store or cache these messages in encoded form, so responses copy their bytes. */
const preEncoded: readonly string[] = ['Drain', 'InstanceSpec', 'InstanceView', 'ResolvedEndpoint'];

/** The TypeScript type and the `WireWriter` method of each supported scalar. */
const scalars: Readonly<Record<string, readonly [type: string, method: string]>> = {
  string: ['string', 'string'],
  bool: ['boolean', 'bool'],
  bytes: ['Uint8Array', 'bytes'],
  uint32: ['number', 'uint'],
  uint64: ['number', 'uint'],
};

type Types = ReadonlyMap<string, TypeText>;

/** Generates a type and a writer for each response and its nested messages. Bidirectional streams have their own. */
export function responses({ services, types }: Interface): string {
  const byName: Types = new Map(types.map((type) => [type.name, type]));
  const methods = services.flatMap((service) => service.methods).filter((method) => !method.requestStream);
  // The cache of resolved endpoints needs that writer too.
  const needed = new Set([...methods.map((method) => method.response), 'ResolvedEndpoint']);
  const parts = ["import type { Uint64, WireWriter } from '../base/encoding/wire-writer.ts';\n"];
  for (const name of needed) {
    const type = byName.get(name);
    if (type?.kind === 'enum') parts.push(enumCode(type));
    if (type?.kind !== 'message') continue;
    parts.push(messageCode(type, byName));
    for (const field of type.fields) if (!preEncoded.includes(field.type)) needed.add(field.type);
  }
  return parts.join('\n');
}

/** `MEMBER_KIND_VOTER` becomes 'voter'. A number is written unchanged: it may come from a newer member. */
function enumCode({ name, values }: EnumText): string {
  const prefix = `${name.replace(/\B[A-Z]/g, '_$&').toUpperCase()}_`;
  const entries = values.map((value) => `${value.name.replace(prefix, '').toLowerCase()}: ${value.number}`);
  return `const valuesOf${name} = { ${entries.join(', ')} } as const;
export type ${name} = keyof typeof valuesOf${name} | number;
const numberOf${name} = (value: ${name}): number => (typeof value === 'number' ? value : valuesOf${name}[value]);
`;
}

function messageCode({ name, fields }: MessageText, types: Types): string {
  const code = fields.toSorted((a, b) => a.number - b.number).map((field) => fieldCode(name, field, types));
  const unused = fields.length === 0 ? '_' : '';
  return `export interface ${name} {
${code.map(([property]) => `  readonly ${property};\n`).join('')}}

export function write${name}(${unused}writer: WireWriter, ${unused}message: ${name}): void {
${code.map(([, statement]) => `  ${statement}\n`).join('')}}
`;
}

/** Every property is required, so a handler that omits a new field fails to compile. */
function fieldCode(message: string, field: FieldText, types: Types): readonly [property: string, statement: string] {
  const kind = types.get(field.type)?.kind;
  const isSupported = field.label !== 'map' && (kind !== undefined || field.type in scalars);
  assert(isSupported, `${message}.${field.name}: scripts/generate/responses.ts does not support this type`);
  const name = field.name.replace(/_(.)/g, (_match, letter: string) => letter.toUpperCase());
  const value = `message.${name}`;
  if (field.label === 'repeated') {
    const [type, write] = valueCode(field, kind, 'item', 'Present');
    return [`${name}: readonly ${type}[]`, `for (const item of ${value}) ${write}`];
  }
  if (field.label === 'optional' || field.choice !== '' || kind === 'message') {
    const [type, write] = valueCode(field, kind, value, 'Present');
    return [`${name}: ${type} | undefined`, `if (${value} !== undefined) ${write}`];
  }
  const [type, write] = valueCode(field, kind, value, '');
  return [`${name}: ${type}`, write];
}

/** @param suffix 'Present' writes default values too. */
function valueCode(
  { name, number, type }: FieldText,
  kind: TypeText['kind'] | undefined,
  value: string,
  suffix: 'Present' | '',
): readonly [type: string, statement: string] {
  if (preEncoded.includes(type)) return ['Uint8Array', `writer.bytesPresent(${number}, ${value});`];
  if (kind === 'enum') return [type, `writer.uint${suffix}(${number}, numberOf${type}(${value}));`];
  const scalar = scalars[type];
  if (scalar === undefined)
    return [type, `{ write${type}(writer.beginMessage(${number}), ${value}); writer.endMessage(); }`];
  // The monotonic clock has fractions of a millisecond.
  if (name.endsWith('_ms')) return ['number', `writer.uint${suffix}(${number}, Math.ceil(${value}));`];
  if (type === 'uint64' && suffix === '') return ['Uint64', `writer.uint64(${number}, ${value});`];
  return [scalar[0], `writer.${scalar[1]}${suffix}(${number}, ${value});`];
}
