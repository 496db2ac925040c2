import { assert } from '../../src/base/assert.ts';
import type { EnumText, FieldText, Interface, MessageText, TypeText } from './docs-api/interface.ts';

/** Numbers that a client chooses and gets back unchanged: they may exceed 2^53 - 1. */
export const opaqueFields: readonly string[] = [
  'ConfigOperation.flags',
  'SessionPing.ping_id',
  'WatchAck.watch_id',
  'WatchCancel.watch_id',
  'WatchCreate.watch_id',
];

/** What src/registry/api/decoding/strict-decoder.ts can read. Members of a oneof count as optional. */
const decodable: Readonly<Record<FieldText['label'], readonly string[]>> = {
  single: ['string', 'bool', 'uint32', 'uint64', 'bytes', 'enum', 'message'],
  optional: ['string', 'bool', 'uint32', 'uint64', 'message'],
  repeated: ['string', 'uint32', 'uint64', 'enum', 'message'],
  map: ['string'],
};

/** The module that describes the requests of all services, and the messages in them, to the decoder. */
export function requestTables({ services, types }: Interface): string {
  const typeOf = new Map(types.map((type) => [type.name, type]));
  const requests = services.flatMap(({ methods }) => methods.map(({ request }) => request));
  const needed = withInner(requests, typeOf);
  const enums = needed.filter((type) => type.kind === 'enum');
  const messages = needed.filter((type) => type.kind === 'message');
  const known = messages.flatMap((message) => message.fields.map((field) => pathOf(message, field)));
  const unknown = opaqueFields.filter((path) => !known.includes(path));
  assert(unknown.length === 0, `scripts/generate/request-tables.ts names unknown fields: ${unknown.join(', ')}`);
  return `
${enums.map(namesText).join('\n')}

const noBytes = new Uint8Array(0);

/** How many elements a request may have in each repeated field and map. */
export interface CountsMax {
${messages.map(countsText).join('')}}

/** The messages of requests, as \`MessageTable\`s of src/registry/api. */
export function requestTables(max: CountsMax) {
${messages.map((message) => tablesText(message, typeOf)).join('')}
  return {
${messages.map(({ name }) => `    ${name},\n`).join('')}  };
}
`;
}

/** These types and their field types, in dependency order. */
function withInner(names: readonly string[], typeOf: ReadonlyMap<string, TypeText>): readonly TypeText[] {
  const found = new Set<TypeText>();
  const visit = (name: string, outer: readonly string[]): void => {
    const type = typeOf.get(name);
    if (type === undefined || found.has(type)) return;
    assert(!outer.includes(name), `${[...outer, name].join(' > ')}: only a field of the message itself may lead back`);
    if (type.kind === 'message') {
      for (const field of type.fields) if (field.type !== name) visit(field.type, [...outer, name]);
    }
    found.add(type);
  };
  for (const name of names) visit(name, []);
  return [...found];
}

/** The names of the enum values, indexed by number. */
function namesText({ name, values }: EnumText): string {
  assert(
    values.every(({ number }, i) => number === i),
    `${name}: the values must be 0, 1, 2 and so on`,
  );
  return `export const ${name} = [${values.map((value) => `'${value.name}'`).join(', ')}] as const;`;
}

function countsText({ name, fields }: MessageText): string {
  const counted = fields.filter(isCounted).map((field) => `readonly ${field.name}: number`);
  return counted.length === 0 ? '' : `  readonly ${name}: { ${counted.join('; ')} };\n`;
}

/** A recursive message is described to a depth of one: requests need no deeper nesting. */
function tablesText(message: MessageText, typeOf: ReadonlyMap<string, TypeText>): string {
  const { name, fields } = message;
  const tableText = (constant: string, described: readonly FieldText[]): string => {
    const lines = described.map((field) => `      ${field.name}: ${shapeText(message, field, typeOf)},\n`);
    const blank = described.map((field) => `${field.name}: ${defaultText(field, typeOf)}`).join(', ');
    return `  const ${constant} = {\n    name: '${name}',\n    blank: () => ({ ${blank} }),\n    fields: {\n${lines.join('')}    },\n  } as const;\n`;
  };
  const others = fields.filter((field) => field.type !== name);
  const inner = others.length === fields.length ? '' : tableText(innerName(name), others);
  return inner + tableText(name, fields);
}

function shapeText(message: MessageText, field: FieldText, typeOf: ReadonlyMap<string, TypeText>): string {
  const { choice, keyType, name, number, type } = field;
  const label = choice === '' ? field.label : 'optional';
  const kind = typeOf.get(type)?.kind ?? type;
  const isDecodable = decodable[label].includes(kind) && ['', 'string'].includes(keyType);
  assert(
    isDecodable,
    `${pathOf(message, field)}: src/registry/api/decoding/strict-decoder.ts cannot read this type in a request`,
  );
  const shapeType = { single: kind, optional: kind, repeated: `${kind}s`, map: 'string-map' }[label];
  const parts = [`number: ${number}`, `type: '${shapeType}'`];
  if (label === 'optional' && kind !== 'message') parts.push("present: 'explicit'");
  if (opaqueFields.includes(pathOf(message, field))) parts.push('isOpaque: true');
  if (kind === 'enum') parts.push(`names: ${type}`);
  if (kind === 'message') parts.push(`table: ${type === message.name ? innerName(type) : type}`);
  if (isCounted(field)) parts.push(`countMax: max.${message.name}.${name}`);
  return `{ ${parts.join(', ')} }`;
}

function defaultText({ choice, label, type }: FieldText, typeOf: ReadonlyMap<string, TypeText>): string {
  const kind = typeOf.get(type)?.kind ?? type;
  if (label === 'map' || label === 'repeated') return label === 'map' ? 'new Map()' : '[]';
  if (label === 'optional' || choice !== '' || kind === 'message') return 'undefined';
  return { string: "''", bool: 'false', bytes: 'noBytes' }[kind] ?? '0';
}

function isCounted({ label }: FieldText): boolean {
  return label === 'repeated' || label === 'map';
}

function innerName(name: string): string {
  return `${name}InItself`;
}

function pathOf(message: MessageText, field: FieldText): string {
  return `${message.name}.${field.name}`;
}
