import { existsSync } from 'node:fs';
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Listener } from '../../agent/config/consul-config.ts';
import type { AgentFlags } from '../../agent/config/settings.ts';
import { FileError } from '../../base/text/file-text.ts';
import type { CliIo } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { collecting } from '../values.ts';

const consulDirectory = '/etc/consul.d';

const examples = `
Examples:
  rollcall agent --members 10.0.0.1:7403,10.0.0.2:7403,10.0.0.3:7403 --ca ca.crt
  rollcall agent --members 127.0.0.1:7403 --data-dir data --config-dir consul.d`;

interface Options extends Omit<AgentFlags, 'configDir' | 'members' | 'preferredMembers'> {
  readonly members: string;
  readonly preferredMembers?: string;
  readonly configDir?: readonly string[];
  readonly namespace: string;
}

export function addAgentCommand(program: Command, io: CliIo): void {
  program
    .command('agent')
    .summary("replace Consul's agent on this machine")
    .description(
      "Serves Consul's HTTP API and DNS to the programs of this machine, and runs their health checks. SIGHUP " +
        'reloads the files. See docs/guides/agent.md.',
    )
    .addOption(
      new Option('--members <addresses>', 'listen.web of each member, separated by commas')
        .env('ROLLCALL_MEMBERS')
        .makeOptionMandatory(),
    )
    .addOption(
      new Option('--preferred-members <addresses>', 'members to use while they work, such as near read replicas').env(
        'ROLLCALL_PREFERRED_MEMBERS',
      ),
    )
    .option('--data-dir <directory>', 'where the agent keeps its registrations', '/var/lib/rollcall-agent')
    .option('--config-dir <directory>', `Consul's files; repeatable (default: ${consulDirectory})`, collecting(String))
    .option('--node <name>', 'name of the node (default: the host name)')
    .option('--advertise <ip>', 'address of the node (default: the one that reaches the members)')
    .option('--http <address>', 'ip:port or off (default: 127.0.0.1:8500)', parseListener)
    .option('--dns <address>', 'ip:port or off (default: 127.0.0.1:8600)', parseListener)
    .option('--enable-local-script-checks', 'run the script checks that the files define')
    .addOption(new Option('--require-tls').hideHelp())
    .addHelpText('after', examples)
    .action(async (_options: unknown, command: Command) => {
      const flags = flagsOf(command, io);
      const { runAgent } = await import('../../agent/run-agent.ts');
      await runAgent(flags, (listener) => io.onSignal(listener)).catch((error: unknown) => {
        if (error instanceof FileError) throw new CliError(exitCodes.usage, error.message, 'see docs/guides/agent.md');
        const { message, syscall } = error as NodeJS.ErrnoException;
        if (syscall !== 'listen' && syscall !== 'bind') throw error;
        const next = "stop Consul's agent, or choose other addresses with --http and --dns";
        throw new CliError(exitCodes.other, `cannot listen: ${message}`, next, { reason: 'PORT_IN_USE' });
      });
    });
}

function flagsOf(command: Command, { environment }: CliIo): AgentFlags {
  const options = command.optsWithGlobals<Options>();
  const unused = ['server', 'timeout'].find((name) => command.getOptionValueSourceWithGlobals(name) === 'cli');
  if (unused !== undefined || options.namespace !== 'default') {
    throw new CliError(exitCodes.usage, `--${unused ?? 'namespace'} does not apply to an agent`, 'remove it');
  }
  const usesTls = [options.ca, options.certificate].some((file = '') => file !== '');
  const parse = (flag: string, list: string): URL[] =>
    list.split(',').map((text) => parseMember(flag, text.trim(), usesTls));
  const members = parse('--members', options.members);
  const preferredMembers = options.preferredMembers ? parse('--preferred-members', options.preferredMembers) : [];
  const configDir = options.configDir ?? [consulDirectory].filter(existsSync);
  return { ...options, members, preferredMembers, configDir, token: environment['ROLLCALL_TOKEN'] };
}

function parseMember(flag: string, text: string, usesTls: boolean): URL {
  const scheme = usesTls ? 'https' : 'http';
  const written = /^[^/]+:\d+$/.test(text) ? `${scheme}://${text}` : text;
  const url = URL.canParse(written) ? new URL(written) : undefined;
  if (url !== undefined && url.href === `${url.origin}/` && [`${scheme}:`, 'https:'].includes(url.protocol)) return url;
  const next = `write listen.web of a member, such as 10.0.0.1:7403 or ${scheme}://10.0.0.1:7403`;
  throw new CliError(exitCodes.usage, `${flag}: ${JSON.stringify(text)} is invalid`, next);
}

function parseListener(text: string): Listener {
  if (text === 'off') return { hosts: [], port: -1 };
  const [, host, port] = /^\[?(.+?)\]?:(\d{1,5})$/.exec(text) ?? [];
  if (host === undefined) throw new InvalidArgumentError('Write ip:port, such as 127.0.0.1:8500, or off.');
  return { hosts: [host], port: Number(port) };
}
