import { isIP } from 'node:net';
import type { Command } from 'commander';
import { printableJson } from '../../base/text/printable.ts';
import { checkWithin } from '../../client/input-checks.ts';
import type { Instance, ResolvedEndpoint } from '../../client/types.ts';
import { type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { checkGivenService } from '../registry/instance-options.ts';
import { parseInteger } from '../values.ts';

const examples = `
Examples:
  rollcall export istio web > web.yaml
  rollcall export istio web --host web.example.com --port 8080`;

interface IstioFlags {
  readonly host?: string;
  readonly port: number;
  readonly endpoint?: string;
}

/** The limit of one Resolve response. */
const endpointsMax = 1_000;
const istioProtocols = ['http', 'https', 'grpc', 'http2', 'mongo', 'tls'];
const labelValue = /^[A-Za-z0-9](?:[\w.-]{0,61}[A-Za-z0-9])?$/;

export function addIstioCommand(parent: Command, io: CliIo): void {
  const istio = parent
    .command('istio <service>')
    .summary('print a service as an Istio ServiceEntry')
    .description(
      'Prints the instances that can be called now as a ServiceEntry, for kubectl. If there are none, it prints ' +
        'nothing and exits with 3, so that the previous entry stays.',
    )
    .option('--host <name>', 'the name that programs in the mesh call (default: SERVICE.rollcall)')
    .option('--port <number>', 'the port that they call', (text) => parseInteger(text, 1), 80)
    .option('--endpoint <name>', 'the endpoint of the instances (default: the first)')
    .addHelpText('after', examples)
    .action(async (service: string, flags: IstioFlags) => {
      const context = contextOf(istio, io);
      const { namespace, output } = context;
      checkGivenService(service);
      checkWithin('port', flags.port, 1, 65_535);
      const [{ callable, endpoints }, { instances }] = await withRetryNotices(context, (client) =>
        Promise.all([
          client.resolve(service, { namespace, endpoint: flags.endpoint, caller: 'istio' }),
          client.discoverStream({ namespace, service }),
        ]),
      );
      if (endpoints.length === 0) {
        const hint = `\`rollcall explain ${service}\` says why`;
        throw new CliError(exitCodes.notFound, `no instance of ${service} can be called`, hint, {
          reason: 'NOT_CALLABLE',
        });
      }
      if (callable > endpointsMax) output.message(`the entry has ${endpointsMax} of ${callable} instances`);
      const name = [service, ...(namespace === 'default' ? [] : [namespace])].join('.').replaceAll('_', '-');
      const entry = serviceEntry(name, endpoints, instances, flags);
      if (output.format === 'json') return output.lines([printableJson(JSON.stringify(entry))]);
      const { stringify } = await import('yaml');
      // kubectl reads YAML 1.1, in which a version such as "on" would be a boolean.
      return output.data(stringify(entry, { version: '1.1' }));
    });
}

function serviceEntry(
  name: string,
  all: readonly ResolvedEndpoint[],
  instances: readonly Instance[],
  { host = `${name}.rollcall`, port }: IstioFlags,
): object {
  // Rollcall calls instances of weight 0 only if there is no other. Istio would call them all the time.
  const weighted = all.filter(({ weight }) => weight > 0);
  const endpoints = (weighted.length > 0 ? weighted : all).toSorted((a, b) => (a.id < b.id ? -1 : 1));
  const protocol = istioProtocols.find((known) => endpoints.every((each) => each.protocol === known)) ?? 'tcp';
  const regions = new Map(instances.map(({ id, region }) => [id, region]));
  return {
    apiVersion: 'networking.istio.io/v1',
    kind: 'ServiceEntry',
    metadata: { name, labels: { 'app.kubernetes.io/managed-by': 'rollcall' } },
    spec: {
      hosts: [host],
      location: 'MESH_INTERNAL',
      resolution: endpoints.every(({ address }) => isIP(address) !== 0) ? 'STATIC' : 'DNS',
      ports: [{ number: port, name: protocol, protocol: protocol.toUpperCase() }],
      endpoints: endpoints.map(({ address, id, port: own, version, weight, zone }) => {
        // Istio accepts a zone only within a region.
        const locality = [regions.get(id) ?? '', zone].join('/').replace(/\/$/, '');
        return {
          address,
          ports: { [protocol]: own },
          weight: Math.max(1, weight),
          ...(/^\w[\w.-]*(?:\/[\w.-]+)?$/.test(locality) && { locality }),
          ...(labelValue.test(version) && { labels: { version } }),
        };
      }),
    },
  };
}
