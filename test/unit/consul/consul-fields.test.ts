import { describe, expect, it } from 'vitest';
import { entryOf } from '../../../src/frontends/consul/shapes.ts';
import { type ConsulFields, consulFieldsOf } from '../../../src/frontends/consul/registrations/consul-fields.ts';

const check = { id: 'service:web', name: 'web', type: 'ttl', status: 'passing' } as const;
const written: ConsulFields = {
  id: 'web',
  node: { name: 'n1', address: '10.0.0.1', meta: { os: 'linux' } },
  tags: ['a', 'a'],
  tagged: { lan: { Address: '10.0.0.1', Port: 80 } },
  others: { Locality: { Region: 'eu' } },
  checks: [check],
};
const read = (value: unknown): ConsulFields | undefined => consulFieldsOf({ spec: { consul: JSON.stringify(value) } });

describe('the consul field of an instance', () => {
  it('is read as it was written', () => {
    expect(read(written)).toEqual(written);
    expect(consulFieldsOf({ spec: { consul: '{' } })).toBeUndefined();
    expect(consulFieldsOf({ spec: {} })).toBeUndefined();
  });

  it('is ignored if it has an invalid or unknown field, so that the service stays readable', () => {
    const wrong: readonly object[] = [
      { id: 5 },
      { node: { name: 'n1' } },
      { node: { ...written.node, meta: { os: 1 } } },
      { tags: 'a' },
      { tagged: { lan: {} } },
      { others: { Tags: 5 } },
      { checks: [{ ...check, status: 'fine' }] },
      { checks: [null] },
      { more: 1 },
    ];
    for (const each of wrong) {
      const spec = { service: 'web', id: 'own', consul: JSON.stringify({ ...written, ...each }) };
      expect([each, entryOf({ spec }, true, { datacenter: 'dc1', at: () => 1 }).Service.ID]).toEqual([each, 'own']);
    }
  });
});
