import { freePortRange } from '../../fixtures/free-ports.ts';
import { readText } from '../../project/project.ts';
import { grpcCall, grpcClient } from '../drivers/grpc-call.ts';
import { local } from '../rig/members.ts';
import { adapt, type CallerContext, type CallerKind, callerOf, domainOf, firstMissing } from './caller.ts';
import { httpCall } from './http-call.ts';

/** Starts the example's sidecar, and returns its port. That opens only once a member has sent the listener. */
async function startSidecar({ members, name, target, workspace }: CallerContext): Promise<number> {
  const port = await freePortRange(1);
  const bootstrap = adapt(
    readText('examples/mesh/envoy-sidecar.yaml'),
    [/checkout/g, name],
    [/zone: ""/, `zone: "${target.zone ?? ''}"`],
    [/ services: \[.*\]/, ` services: [${domainOf(target)}]`],
    [/\b15001\b/g, `${port}`],
    [
      /(?<head>.*port_value: )7400(?<tail>.*\n)/,
      members.all.map(({ relays }) => `$<head>${relays.callers.client.port}$<tail>`).join(''),
    ],
  );
  const file = workspace.write('envoy.yaml', bootstrap);
  workspace.spawn(['envoy', '-c', file, '--concurrency', '1', '--disable-hot-restart', '-l', 'warning']);
  return port;
}

const common = { groups: ['envoy'], missing: () => firstMissing('envoy') };

export const envoyCallers: readonly CallerKind[] = [
  {
    ...common,
    name: 'envoy-http',
    async start(context) {
      const port = await startSidecar(context);
      const host = domainOf(context.target);
      return callerOf(context, (request) => httpCall({ port, headers: { host, ...request.headers } }, request));
    },
  },
  {
    ...common,
    name: 'envoy-grpc',
    async start(context) {
      const options = { 'grpc.default_authority': domainOf(context.target), 'grpc.max_reconnect_backoff_ms': 500 };
      const client = grpcClient(local(await startSidecar(context)), options);
      context.workspace.onClose(() => client.close());
      return callerOf(context, (request) => grpcCall(client, request));
    },
  },
];
