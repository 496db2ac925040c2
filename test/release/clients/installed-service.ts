import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { runCommand } from '../../kit/processes/command.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { makeTls } from '../../kit/cluster/tls-files.ts';
import { ExampleService, type ServiceCommand, testDirectory, timeout } from './example-service.ts';

/** Starts a member with TLS and enforced roles. The token has only the permissions that `front` needs. */
async function startSecuredMember() {
  const directory = testDirectory();
  const members = await planMembers(1);
  const { configurations, client: certificate } = await makeTls(join(directory, 'tls'), members);
  const configuration = `${configurations.get('a')}auth:\n  administrators: [cert:example]\n`;
  const cluster = new Cluster({ directory, members, configuration });
  onTestFinished(() => cluster.stop());
  cluster.startAll();
  await cluster.leader(timeout);

  const server = cluster.clientAddresses.join();
  const tls = {
    ca: certificate.ROLLCALL_CA,
    certificate: certificate.ROLLCALL_CERTIFICATE,
    key: certificate.ROLLCALL_KEY,
  };
  const admin = new RollcallClient({ servers: server, tls });
  onTestFinished(() => admin.close());
  await expect.poll(async () => (await admin.status()).featureLevel).toBeGreaterThanOrEqual(5);
  const tokenFile = join(directory, 'token');
  const { token } = await admin.access.createToken({ name: 'front' });
  writeFileSync(tokenFile, `${token}\r\n`);
  const options = Object.entries({ server, ...tls }).map(([name, value]) => `--${name}=${value}`);
  const rules = '--allow register=front --allow read=back --allow read=key:default/shop/*';
  for (const command of [`role set front ${rules} --for token:front`, 'role enforce on']) {
    await runCommand([...command.split(' '), ...options], timeout);
  }
  return {
    admin,
    token,
    withCertificate: { ...certificate, ROLLCALL_SERVER: server },
    withToken: { ROLLCALL_CA: tls.ca, ROLLCALL_TOKEN_FILE: tokenFile, ROLLCALL_SERVER: server },
  };
}

/** Checks that the example service registers, calls another, follows a setting and retires. */
export async function expectWorkingService(program: ServiceCommand): Promise<void> {
  const { admin, token, withCertificate, withToken } = await startSecuredMember();
  const [back, front] = await Promise.all([
    ExampleService.start(admin, program, { ...withCertificate, ROLLCALL_SERVICE: 'back', VERSION: 'v1' }),
    ExampleService.start(admin, program, { ...withToken, ROLLCALL_SERVICE: 'front', VERSION: 'v2', UPSTREAM: 'back' }),
  ]);
  expect(await front.get()).toBe('hello from front v2\nhello from back v1\n');

  await admin.config.put('shop/greeting', 'grüezi');
  await expect.poll(() => front.get()).toBe('grüezi from front v2\ngrüezi from back v1\n');

  await Promise.all([back.stop(), front.stop()]);
  for (const service of ['back', 'front']) expect((await admin.discover({ service })).instances).toEqual([]);
  expect(front.output).not.toContain(token);
}
