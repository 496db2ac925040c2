import { stringify } from 'yaml';
import { freePortRange } from '../../fixtures/free-ports.ts';
import { launcher } from '../../processes/launcher.ts';
import { local } from '../rig/members.ts';
import { listening } from '../rig/waiting.ts';
import { type CallerKind, callerOf } from './caller.ts';
import { httpCall } from './http-call.ts';

export const gateway: CallerKind = {
  name: 'gateway',
  groups: ['node-only'],
  async start(context) {
    const { members, target, workspace } = context;
    const { namespace, service, tag, zone } = target;
    const port = await freePortRange(1);
    const configuration = {
      anonymous: true,
      listen: local(port),
      registry: { servers: members.addresses('callers'), cacheDirectory: 'cache' },
      services: { [service]: { namespace, zone } },
    };
    const file = workspace.write('gateway.yaml', stringify(configuration));
    workspace.spawn([process.execPath, launcher, 'gateway', '--config', file]);
    await listening(port);
    const path = tag === undefined ? `/${service}/` : `/invoke?name=${service}&tag=${tag}`;
    return callerOf(context, (request) => httpCall({ port, path }, request));
  },
};
