// Tests the generator's input validation. The decoder tests cover the tables themselves.
import { describe, expect, it } from 'vitest';
import {
  type FieldText,
  type Interface,
  publicFiles,
  readInterface,
} from '../../../scripts/generate/docs-api/interface.ts';
import { requestTables } from '../../../scripts/generate/request-tables.ts';
import { root } from '../../kit/project/project.ts';

const all = readInterface(root, publicFiles);

/** The interface with one field changed. */
function changed(path: string, change: Partial<FieldText>): Interface {
  const types = all.types.map((type) => {
    if (type.kind === 'enum') return type;
    const isIt = (field: FieldText): boolean => `${type.name}.${field.name}` === path;
    return { ...type, fields: type.fields.map((field) => (isIt(field) ? { ...field, ...change } : field)) };
  });
  return { ...all, types };
}

describe('the request table generator', () => {
  it.each<[what: string, change: Partial<FieldText>]>([
    ['a type', { type: 'int32' }],
    ['an optional field of a type that is never absent', { type: 'bytes', label: 'optional' }],
    ['a list of a type', { type: 'bool', label: 'repeated' }],
    ['a map with numbers as keys', { type: 'string', label: 'map', keyType: 'uint32' }],
    ['a map of messages', { type: 'Endpoint', label: 'map', keyType: 'string' }],
  ])('rejects %s that the decoder cannot read', (_what, change) => {
    const refused =
      'RegisterRequest.request_id: src/registry/api/decoding/strict-decoder.ts cannot read this type in a request';
    expect(() => requestTables(changed('RegisterRequest.request_id', change))).toThrow(refused);
  });

  it('rejects mutually recursive messages', () => {
    const circle = changed('Endpoint.name', { type: 'InstanceSpec' });
    expect(() => requestTables(circle)).toThrow('InstanceSpec > Endpoint > InstanceSpec: only a field');
  });

  it('rejects an enum with a gap, whose names the decoder could not look up by number', () => {
    const types = all.types.map((type) =>
      type.kind === 'enum' && type.name === 'Verb' ? { ...type, values: type.values.slice(1) } : type,
    );
    expect(() => requestTables({ ...all, types })).toThrow('Verb: the values must be 0, 1, 2 and so on');
  });

  it('rejects an opaque field name that no longer exists', () => {
    const renamed = changed('SessionPing.ping_id', { name: 'id' });
    expect(() => requestTables(renamed)).toThrow('names unknown fields: SessionPing.ping_id');
  });
});
