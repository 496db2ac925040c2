import { createSocket, type RemoteInfo } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { freePortRange } from '../../fixtures/free-ports.ts';
import { readText } from '../../project/project.ts';
import { local } from '../rig/members.ts';
import { isIsolated, isolationHint } from '../rig/network.ts';
import { listening } from '../rig/waiting.ts';
import type { Workspace } from '../rig/workspace.ts';
import { adapt, type CallerKind, callerOf, domainOf, firstMissing } from './caller.ts';
import { httpCall } from './http-call.ts';

/** Starts a UDP relay that delays the responses of a DNS port. */
async function delayedPort(port: number, workspace: Workspace): Promise<number> {
  const senders = new Map<number, RemoteInfo>();
  const respond = (bytes: Buffer): void => {
    const sender = senders.get(bytes.readUInt16BE(0));
    if (sender !== undefined) socket.send(bytes, sender.port, sender.address);
  };
  const socket = createSocket('udp4', (bytes, sender) => {
    if (sender.port === port) return void setTimeout(respond, 200, bytes);
    senders.set(bytes.readUInt16BE(0), sender);
    socket.send(bytes, port, '127.0.0.1');
  });
  workspace.onClose(() => {
    senders.clear();
    socket.close();
  });
  await once(socket.bind(0, '127.0.0.1'), 'listening');
  return socket.address().port;
}

/** A program that looks up A records in a local cache for each call, and calls the first address. */
export const dnsmasq: CallerKind = {
  name: 'dnsmasq',
  groups: ['dns'],
  missing: () => (isIsolated ? firstMissing('dnsmasq') : isolationHint),
  async start(context) {
    const { members, providers, target, workspace } = context;
    const port = await freePortRange(1);
    const ports = await Promise.all(
      members.all.map(async ({ dns, id }) => (id === (target.nearestMember ?? id) ? dns : delayedPort(dns, workspace))),
    );
    const servers = ports.map((dns) => `$<head>${dns}`).join('\n');
    const text = adapt(readText('examples/mesh/dns/dnsmasq.conf'), [/^(?<head>server=.*#)7453$/m, servers]);
    const file = workspace.write('dnsmasq.conf', text);
    const isolated = ['--no-daemon', '--no-resolv', '--no-hosts', '--bind-interfaces', '--listen-address=127.0.0.1'];
    workspace.spawn(['dnsmasq', ...isolated, `--port=${port}`, `--conf-file=${file}`]);
    await listening(port);
    return callerOf(context, async (request) => {
      // A shared resolver would add its own cache, and shorten its timeout after quick responses.
      const resolver = new Resolver({ timeout: Math.ceil(request.timeoutMs / 3), tries: 2 });
      resolver.setServers([local(port)]);
      const [host = ''] = await resolver.resolve4(domainOf(target));
      await httpCall({ host, port: providers.portAt(host) }, request);
    });
  },
};
