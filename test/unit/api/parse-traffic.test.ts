import { describe, expect, it } from 'vitest';
import {
  parseDrain,
  parseExplain,
  parseListWatchers,
  parseReportHealth,
  parseResolve,
  parseUndrain,
} from '../../../src/registry/api/traffic/parse-traffic.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { rejectionOf } from '../../kit/support/api/requests.ts';

const { v1 } = rollcall;
const service = 'web';

describe('requests about callable instances', () => {
  it('have defaults for omitted fields', () => {
    const plain = { namespace: 'default', service, consistency: 'linearizable', minRevision: 0 };
    expect(parseResolve(v1.ResolveRequest.encode({ service }).finish())).toMatchObject({ ...plain, countMax: 1_000 });
    expect(parseExplain(v1.ExplainRequest.encode({ service }).finish())).toMatchObject({ ...plain, pageSize: 1_000 });
    expect(parseListWatchers(v1.ListWatchersRequest.encode({ service }).finish())).toEqual({
      namespace: 'default',
      service,
      behindRevision: 0,
    });
  });

  it.each<[rollcall.v1.DrainSelector.$Properties, unknown]>([
    [{ id: 'a' }, { kind: 'id', value: 'a' }],
    [{ version: '1.2 β' }, { kind: 'version', value: '1.2 β' }],
    [{ zone: 'z/1' }, { kind: 'zone', value: 'z/1' }],
    [{ all: true }, { kind: 'all', value: '' }],
  ])('select by %j', (selector, expected) => {
    expect(parseDrain(v1.DrainRequest.encode({ service, selector }).finish()).selector).toEqual(expected);
    expect(parseUndrain(v1.UndrainRequest.encode({ service, selector }).finish()).selector).toEqual(expected);
  });

  const resolve = (wish: rollcall.v1.ResolveRequest.$Properties) => () =>
    parseResolve(v1.ResolveRequest.encode({ service, ...wish }).finish());
  const explain = (wish: rollcall.v1.ExplainRequest.$Properties) => () =>
    parseExplain(v1.ExplainRequest.encode({ service, ...wish }).finish());
  const drain = (wish: rollcall.v1.DrainRequest.$Properties) => () =>
    parseDrain(v1.DrainRequest.encode({ service, ...wish }).finish());

  it.each<[string, () => unknown]>([
    ['service: is required', resolve({ service: '' })],
    ['endpoint: is "Main", must consist of', resolve({ endpoint: 'Main' })],
    ['protocol: is "HTTP", must consist of', resolve({ protocol: 'HTTP' })],
    ['limit: is 1001, must be 0 to 1000', resolve({ limit: 1_001 })],
    ['filter.ports[0]: ', resolve({ filter: { ports: [0] } })],
    ['after_id: is set together with id', explain({ id: 'a', afterId: 'b' })],
    ['page_size: ', explain({ pageSize: 1_001 })],
    ['selector: is required', drain({})],
    ['selector: is missing, set one of id, version, zone, all or host', drain({ selector: {} })],
    ['selector: has id and zone, set only one of', drain({ selector: { id: 'a', zone: 'b' } })],
    ['selector.id: is "a b", must consist of', drain({ selector: { id: 'a b' } })],
    ['selector.version: has 129 bytes', drain({ selector: { version: 'v'.repeat(129) } })],
    ['reason: has 257 bytes', drain({ selector: { all: true }, reason: 'r'.repeat(257) })],
    ['key: is required', () => parseReportHealth(new Uint8Array(0))],
    ['key.id: is required', () => parseReportHealth(v1.ReportHealthRequest.encode({ key: { service } }).finish())],
  ])('are rejected: %s', (problem, parse) => {
    expect(rejectionOf(parse)).toContain(problem);
  });

  it('reject a selector of a newer version, which could mean fewer instances', () => {
    const selector = Buffer.from([0x20, 1, 0x30, 1]);
    const request = Buffer.concat([Buffer.from([0x12, 1, 0x61, 0x1a, selector.length]), selector]);
    expect(rejectionOf(() => parseDrain(request))).toBe('selector: has fields that this member does not know');
  });
});
