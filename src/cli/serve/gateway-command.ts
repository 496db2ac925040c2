import type { Command } from 'commander';
import { Option } from 'commander';
import { FileError } from '../../base/text/file-text.ts';
import { isListenError, listenErrorText } from '../../base/net/listen-error.ts';
import { ClientError } from '../../client/client-error.ts';
import type { GatewayConfig } from '../../gateway/config.ts';
import { keepRenewed } from '../access/login-renewal.ts';
import { type CliContext, type CliIo, contextOf } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { identityFailure } from '../secure-calls/keeper-options.ts';

const examples = `
Examples:
  rollcall gateway --anonymous --all-services
  rollcall gateway --listen 0.0.0.0:7404 --anonymous --all-services
  rollcall gateway --config cluster-configs/gateway.yaml
  curl http://127.0.0.1:7404/web/`;

const hint = 'correct the file; cluster-configs/gateway.yaml has all keys';

interface GatewayFlags {
  readonly config?: string;
  readonly listen?: string;
  readonly metrics?: string;
  readonly anonymous?: true;
  readonly allServices?: true;
}

export function addGatewayCommand(program: Command, io: CliIo): void {
  const withoutFile = (flags: string, text: string): Option => new Option(flags, text).conflicts('config');
  program
    .command('gateway')
    .summary('call services for programs without a client library')
    .description(
      'Runs a gateway until SIGINT or SIGTERM. A call of http://HOST:7404/SERVICE/PATH goes to an instance of the ' +
        'service. It takes its settings either from --config, or from the other options; it then finds the ' +
        'cluster like any command. cluster-configs/gateway.yaml is an example with comments.',
    )
    .option('--config <file>', 'YAML file with the settings of the gateway')
    .addOption(withoutFile('--all-services', 'serve every service of the namespace'))
    .addOption(withoutFile('--anonymous', 'accept callers without a token; they cannot register instances'))
    .addOption(withoutFile('--listen <host:port>', 'where callers reach the gateway (default: 127.0.0.1:7404)'))
    .addOption(withoutFile('--reject-other-sites', 'the default').hideHelp())
    .addOption(withoutFile('--metrics <host:port>', 'serve /metrics and /healthz here'))
    .addHelpText('after', examples)
    .action((flags: GatewayFlags, command: Command) =>
      flags.config === undefined ? runFromFlags(flags, contextOf(command, io)) : runFromFile(flags.config, io),
    );
}

async function runFromFile(path: string, io: CliIo): Promise<void> {
  const { loadGatewayConfig } = await import('../../gateway/config.ts');
  const { registryText } = await import('../../gateway/start-files.ts');
  const loaded = await loadGatewayConfig(path, io.workingDirectory, io.environment).catch((error: unknown) => {
    if (!(error instanceof FileError)) throw error;
    throw new CliError(exitCodes.usage, error.message, hint);
  });
  await run(loaded, io, `the address in ${path}`).catch((error: unknown) => {
    if (error instanceof FileError) throw new CliError(exitCodes.usage, `${path}: ${error.message}`, hint);
    if (!(error instanceof ClientError) || error.field === undefined) throw identityFailure(error);
    const message = `${path}: ${registryText(error)}`;
    throw new CliError(exitCodes.usage, message, hint, { reason: error.reason, field: error.field });
  });
}

async function runFromFlags(flags: GatewayFlags, context: CliContext): Promise<void> {
  const { io, login, output, timeoutMs, tokenFile } = context;
  const config = await configOf(flags, context);
  context.checkCluster?.();
  const usesLogin = login !== undefined && tokenFile === login.tokenLink;
  const renewing = usesLogin ? await keepRenewed(login, timeoutMs, output) : undefined;
  await run(config, io, flags.metrics === undefined ? '--listen' : '--listen or --metrics').finally(() =>
    renewing?.stop(),
  );
}

/** @param address Where the user sets the address. */
async function run(config: GatewayConfig, io: CliIo, address: string): Promise<void> {
  const { runGateway } = await import('../../gateway/run-gateway.ts');
  await runGateway(config, io.interrupted('server')).catch((error: unknown) => {
    if (!isListenError(error)) throw error;
    const next = `free the port, or change ${address}`;
    throw new CliError(exitCodes.other, listenErrorText(error), next, { reason: 'PORT_IN_USE' });
  });
}

async function configOf(flags: GatewayFlags, context: CliContext): Promise<GatewayConfig> {
  const { allServices, anonymous, listen, metrics } = flags;
  if (!allServices || !anonymous) {
    const message = 'without --config, the gateway needs --all-services and --anonymous';
    const next = 'give both to let every caller reach every service; to restrict either, write a file for --config';
    throw new CliError(exitCodes.usage, message, next, { field: allServices ? 'anonymous' : 'allServices' });
  }
  const { anyService, gatewayConfigOf } = await import('../../gateway/config.ts');
  const { io, namespace, preferredServers, servers, tls, tokenFile = '' } = context;
  // JSON is YAML: this goes through the same checks as a file.
  const text = JSON.stringify({ listen, metrics, anonymous, services: { [anyService]: { namespace } } });
  try {
    const config = gatewayConfigOf(text, 'rollcall gateway', io.workingDirectory, io.environment);
    const { ca = '', certificate = '', key = '' } = tls ?? {};
    const preferred = preferredServers?.split(',').flatMap((each) => each.trim() || []) ?? [];
    const registry = { servers, preferredServers: preferred, ca, certificate, key, tokenFile, cacheDirectory: '' };
    return { ...config, registry };
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    const { field: path = '', text: problem } = error.problems[0] ?? {};
    const field = path.replace(/.*\./, '');
    throw new CliError(exitCodes.usage, `--${field} ${problem}`, `or leave out --${field}`, { field });
  }
}
