import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { planMembers, ProcessCluster, waitFor } from '../../kit/processes/process-cluster.ts';
import { makeTls } from '../../kit/processes/tls-cluster.ts';
import { stepMs } from './example-cluster.ts';
import { type Command, ExampleProgram } from './example-program.ts';

/** The example reaches a member with TLS and a certificate or a token, and is refused without either. */
export async function expectEncryption(command: Command): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-example-'));
  const members = await planMembers(1);
  const { configurations, client } = await makeTls(join(directory, 'tls'), members);
  const administrators = 'auth:\n  administrators: [cert:example]\n';
  const extraConfiguration = new Map([...configurations].map(([id, lines]) => [id, `${lines}${administrators}`]));
  const cluster = new ProcessCluster({ directory, members, extraConfiguration });
  const discover = async (environment: Readonly<Record<string, string>>): Promise<ExampleProgram> => {
    const args = ['discover', 'shop', '--server', cluster.clientAddresses.join(',')];
    const program = new ExampleProgram(command, args, environment);
    await program.ended;
    return program;
  };
  try {
    cluster.startAll();
    await cluster.leader(stepMs);
    const known = await discover(client);
    expect(known.lines).toMatchObject([{ event: 'discovered', instances: 0 }]);
    // A member also accepts plaintext from loopback, so only this rejection proves that the example uses TLS.
    const { ROLLCALL_CA } = client;
    const anonymous = await discover({ ROLLCALL_CA });
    expect(anonymous.transcript).toContain('needs a client certificate');
    const tls = { ca: ROLLCALL_CA, certificate: client.ROLLCALL_CERTIFICATE, key: client.ROLLCALL_KEY };
    const admin = new RollcallClient({ servers: cluster.clientAddresses, tls });
    await waitFor('the feature level', stepMs, async () => (await admin.status()).featureLevel >= 5 || undefined);
    const { token } = await admin.access.createToken({ name: 'example' });
    admin.close();
    const named = await discover({ ROLLCALL_CA, ROLLCALL_TOKEN: token });
    expect(named.lines).toMatchObject([{ event: 'discovered', instances: 0 }]);
  } finally {
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}
