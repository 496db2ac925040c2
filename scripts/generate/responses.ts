import { assert } from '../../src/base/assert.ts';
import type { EnumText, FieldText, Interface, MessageText, TypeText } from './docs-api/interface.ts';
import { opaqueFields } from './request-tables.ts';

/** Members store or cache these messages in encoded form, so responses copy their bytes. */
const preEncoded: readonly string[] = ['Drain', 'InstanceSpec', 'InstanceView', 'ResolvedEndpoint'];

/** Exceptions for single fields. They take precedence over `preEncoded`, and keep the wire format. */
const overrides: Readonly<Record<string, Partial<FieldText>>> = {
  // Only Resolve caches encoded endpoints.
  'Target.endpoint': { type: 'ResolvedEndpoint' },
  // The entries are copied from the stored instance.
  'Target.metadata': { label: 'repeated', type: 'bytes' },
};

/** The TypeScript type and the method of `WireWriter` and `WireReader` for each supported scalar. */
const scalars: Readonly<Record<string, readonly [type: string, method: string]>> = {
  string: ['string', 'string'],
  bool: ['boolean', 'bool'],
  bytes: ['Uint8Array', 'bytes'],
  uint32: ['number', 'uint'],
  uint64: ['number', 'uint'],
};

export type Types = ReadonlyMap<string, TypeText>;

/** Generates a type and a writer for each response and its nested messages. */
export function responses({ services, types }: Interface): string {
  const byName: Types = new Map(types.map((type) => [type.name, type]));
  const methods = services.flatMap((service) => service.methods);
  // src/core/watch splices its responses from shared bytes.
  const roots = methods.map((method) => method.response).filter((name) => name !== 'WatchResponse');
  return [
    "import type { Uint64, WireWriter } from '../base/encoding/wire-writer.ts';\n",
    ...reachable(roots, byName).map((type) => writerCode(type, byName, 'open')),
  ].join('\n');
}

/** These types and all that they contain. */
export function reachable(roots: readonly string[], types: Types): TypeText[] {
  const names = new Set(roots);
  for (const name of names) {
    const type = types.get(name);
    if (type?.kind === 'message') for (const field of fieldsOf(type)) names.add(field.type);
  }
  return [...names].flatMap((name) => types.get(name) ?? []);
}

/** The fields as the generated code handles them, by number. */
export function fieldsOf({ name, fields }: MessageText): FieldText[] {
  return fields
    .toSorted((a, b) => a.number - b.number)
    .map((field) => {
      const override = overrides[`${name}.${field.name}`];
      if (override !== undefined || !preEncoded.includes(field.type)) return { ...field, ...override };
      return { ...field, type: 'bytes', label: field.label === 'single' ? 'optional' : field.label };
    });
}

/** An open schema tolerates the fields and enum values of newer members; a closed one rejects them. */
export type Openness = 'open' | 'closed';

export function writerCode(type: TypeText, types: Types, openness: Openness): string {
  if (type.kind === 'enum') return enumCode(type, openness);
  return isUnion(type, types) ? unionCode(type) : messageCode(type, types);
}

/** `MEMBER_KIND_VOTER` becomes 'voter'. */
export function enumLiterals({ name, values }: EnumText): (readonly [literal: string, number: number])[] {
  const prefix = `${name.replace(/\B[A-Z]/g, '_$&').toUpperCase()}_`;
  return values.map((value) => [`'${value.name.replace(prefix, '').toLowerCase()}'`, value.number]);
}

/** A switch is faster than a table, and each renewal passes through one. */
function enumCode(type: EnumText, openness: Openness): string {
  const { name } = type;
  const literals = enumLiterals(type);
  return `export type ${name} = ${literals.map(([literal]) => literal).join(' | ')}${openness === 'open' ? ' | number' : ''};

export function numberOf${name}(value: ${name}): number {
  switch (value) {
${literals.map(([literal, number]) => `    case ${literal}: return ${number};\n`).join('')}    default: return value;
  }
}
`;
}

/** A message that is only a oneof of messages becomes a union, discriminated by `kind`. */
export function isUnion({ choices, fields }: MessageText, types: Types): boolean {
  return (
    choices.length === 1 && fields.every(({ choice, type }) => choice !== '' && types.get(type)?.kind === 'message')
  );
}

export function kindLiteral({ name }: FieldText): string {
  return `'${name.replaceAll('_', '-')}'`;
}

export function propertyName({ name }: FieldText): string {
  return name.replace(/_(.)/g, (_match, letter: string) => letter.toUpperCase());
}

/** Whether an absent field is undefined, rather than its default value. */
export function hasPresence({ choice, label, type }: FieldText, types: Types): boolean {
  return label === 'optional' || choice !== '' || types.get(type)?.kind === 'message';
}

/** The type and method of a scalar field. A number that is opaque in requests is opaque here too. */
export function scalarOf({ name, type }: FieldText): (typeof scalars)[string] | undefined {
  const isOpaque = type === 'uint64' && opaqueFields.some((path) => path.endsWith(`.${name}`));
  return isOpaque ? ['Uint64', 'uint64'] : scalars[type];
}

function unionCode({ name, fields }: MessageText): string {
  const variants = fields.map((field) => `\n  | ({ readonly kind: ${kindLiteral(field)} } & ${field.type})`);
  const cases = fields.map(
    (field) =>
      `    case ${kindLiteral(field)}: write${field.type}(writer.beginMessage(${field.number}), message); break;\n`,
  );
  return `export type ${name} =${variants.join('')};

export function write${name}(writer: WireWriter, message: ${name}): void {
  switch (message.kind) {
${cases.join('')}  }
  writer.endMessage();
}
`;
}

function messageCode(message: MessageText, types: Types): string {
  const { name, fields } = message;
  const code = fieldsOf(message).map((field) => fieldCode(name, field, types));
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
  const name = propertyName(field);
  const value = `message.${name}`;
  if (field.label === 'repeated') {
    const [type, write] = valueCode(field, kind, 'item', 'Present');
    return [`${name}: readonly ${type}[]`, `for (const item of ${value}) ${write}`];
  }
  if (hasPresence(field, types)) {
    const [type, write] = valueCode(field, kind, value, 'Present');
    return [`${name}: ${type} | undefined`, `if (${value} !== undefined) ${write}`];
  }
  const [type, write] = valueCode(field, kind, value, '');
  return [`${name}: ${type}`, write];
}

/** @param suffix 'Present' writes default values too. */
function valueCode(
  field: FieldText,
  kind: TypeText['kind'] | undefined,
  value: string,
  suffix: 'Present' | '',
): readonly [type: string, statement: string] {
  const { name, number, type } = field;
  if (kind === 'enum') return [type, `writer.uint${suffix}(${number}, numberOf${type}(${value}));`];
  const scalar = scalarOf(field);
  if (scalar === undefined)
    return [type, `{ write${type}(writer.beginMessage(${number}), ${value}); writer.endMessage(); }`];
  // The monotonic clock has fractions of a millisecond.
  if (name.endsWith('_ms')) return ['number', `writer.uint${suffix}(${number}, Math.ceil(${value}));`];
  return [scalar[0], `writer.${scalar[1]}${suffix}(${number}, ${value});`];
}
