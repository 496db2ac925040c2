import { expect, it } from 'vitest';
import { tracingSchema } from '../../../src/daemon/config/tracing-config.ts';

it.each([
  ['http://127.0.0.1:4318', 'http://127.0.0.1:4318/v1/traces'],
  ['https://collector.example/own/path', 'https://collector.example/own/path'],
])('the endpoint %s means %s', (endpoint, meant) => {
  expect(tracingSchema.parse({ endpoint }).endpoint).toBe(meant);
});

it.each(['127.0.0.1:4318', 'grpc://user:secret@collector', 4318])(
  'rejects the endpoint %s without echoing it',
  (endpoint) => {
    const messages = tracingSchema.safeParse({ endpoint }).error?.issues.map(({ message }) => message);
    expect(messages).toEqual(['is not a collector URL; write it as "http://127.0.0.1:4318"']);
  },
);

it.each([
  ['samplePercent', [0, 0.5, 100], [-0.1, 100.1, Number.NaN, '5']],
  ['callsPerSecondMax', [1, 100_000], [0, 100_001, 1.5]],
])('%s accepts %j and rejects %j', (key, good, bad) => {
  const isTaken = (value: unknown): boolean => tracingSchema.safeParse({ [key]: value }).success;
  expect([...good, ...bad].filter(isTaken)).toEqual(good);
});
