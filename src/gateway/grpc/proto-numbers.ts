import type { DescMessage, JsonValue } from '@bufbuild/protobuf';
import { parseExactly, writtenNumber } from './exact-json.ts';

/** Types that hold arbitrary JSON, where a string is not interchangeable with a number. */
const anyJson = new Set(['google.protobuf.Struct', 'google.protobuf.Value', 'google.protobuf.ListValue']);

/**
 * Parses JSON for a message. Long integers become strings, which protobuf accepts losslessly for 64-bit fields.
 *
 * @throws SyntaxError
 */
export function parseForProto(text: string, type: DescMessage): JsonValue {
  return withNumbers(parseExactly(text), type);
}

function withNumbers(json: unknown, type: DescMessage | undefined): JsonValue {
  if (typeof json === 'string') {
    const number = writtenNumber(json);
    if (number === undefined) return json;
    return /^-?\d+$/.test(number) && !isAnyJson(type) ? number : Number(number);
  }
  if (Array.isArray(json)) return json.map((item) => withNumbers(item, type));
  if (typeof json !== 'object' || json === null) return json as JsonValue;
  return mapped(json, (value, name) => {
    if (isAnyJson(type)) return withNumbers(value, type);
    const field = type?.fields.find((each) => each.jsonName === name || each.name === name);
    const isMap = field?.fieldKind === 'map' && typeof value === 'object' && value !== null;
    return isMap ? mapped(value, (item) => withNumbers(item, field.message)) : withNumbers(value, field?.message);
  });
}

function mapped(json: object, change: (value: unknown, name: string) => JsonValue): JsonValue {
  return Object.fromEntries(Object.entries(json).map(([name, value]) => [name, change(value, name)]));
}

function isAnyJson(type: DescMessage | undefined): boolean {
  return type !== undefined && anyJson.has(type.typeName);
}
