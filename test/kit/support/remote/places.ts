import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { must } from '../../../../src/base/assert.ts';
import { RollcallClient } from '../../../../src/client/client.ts';
import type { InstanceInput } from '../../../../src/client/types.ts';
import { runCommand } from '../../processes/command.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { Cluster } from '../../cluster/cluster.ts';
import { planMembers } from '../../cluster/member-plan.ts';
import { makeTls } from '../../cluster/tls-files.ts';

export const soon = { timeout: 30_000, interval: 50 };

/** A cluster of one member, as a process. Clients on this machine need no TLS. */
export async function startPlace(name: string, hasTls = false, configuration = '') {
  const directory = mkdtempSync(join(tmpdir(), `rollcall-${name}-`));
  const [planned] = await planMembers(1, true);
  const [dns] = await freePorts(1);
  const member = { ...must(planned, 'member'), dns };
  const tls = hasTls ? await makeTls(join(directory, 'tls'), [member]) : undefined;
  const lines = `clusterName: ${name}\nauth: {administrators: [anonymous]}\n${tls?.configurations.get('a') ?? ''}`;
  const cluster = new Cluster({ directory, members: [member], configuration: configuration + lines });
  cluster.startAll();
  const address = `127.0.0.1:${member.client}`;
  const client = new RollcallClient({ servers: [address], callTimeoutMs: 30_000 });
  await client.listServices();
  const put = async (service: string, port: number, more: Partial<InstanceInput> = {}, protocol = 'http') => {
    const endpoints = [{ name: 'main', protocol, address: '127.0.0.1', port }];
    await client.register({
      instance: { service, id: `i${port}`, endpoints, ...more },
      lifetime: { persistent: true },
    });
  };
  const stop = async (): Promise<void> => {
    client.close();
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  };
  return {
    address,
    client,
    cluster,
    directory,
    member,
    put,
    stop,
    caFile: tls?.client.ROLLCALL_CA ?? '',
    remove: (service: string, port: number) => client.deregister({ service, id: `i${port}` }),
    run: (...args: readonly string[]) => runCommand([...args, '--server', address], 60_000),
  };
}

export type Place = Awaited<ReturnType<typeof startPlace>>;
