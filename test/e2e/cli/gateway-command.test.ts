import { writeFileSync } from 'node:fs';
import { afterAll, expect, it } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { FakeMember } from '../../kit/doubles/fake-member.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';

const scratch = new Scratch();
const file = scratch.file('gateway.yaml');

afterAll(() => scratch.remove());

/** `more` is appended to a minimal configuration. */
function gateway(more: string) {
  writeFileSync(file, `anonymous: true\nservices: { web: {} }\n${more}\n`);
  return cli('gateway', '--config', file);
}

it('a gateway reports the configuration file and key of an unreadable token file', async () => {
  const { exitCode, stderr } = await gateway('registry: { tokenFile: /there/is/none }');
  expect(exitCode).toBe(exitCodes.usage);
  expect(stderr).toContain(`error: ${file}: registry.tokenFile: cannot be read: `);
  expect(stderr).toContain('\nnext: correct the file; ');
});

it.each([
  ['callers', 'callers: { shop: { tokenFile: /there/is/none } }'],
  ['tls', 'tls: { certificate: /there/is/none, key: /there/is/none }'],
])('a gateway names the key %s if its file cannot be read', async (key, more) => {
  const { exitCode, stderr } = await gateway(more);
  expect(exitCode).toBe(exitCodes.usage);
  expect(stderr).toContain(`error: ${file}: ${key}: ENOENT`);
});

it('a gateway says that its port is in use, and what to change', async () => {
  const other = await FakeMember.start({});
  const { exitCode, stderr } = await gateway(`listen: "${other.address}"`);
  other.kill();
  expect(exitCode).toBe(exitCodes.other);
  expect(stderr).toMatch(
    /^error: cannot listen: listen EADDRINUSE: .+\nnext: free the port, or change the address in /,
  );
});
