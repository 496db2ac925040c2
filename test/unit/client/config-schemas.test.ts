import { expect, it } from 'vitest';
import { ClientError } from '../../../src/client/client-error.ts';
import { fromEntry } from '../../../src/client/config/config-entry.ts';
import { ConfigSchemas } from '../../../src/client/config/config-schemas.ts';
import { clientLimits } from '../../../src/client/limits.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

const header = { revision: 1, member: 'a', clusterId: 'c', consistency: 'linearizable', ageMs: 0 } as const;
const clock = new ManualClock();

const web = {
  properties: {
    retries: { type: 'integer', minimum: 1 },
    timeout: { type: 'string', pattern: '^\\d+s$' },
    debug: { type: 'boolean' },
    limits: { type: 'object', properties: { cpu: { type: 'number' } } },
    limit: { type: ['integer', 'string'] },
  },
  patternProperties: { '^db/': { type: 'string', maxLength: 3 } },
  additionalProperties: false,
  required: ['timeout'],
};

/** Validates values against these stored keys, and returns the violations. */
function checker(keys: Readonly<Record<string, unknown>>) {
  const reads: string[] = [];
  const schemas = new ConfigSchemas(async (key) => {
    reads.push(key);
    const schema = keys[key];
    if (schema instanceof Error) throw schema;
    const value = Buffer.from(typeof schema === 'string' ? schema : JSON.stringify(schema ?? null));
    return { header, entry: schema === undefined ? undefined : fromEntry({ key, value }) };
  }, clock);
  const check = async (values: Readonly<Record<string, string>>): Promise<string> => {
    const written = Object.entries(values).map(([key, value]) => ({ key, value: Buffer.from(value) }));
    try {
      await schemas.check(written, { namespace: 'default' });
      return '';
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      return error.message;
    }
  };
  return { check, reads };
}

it('rejects a schema with an unknown type', async () => {
  const { check } = checker({});
  const properties = { type: { type: 'string' }, a: { type: ['integer', 'null'], default: { type: 'text' } } };
  expect(await check({ 'web/.schema': JSON.stringify({ properties }) })).toBe('');
  const told = await check({ '.schema': JSON.stringify({ properties: { a: { items: { type: 'text' } } } }) });
  expect(told).toMatch(/^value: \.schema is not a JSON Schema: "type" must be one of array, boolean,/);
});

it.each([
  [{ 'web/retries': '3', 'web/timeout': '30s', 'web/debug': 'true', 'web/limits': '{"cpu":1.5}' }, ''],
  [{ 'web/limit': '12', 'web/db/url': 'abc', 'other/x': '1' }, ''],
  [{ 'web/retries': 'three' }, 'value: web/retries: must be of type integer (web/.schema)'],
  [{ 'web/retries': '0' }, 'value: web/retries: is less than 1 (web/.schema)'],
  [{ 'web/timeout': '30' }, 'value: web/timeout: String does not match pattern (web/.schema)'],
  [{ 'web/limits': '{"cpu":"x"}' }, 'value: web/limits > cpu: must be of type number (web/.schema)'],
  [{ 'web/retires': '3' }, 'value: web/retires: is not allowed by the schema (web/.schema)'],
  [
    { 'web/debug': 'yes', 'web/db/url': 'abcd' },
    'value: web/debug: must be of type boolean (web/.schema); ' +
      'web/db/url: String is too long (4 > 3) (web/.schema)',
  ],
])('validates %j', async (values, told) => {
  expect(await checker({ 'web/.schema': web }).check(values)).toBe(told);
});

it.each([
  [{ enum: [1, 2, 3] }, '2', ''],
  [{ enum: [1, 2, 3] }, '5', 'value: a: Instance does not match any of [1,2,3]'],
  [{ enum: ['1', '2'] }, '2', ''],
  [{ const: true }, 'true', ''],
  [{ maximum: 10 }, '50', 'value: a: is greater than 10'],
  [{ maximum: 10 }, 'many', ''],
  [{ maxLength: 3 }, '12345', 'value: a: String is too long (5 > 3)'],
  [{ not: { type: 'number' } }, '3', ''],
  [{ anyOf: [{ maximum: 5 }, { minimum: 10 }] }, '12', ''],
  [{ required: ['port'] }, '{"host":"x"}', 'value: a: Instance does not have required property "port"'],
])('the untyped schema %j validates %s', async (schema, value, told) => {
  const found = await checker({ '.schema': { properties: { a: schema } } }).check({ a: value });
  expect(found.replace(/\.? \(\.schema\)$/, '')).toBe(told);
});

it("applies all schemas at and above a key's level", async () => {
  const schema = { properties: { 'db/url': false }, patternProperties: { '^web/': { maxLength: 1 } } };
  const { check } = checker({ '.schema': schema, 'web/.schema': schema });
  expect(await check({ 'web/db/url': 'xy' })).toBe(
    'value: web/db/url: String is too long (2 > 1) (.schema); web/db/url: is not allowed by the schema (web/.schema)',
  );
});

it('rejects an invalid schema, and all values under one', async () => {
  const { check } = checker({ 'web/.schema': '{', 'api/.schema': { $ref: 'http://127.0.0.1/x' } });
  expect(await check({ 'db/.schema': '{"properties":' })).toMatch(/^value: db\/\.schema is not a JSON Schema: /);
  expect(await check({ 'db/.schema': '[]' })).toBe('value: db/.schema is not a JSON Schema: it must be an object');
  expect(await check({ 'db/.schema': JSON.stringify(web) })).toBe('');
  expect(await check({ 'web/a': '1' })).toMatch(/^value: web\/\.schema cannot be used: /);
  expect(await check({ 'api/a': '1' })).toMatch(/^value: api\/\.schema cannot be used: Unresolved \$ref/);
});

it('caches schemas, and ignores those that the caller may not read', async () => {
  const denied = new ClientError('PERMISSION_DENIED', 'PERMISSION_DENIED', 'no');
  const { check, reads } = checker({ 'web/.schema': denied });
  expect(await check({ 'web/a': '1' })).toBe('');
  await check({ 'web/b': '1' });
  expect(reads).toEqual(['.schema', 'web/.schema']);
  clock.advance(clientLimits.schemaKeptMs);
  await check({ 'web/b': '1' });
  expect(reads).toHaveLength(4);
});
