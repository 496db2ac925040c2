import type { Command } from 'commander';
import { FileError } from '../../base/text/file-text.ts';
import { isListenError, listenErrorText } from '../../base/net/listen-error.ts';
import { ClientError } from '../../client/client-error.ts';
import type { CliIo } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { identityFailure } from '../secure-calls/keeper-options.ts';

const examples = `
Examples:
  rollcall gateway --config cluster-configs/gateway.yaml
  curl http://127.0.0.1:7404/web/`;

const hint = 'correct the file; cluster-configs/gateway.yaml has all keys';

export function addGatewayCommand(program: Command, io: CliIo): void {
  program
    .command('gateway')
    .summary('call services for programs without a client library')
    .description(
      'Runs a gateway until SIGINT or SIGTERM. A call of http://HOST:7404/SERVICE/PATH goes to an instance of the ' +
        'service. cluster-configs/gateway.yaml is an example with comments.',
    )
    .requiredOption('--config <file>', 'YAML file with the settings of the gateway')
    .addHelpText('after', examples)
    .action(async ({ config }: { readonly config: string }) => {
      const { loadGatewayConfig } = await import('../../gateway/config.ts');
      const { runGateway } = await import('../../gateway/run-gateway.ts');
      const { registryText } = await import('../../gateway/start-files.ts');
      const loaded = await loadGatewayConfig(config, io.workingDirectory, io.environment).catch((error: unknown) => {
        if (!(error instanceof FileError)) throw error;
        throw new CliError(exitCodes.usage, error.message, hint);
      });
      await runGateway(loaded, io.interrupted('server')).catch((error: unknown) => {
        if (isListenError(error)) {
          const next = `free the port, or change the address in ${config}`;
          throw new CliError(exitCodes.other, listenErrorText(error), next, { reason: 'PORT_IN_USE' });
        }
        if (error instanceof FileError) throw new CliError(exitCodes.usage, `${config}: ${error.message}`, hint);
        if (!(error instanceof ClientError) || error.field === undefined) throw identityFailure(error);
        const message = `${config}: ${registryText(error)}`;
        throw new CliError(exitCodes.usage, message, hint, { reason: error.reason, field: error.field });
      });
    });
}
