import { describe, expect, it } from 'vitest';
import {
  type FieldText,
  type Interface,
  type MethodText,
  publicFiles,
  readInterface,
} from '../../../scripts/generate/docs-api/interface.ts';
import { responses } from '../../../scripts/generate/responses.ts';
import { methodPaths, serviceDescriptors } from '../../../scripts/generate/services.ts';
import { encode } from '../../../src/registry/api/methods/encode.ts';
import { writeSessionPong, writeTxnConfigResponse } from '../../../src/gen/responses.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { root } from '../../kit/project/project.ts';

const all = readInterface(root, publicFiles);

function withUnlock(change: Partial<MethodText>): Interface {
  const changed = (method: MethodText): MethodText =>
    method.name === 'Locks.Unlock' ? { ...method, ...change } : method;
  return { ...all, services: all.services.map((service) => ({ ...service, methods: service.methods.map(changed) })) };
}

describe('a generated response writer', () => {
  it('maps enum names, rounds milliseconds up, and keeps zeros in lists', () => {
    const header = { revision: 7, member: 'a', consistency: 'stale', ageMs: 0.2, clusterId: 'c' } as const;
    const response = { header, succeeded: true, versions: [0, 3] };
    expect(rollcall.v1.TxnConfigResponse.decode(encode(writeTxnConfigResponse, response))).toMatchObject({
      ...response,
      header: { ...header, consistency: 1, ageMs: 1 },
    });
  });

  it('omits defaults, and writes all 64 bits', () => {
    const hex = (pingId: number | bigint): string =>
      encode(writeSessionPong, { pingId, renewed: false }).toString('hex');
    expect([hex(0), hex(2n ** 64n - 1n)]).toEqual(['', '08ffffffffffffffffff01']);
  });
});

describe('the generator', () => {
  it.each<Partial<FieldText>>([{ type: 'double' }, { label: 'map' }])('rejects a response field with %o', (change) => {
    const types = all.types.map((type) =>
      type.kind === 'message' && type.name === 'LockResponse'
        ? { ...type, fields: type.fields.map((field) => ({ ...field, ...change })) }
        : type,
    );
    expect(() => responses({ ...all, types })).toThrow(/LockResponse\.header: .* does not support this type/);
  });

  it('rejects two methods that would share a permission', () => {
    expect(() => serviceDescriptors(withUnlock({ path: '/rollcall.v1.Locks/Status' }))).toThrow(
      'Status: method names must be unique',
    );
  });

  it('rejects message names that the client cannot derive', () => {
    expect(() => methodPaths(withUnlock({ response: 'LockResponse' }))).toThrow('Locks.Unlock: name its messages');
  });
});
