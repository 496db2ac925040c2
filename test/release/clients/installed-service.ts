import { expect } from 'vitest';
import { fastElections, startCluster } from '../../kit/cluster/test-cluster.ts';
import { ExampleService, type ServiceCommand } from './example-service.ts';

/** Starts a member with TLS and enforced roles. The token has only the permissions that `front` needs. */
async function startSecuredMember() {
  const configuration = `${fastElections}auth: { administrators: ['cert:example'] }`;
  const cluster = await startCluster({ processes: true, tls: true, configuration });
  const admin = cluster.client();
  const { token } = await admin.access.createToken({ name: 'front' });
  const tokenFile = cluster.scratch.write('token', `${token}\r\n`);
  const rules = '--allow register=front --allow read=back --allow read=key:default/shop/*';
  await cluster.must(`role set front ${rules} --for token:front`);
  await cluster.must('role enforce on');
  return {
    admin,
    token,
    withCertificate: cluster.environment,
    withToken: { ROLLCALL_CA: cluster.tls.ca, ROLLCALL_TOKEN_FILE: tokenFile, ROLLCALL_SERVER: cluster.servers },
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
