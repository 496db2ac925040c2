import { describe, expect, it } from 'vitest';
import { memberConfigOf } from '../../../src/server/config/config.ts';

const listening = (web: string) => {
  const text = `memberId: a
dataDirectory: data/a
initialMembers: [{ id: a, peer: "127.0.0.1:7401", client: "127.0.0.1:7400" }]
listen: { client: "127.0.0.1:7400", peer: "127.0.0.1:7401", http: "127.0.0.1:7402"${web} }
`;
  return memberConfigOf(text, 'm.yaml', '/srv').listen.web;
};

describe('`listen.web`', () => {
  it.each([
    ['is off by default', '', ''],
    ['may be empty', ', web: ""', ''],
    ['takes an address', ', web: "127.0.0.1:7403"', { host: '127.0.0.1', port: 7_403 }],
  ])('%s', (_name, web, parsed) => {
    expect(listening(web)).toEqual(parsed);
  });

  it.each([
    ['nothing', '', 'is empty; write host:port with a port of 0 to 65535'],
    ['no port', '"127.0.0.1"', 'is "127.0.0.1"; write host:port with a port of 0 to 65535'],
    ['the port of another', '"127.0.0.1:7402"', 'is 127.0.0.1:7402, which listen.http already uses; write another'],
    ['an open address without TLS', '"0.0.0.0:7403"', 'is 0.0.0.0:7403, which other machines can reach'],
  ])('rejects %s', (_name, web, problem) => {
    expect(() => listening(`, web: ${web}`)).toThrow(`m.yaml:4: listen.web: ${problem}`);
  });
});
