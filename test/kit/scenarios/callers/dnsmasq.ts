import { Resolver } from 'node:dns/promises';
import { freePortRange } from '../../processes/free-ports.ts';
import { readText } from '../../project/project.ts';
import { local } from '../rig/members.ts';
import { isIsolated, isolationHint } from '../rig/network.ts';
import { listening } from '../rig/waiting.ts';
import { adapt, type CallerKind, callerOf, domainOf, firstMissing } from './caller.ts';
import { httpCall } from './http-call.ts';

/** A program that looks up A records in a local cache for each call, and calls the first address. */
export const dnsmasq: CallerKind = {
  name: 'dnsmasq',
  groups: ['dns'],
  missing: () => (isIsolated ? firstMissing('dnsmasq') : isolationHint),
  async start(context) {
    const { members, providers, target, workspace } = context;
    const port = await freePortRange(1);
    const servers = members.all.map(({ dns }) => `$<head>${dns}`).join('\n');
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
