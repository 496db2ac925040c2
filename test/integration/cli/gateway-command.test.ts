import { expect, it } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';

// Without a registry, a gateway waits for seconds before it listens.
const cluster = await startCluster();
const { scratch } = cluster;
const file = scratch.file('gateway.yaml');

/** `more` is appended to a minimal configuration. */
function gateway(more: string, registry: string = `servers: [${cluster.servers}]`) {
  scratch.write('gateway.yaml', `anonymous: true\nservices: { web: {} }\nregistry: { ${registry} }\n${more}\n`);
  return cluster.cli(`gateway --config ${file}`);
}

it('a gateway reports the configuration file and key of an unreadable token file', async () => {
  const { exitCode, stderr } = await gateway('', 'tokenFile: /there/is/none');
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
  const { exitCode, stderr } = await gateway(`listen: 127.0.0.1:${await serveHttp(() => undefined)}`);
  expect(exitCode).toBe(exitCodes.other);
  expect(stderr).toMatch(
    /^error: cannot listen: listen EADDRINUSE: .+\nnext: free the port, or change the address in /,
  );
});
