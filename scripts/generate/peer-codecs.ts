// Members also read the messages that they send each other, so these modules have a reader beside each writer.
import { assert } from '../../src/base/assert.ts';
import type { EnumText, FieldText, Interface, MessageText, TypeText } from './docs-api/interface.ts';
import {
  enumLiterals,
  fieldsOf,
  hasPresence,
  isUnion,
  kindLiteral,
  type Openness,
  propertyName,
  reachable,
  scalarOf,
  type Types,
  writerCode,
} from './responses.ts';

const imports = `import { WireError, type WireReader } from '../base/encoding/wire-reader.ts';
import type { WireWriter } from '../base/encoding/wire-writer.ts';
`;

const defaults: Readonly<Record<string, string>> = { string: "''", bool: 'false', bytes: 'new Uint8Array(0)' };

/** Generates the codec of the forwarding protocol. */
export function forwarding(peer: Interface): string {
  const types: Types = new Map(peer.types.map((type) => [type.name, type]));
  const generated = reachable(['ForwardRequest', 'ForwardResponse'], types).filter(
    ({ name }) => name !== 'ExecuteRequest',
  );
  return [
    "import { type ExecuteRequest, readExecuteRequest, writeExecuteRequest } from '../domain/execute-request.ts';",
    imports,
    ...generated.flatMap((type) => [writerCode(type, types, 'closed'), readerCode(type, types, 'closed')]),
  ].join('\n');
}

/** Generates the codecs of the types that `all` has beyond the public `api`. They may contain types of responses. */
export function peerQueries(all: Interface, api: Interface): string {
  const types: Types = new Map(all.types.map((type) => [type.name, type]));
  assert(types.size === all.types.length, 'a type of a peer query has the name of a public type');
  const own = [...types.keys()].filter((name) => !api.types.some((type) => type.name === name));
  const needed = reachable(own, types);
  const code = needed
    .flatMap((type) => [
      ...(own.includes(type.name) ? [writerCode(type, types, 'open')] : []),
      readerCode(type, types, 'open'),
    ])
    .join('\n');
  const shared = needed
    .filter(({ name }) => !own.includes(name))
    .flatMap(({ name }) => [
      `type ${name}`,
      ...[`write${name}`, `numberOf${name}`].filter((used) => code.includes(`${used}(`)),
    ]);
  return `${imports}import { ${shared.join(', ')} } from './responses.ts';\n\n${code}`;
}

function readerCode(type: TypeText, types: Types, openness: Openness): string {
  if (type.kind === 'enum') return enumReader(type, openness);
  if (!isUnion(type, types)) return messageReader(type, types, openness);
  assert(openness === 'closed', `${type.name}: older members could not skip a new kind; use optional fields`);
  return unionReader(type);
}

function enumReader(type: EnumText, openness: Openness): string {
  const { name } = type;
  const cases = enumLiterals(type).map(([literal, number]) => `    case ${number}: return ${literal};\n`);
  return `function nameOf${name}(value: number): ${name} {
  switch (value) {
${cases.join('')}    default: ${openness === 'open' ? 'return value' : `throw new WireError('unknown ${name} ' + value, 0)`};
  }
}
`;
}

function unionReader({ name, fields }: MessageText): string {
  const cases = fields.map(
    (field) => `    case ${field.number}: return { kind: ${kindLiteral(field)}, ...read${field.type}(body) };\n`,
  );
  return `export function read${name}(reader: WireReader): ${name} {
  if (!reader.next()) throw new WireError('empty ${name}', reader.offset);
  const body = reader.message();
  if (reader.next()) throw new WireError('second field in ${name}', reader.offset);
  switch (reader.field) {
${cases.join('')}    default: ${rejectField(name)}
  }
}
`;
}

function messageReader(message: MessageText, types: Types, openness: Openness): string {
  const { name } = message;
  const fields = fieldsOf(message).map((field) => fieldReader(name, field, types, openness));
  const lists = limitedLists(name, types, openness);
  const max = lists.length === 0 ? '' : `, max: Readonly<Record<${lists.join(' | ')}, number>>`;
  return `export function read${name}(reader: WireReader${max}): ${name} {
${fields.map(({ variable }) => `  ${variable}\n`).join('')}  while (reader.next()) {
    switch (reader.field) {
${fields.map(({ branch }) => `      ${branch} break;\n`).join('')}      default: ${openness === 'open' ? 'reader.skip();' : rejectField(name)}
    }
  }
  return { ${fields.map(({ property }) => property).join(', ')} };
}
`;
}

function fieldReader(
  message: string,
  field: FieldText,
  types: Types,
  openness: Openness,
): Record<'variable' | 'branch' | 'property', string> {
  const { label, number, type } = field;
  const name = propertyName(field);
  // The prefix avoids keywords and the parameters.
  const local = `$${name}`;
  const kind = types.get(type)?.kind;
  const isRecursive = reachable([type], types).some((inner) => inner.name === message);
  assert(!isRecursive, `${message}.${field.name}: a recursive message could overflow the stack`);
  const max = limitedLists(type, types, openness).length === 0 ? '' : ', max';
  const raw = kind === 'message' ? `read${type}(reader.message()${max})` : `reader.${scalarOf(field)?.[1] ?? 'uint'}()`;
  const named = (value: string): string => (kind === 'enum' ? `nameOf${type}(${value})` : value);
  if (label === 'repeated') {
    const push = `${local}.push(${named(raw)})`;
    const limited = `if (${push} > max.${name}) throw new WireError('too many ${name}', reader.offset)`;
    return {
      variable: `const ${local}: ${message}['${name}'][number][] = [];`,
      branch: `case ${number}: ${openness === 'open' ? limited : push};`,
      property: `${name}: ${local}`,
    };
  }
  if (hasPresence(field, types)) {
    return {
      variable: `let ${local}: ${message}['${name}'];`,
      branch: `case ${number}: ${local} = ${named(raw)};`,
      property: `${name}: ${local}`,
    };
  }
  return {
    variable: `let ${local}: ${kind === 'enum' ? 'number' : `${message}['${name}']`} = ${defaults[type] ?? 0};`,
    branch: `case ${number}: ${local} = ${raw};`,
    property: `${name}: ${named(local)}`,
  };
}

/** The lists within a type that need a maximum count, so that millions of empty elements do not become objects. */
function limitedLists(name: string, types: Types, openness: Openness): string[] {
  // Released members accept forwarded lists of any length that fits into a message.
  if (openness === 'closed') return [];
  const fields = reachable([name], types).flatMap((type) => (type.kind === 'message' ? fieldsOf(type) : []));
  return fields.filter(({ label }) => label === 'repeated').map((field) => `'${propertyName(field)}'`);
}

function rejectField(message: string): string {
  return `throw new WireError('unknown field ' + reader.field + ' of ${message}', reader.offset);`;
}
