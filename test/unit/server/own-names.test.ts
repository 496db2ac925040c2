import { expect, it } from 'vitest';
import { memberUri } from '../../../src/domain/security/certificate-names.ts';
import { issue, createCa } from '../../../src/server/tls/certificate-authority.ts';
import { memberConfigOf } from '../../../src/server/config/config.ts';
import { ownNames } from '../../../src/server/tls/own-names.ts';
import { ReplacedFiles } from '../../kit/support/transport/certificates.ts';

const configOf = (listen: string) =>
  memberConfigOf(
    `memberId: a
dataDirectory: data/a
initialMembers: [{ id: a, peer: "a.peers.example:7401", client: "a.Example:7400" }]
insecure: true
listen: { client: "127.0.0.1:7400", peer: "127.0.0.1:7401", http: "127.0.0.1:7402", ${listen} }
`,
    'm.yaml',
    '/srv',
  );

it('recognizes the host names in the configuration and the current certificate', async () => {
  const nowMs = Date.now();
  const authority = await createCa('members', nowMs);
  const certificateFor = async (...hosts: readonly string[]) =>
    issue(authority, { name: 'a', uri: memberUri('a'), hosts, nowMs });
  const files = new ReplacedFiles({
    ...(await certificateFor('old.example')),
    memberAuthorities: [authority.certificate],
    clientAuthorities: [],
  });
  const isOwn = ownNames(configOf('web: "web.example:7403", webNames: [registry.example.]'), files);
  const known = ['a.example', 'A.example.', 'a.peers.example', 'web.example', 'registry.example', 'old.example'];
  expect(known.filter((name) => !isOwn(name))).toEqual([]);
  expect(['evil.example', 'example', 'a', ' '].filter(isOwn)).toEqual([]);
  files.replace(await certificateFor('*.new.example'));
  expect(['old.example', 'b.new.example'].map(isOwn)).toEqual([false, true]);
});

it.each([
  ['"registry.example:7403"', 'is "registry.example:7403"; write a host name without a port'],
  ['7', 'is 7; write a host name without a port'],
])('rejects %s as a host name', (name, problem) => {
  expect(() => configOf(`webNames: [${name}]`)).toThrow(`m.yaml:5: listen.webNames[0]: ${problem}`);
});
