import { isIP } from 'node:net';
import type { Command } from 'commander';
import { printableJson } from '../../base/text/printable.ts';
import { checkWithin } from '../../client/input-checks.ts';
import { type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { checkGivenService } from '../instances/instance-options.ts';
import { parseInteger } from '../values.ts';
import { type EntryOptions, isDnsName, labelValue, serviceEntry } from './service-entry.ts';

const examples = `
Examples:
  rollcall export istio web > web.yaml
  rollcall export istio web --host web.example.com --port 8080
  rollcall export istio db --address 240.1.0.1`;

interface IstioFlags extends EntryOptions {
  readonly endpoint?: string;
}

/** The limit of one Resolve response. */
const endpointsMax = 1_000;

export function addIstioCommand(parent: Command, io: CliIo): void {
  const istio = parent
    .command('istio <service>')
    .summary('print a service as an Istio ServiceEntry')
    .description(
      'Prints the instances that can be called now as a ServiceEntry, for kubectl. Their weights follow the ' +
        'route. If there are none, it prints nothing and exits with 3, so that the previous entry stays.',
    )
    .option('--host <name>', 'the name that programs in the mesh call (default: SERVICE.rollcall)')
    .option(
      '--port <number>',
      "the port that they call (default: 80; for TLS, 443; for TCP, the instances' common port)",
      (text) => parseInteger(text, 1),
    )
    .option('--address <ip>', 'the virtual address that they call; it tells TCP services on one port apart')
    .option('--region <name>', 'the region of instances that have none')
    .option('--name <name>', 'the name of the ServiceEntry (default: SERVICE)')
    .option('--endpoint <name>', 'the endpoint of the instances (default: the first)')
    .addHelpText('after', examples)
    .action(async (service: string, flags: IstioFlags) => {
      const context = contextOf(istio, io);
      const { namespace, output } = context;
      checkGivenService(service);
      checkFlags(flags);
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
      const entry = serviceEntry({ namespace, service, endpoints, instances }, flags, (text) => output.message(text));
      if (output.wanted === 'json') return output.lines([printableJson(JSON.stringify(entry))]);
      const { stringify } = await import('yaml');
      // kubectl would read the version "on" as a boolean (YAML 1.1), and "0o17" as a number (YAML 1.2).
      return output.data(stringify(entry, { version: '1.1', compat: 'core' }));
    });
}

function checkFlags({ address, host, name, port, region }: IstioFlags): void {
  const check = (flag: string, value: string | undefined, isValid: (text: string) => boolean, form: string): void => {
    if (value !== undefined && !isValid(value))
      throw new CliError(exitCodes.usage, `${flag} is invalid: ${JSON.stringify(value)}`, `give ${form}`);
  };
  const isHost = (text: string): boolean => isDnsName(text.toLowerCase().replace(/^\*\./, '')) && isIP(text) === 0;
  if (port !== undefined) checkWithin('port', port, 1, 65_535);
  check('--host', host, isHost, 'a DNS name without a port, such as web.example.com');
  check('--name', name, isDnsName, 'a DNS name in lower case, such as web-admin');
  check('--address', address, (text) => isIP(text) !== 0, 'an unused IP address, such as 240.1.0.1');
  check('--region', region, (text) => labelValue.test(text), 'the region of your nodes, such as eu-west-1');
}
