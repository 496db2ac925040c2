import { execFile, spawnSync } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { root } from '../../kit/project/project.ts';

const isolated = ['--map-root-user', '--net'];

/** Adds an address after the start, as keepalived does. A connected socket accepts responses only from its peer. */
const program = `
  import { execSync } from 'node:child_process';
  import { createSocket } from 'node:dgram';
  import { SystemClock } from './src/base/system-clock.ts';
  import { UdpListener } from './src/frontends/dns/udp-listener.ts';

  execSync('ip link set lo up');
  const listener = new UdpListener(new SystemClock(), (bytes, _sender, respond) => respond(bytes));
  await listener.listen({ address: process.argv[1], port: 7453 });
  execSync('ip address add 192.0.2.9/32 dev lo');
  const client = createSocket('udp4', (_bytes, from) => process.stdout.write(from.address, () => process.exit()));
  client.bind(0, '127.0.0.1', () => {
    client.connect(7453, '192.0.2.9', () => setInterval(() => client.send('query'), 200));
  });
`;

it.for(['0.0.0.0', '::'])('DNS on %s responds from the address that was queried', async (wildcard, context) => {
  if (spawnSync('unshare', [...isolated, 'ip', 'link']).status !== 0) context.skip('needs a network namespace and ip');
  const node = [process.execPath, '--import', 'tsx', '--input-type=module', '--eval', program, wildcard];
  const { stdout } = await promisify(execFile)('unshare', [...isolated, ...node], { cwd: root, timeout: 90_000 });
  expect(stdout).toBe('192.0.2.9');
});
