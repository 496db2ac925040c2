import { fromJson, toJson } from '@bufbuild/protobuf';
import { StructSchema, UninterpretedOptionSchema } from '@bufbuild/protobuf/wkt';
import { expect, it } from 'vitest';
import { parseForProto } from '../../../src/gateway/grpc/proto-numbers.ts';

it('a long integer stays a number in a field that accepts any JSON', () => {
  const text = '{"id":1234567890123456789,"deep":{"list":[-1234567890123456789,"1234567890123456789"]}}';
  const struct = fromJson(StructSchema, parseForProto(text, StructSchema));
  expect(toJson(StructSchema, struct)).toEqual(JSON.parse(text));
});

it('a long integer keeps its precision in a 64-bit field', () => {
  const text = '{"positive_int_value":12345678901234567890,"doubleValue":0.50000000000000000000}';
  const option = fromJson(UninterpretedOptionSchema, parseForProto(text, UninterpretedOptionSchema));
  expect([option.positiveIntValue, option.doubleValue]).toEqual([12_345_678_901_234_567_890n, 0.5]);
});
