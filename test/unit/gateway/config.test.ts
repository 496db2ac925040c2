import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { FileError, formatFileProblem } from '../../../src/base/text/file-text.ts';
import { gatewayConfigOf } from '../../../src/gateway/config.ts';
import { readText } from '../../kit/project/project.ts';

const minimal = 'anonymous: true\nservices: { web: {} }\n';
const configOf = (text: string) => gatewayConfigOf(text, 'gateway.yaml', '/srv', {});

/** `listen`, `services.web.zone`, ... */
function pathsIn(value: unknown, path: readonly string[] = []): string[] {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return [path.join('.')];
  return Object.entries(value).flatMap(([name, below]) => pathsIn(below, [...path, name]));
}

describe('cluster-configs/gateway.yaml', () => {
  const sample = readText('cluster-configs/gateway.yaml');

  it('has every key at its default', () => {
    const config = configOf(minimal);
    expect(configOf(sample)).toEqual(config);
    // The file has a string where the parsed configuration has a host and port.
    const whole = { ...config, listen: '', callers: '' };
    expect(pathsIn({ ...(parse(sample) as object), callers: '' }).toSorted()).toEqual(pathsIn(whole).toSorted());
  });

  it('documents the default of each key', () => {
    const lines = [...sample.matchAll(/Default: (.+)\n *(\w+): (.+)$/gm)];
    const wrong = lines.filter(([, shown = '', name, value = '']) => {
      return name !== 'anonymous' && JSON.stringify(parse(shown)) !== JSON.stringify(parse(value));
    });
    expect(lines).toHaveLength(33);
    expect(wrong.map(([line]) => line)).toEqual([]);
  });

  it('shows a caller and a remote with all their keys', () => {
    const withCaller = sample.replaceAll(/^(callers|remotes): \{\}/gm, '$1:').replaceAll(/^#( {2}.*)$/gm, '$1');
    expect(configOf(withCaller).callers).toEqual({ shop: { tokenFile: '/srv/shop.token', callsPerSecond: 500 } });
    expect(configOf(withCaller).remotes).toEqual({
      us: { tokenFile: '/srv/us-gateway.token', ca: '/srv/us-gateway-ca.crt' },
    });
  });
});

it('paths may begin with ~ or a variable', () => {
  const text = `${minimal}registry: { ca: ~/ca.crt, tokenFile: "$TOKENS/web" }\n`;
  const { registry } = gatewayConfigOf(text, 'gateway.yaml', '/srv', { HOME: '/home/me', TOKENS: '/run/tokens' });
  expect([registry.ca, registry.tokenFile]).toEqual(['/home/me/ca.crt', '/run/tokens/web']);
});

it.each([
  ['anonymous: true\nservices: {}\n', 'gateway.yaml:2: services: is empty; name the services that callers need'],
  ['services: { web: {} }\n', /^gateway\.yaml:1: callers: is missing; name callers with their token files/],
  ['anonymous: true\n', /^gateway\.yaml:1: services: name each service with its settings/],
  [`${minimal}tls: { key: a }\n`, 'gateway.yaml:3: tls: needs both certificate and key'],
  [`${minimal}listens: a\n`, /^gateway\.yaml:3: listens: is not a configuration key; .*listen/],
  ['anonymous: true\nservices: { web: { policy: consistent-hash } }\n', /policy: is "consistent-hash"; write one of/],
])('reports a configuration error with its line: %j', (text, message) => {
  let problems: readonly string[] = [];
  try {
    configOf(text);
  } catch (error) {
    if (error instanceof FileError) problems = error.problems.map(formatFileProblem);
  }
  expect(problems).toEqual([typeof message === 'string' ? message : expect.stringMatching(message)]);
});
