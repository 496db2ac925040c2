import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  formatDuration,
  formatEndpoint,
  parseDuration,
  parseEndpoint,
  parseInteger,
  parsePair,
  parseServers,
} from '../../../src/cli/values.ts';

describe('option parsing', () => {
  it.each([
    ['500ms', 500],
    ['10s', 10_000],
    ['1.5m', 90_000],
    ['1h30m', 5_400_000],
    ['24h', 86_400_000],
    ['1d12h', 129_600_000],
  ])('reads the duration %s', (text, ms) => {
    expect(parseDuration(text)).toBe(ms);
  });

  it.each(['', '10', 's', '10 s', '-1s', '1w', '10s!', '0s', '1e3s', '999999999h'])(
    'rejects the duration "%s"',
    (text) => {
      expect(() => parseDuration(text)).toThrow(/is not a valid duration; write e.g. 500ms/);
    },
  );

  it('round-trips durations to a tenth of a second', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 86_400_000 }), (ms) => {
        const grain = ms < 1_000 ? 1 : 100;
        expect(Math.abs(parseDuration(formatDuration(ms)) - ms)).toBeLessThan(grain);
      }),
    );
  });

  it.each([
    ['main=grpc://10.0.0.7:8080', { name: 'main', protocol: 'grpc', address: '10.0.0.7', port: 8080 }],
    ['web=http://[::1]:80', { name: 'web', protocol: 'http', address: '::1', port: 80 }],
    ['a.b=h2c://db.local:65535', { name: 'a.b', protocol: 'h2c', address: 'db.local', port: 65_535 }],
  ])('round-trips the endpoint %s', (text, endpoint) => {
    expect(parseEndpoint(text)).toEqual(endpoint);
    expect(formatEndpoint(endpoint)).toBe(text);
  });

  it('omits a missing port when formatting an endpoint', () => {
    const endpoint = { name: 'main', protocol: 'tcp', address: '::1', port: 0 };
    expect(formatEndpoint(endpoint)).toBe('main=tcp://[::1]');
  });

  it.each([
    ['', 'it is empty; write name=protocol://host:port, e.g. main=grpc://10.0.0.7:80'],
    ['grpc://h:1', 'it has no name; write main=grpc://h:1'],
    ['m=h:1', 'it has no protocol; write m=http://h:1'],
    ['m=http://:1', 'it has no host; write m=http://127.0.0.1:1'],
    ['m=https://h', 'it has no port; write m=https://h:443'],
    ['m=grpc://h:0', 'its port is 0, not 1 to 65535; write m=grpc://h:8080'],
    ['m=grpc://h:65536', 'its port is 65536, not 1 to 65535; write m=grpc://h:8080'],
    ['m=grpc://::1:7', 'an IPv6 address needs brackets, and a port after them; write m=grpc://[::1]:7'],
    ['m=http://h:1/x', 'it has a path; write m=http://h:1'],
    ['m=http://me:secret@h:1', 'it has a user; write m=http://h:1'],
    ['Main=HTTP://h:1', 'its name has capital letters, and its protocol has capital letters; write main=http://h:1'],
    ['m_1=http://h:1', 'its name has characters other than a-z, 0-9, "-" and "."; write m-1=http://h:1'],
    ['m = http://h:1', 'it has spaces; write m=http://h:1'],
    ['m:http://h:1', 'its name is followed by ":" instead of "="; write m=http://h:1'],
    ['m=http:/h:1', 'its protocol is not followed by "://"; write m=http://h:1'],
    ['m=http//h:1', 'its protocol is not followed by "://"; write m=http://h:1'],
    ['m=//h:1', 'it has no protocol; write m=http://h:1'],
    ['"m=http://h:1"', 'it has quotes; write m=http://h:1'],
    ['m=http://[::1:7', 'an IPv6 address needs brackets, and a port after them; write m=http://[::1]:7'],
    [
      'm=http://fe80::a',
      'an IPv6 address needs brackets, and a port after them, and it has no port; write m=http://[fe80::a]:80',
    ],
    [
      'm=http://::1',
      'an IPv6 address needs brackets, and a port after them, and it has no port; write m=http://[::1]:80',
    ],
    ['7', 'it has no name, and it has no protocol, and it has no host; write main=http://127.0.0.1:7'],
    ['m=http://[::g]:1', '[::g] is not a valid host'],
    ['m=http://0.0.0.0:1', 'nobody can connect to 0.0.0.0; write m=http://127.0.0.1:1'],
    ['m=http://[::]:1', 'nobody can connect to [::]; write m=http://[::1]:1'],
    [
      '0.0.0.0:1',
      'it has no name, and it has no protocol, and nobody can connect to 0.0.0.0; write main=http://127.0.0.1:1',
    ],
  ])('rejects the endpoint "%s": %s', (text, mistake) => {
    expect(() => parseEndpoint(text)).toThrow(`"${text}" is not a valid endpoint: ${mistake}.`);
    const [, corrected] = / write (\S+=\S+)$/.exec(mistake) ?? [];
    if (corrected !== undefined) expect(formatEndpoint(parseEndpoint(corrected))).toBe(corrected);
  });

  it('parses pairs, servers and integers', () => {
    expect(parsePair('k=v=w')).toEqual(['k', 'v=w']);
    expect(parsePair('k=')).toEqual(['k', '']);
    expect(() => parsePair('=v')).toThrow(/key=value/);
    expect(() => parsePair('k')).toThrow(/key=value/);
    expect(parseServers('a:1, [::1]:2')).toEqual(['a:1', '[::1]:2']);
    expect(() => parseServers('a:1,')).toThrow(/host:port/);
    expect(parseInteger('9007199254740991')).toBe(Number.MAX_SAFE_INTEGER);
    for (const bad of ['9007199254740992', '-1', '1.5', '', '0x1']) expect(() => parseInteger(bad)).toThrow(/whole/);
    expect(() => parseInteger('0', 1)).toThrow(/at least 1/);
  });
});
