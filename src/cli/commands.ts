import type { Command } from 'commander';
import { addApplyCommand } from './registry/apply-command.ts';
import { addCheckCommand } from './registry/check-command.ts';
import { addClusterCommand } from './cluster/cluster-command.ts';
import { addCompletionCommand } from './completion/completion-command.ts';
import { addConfigCommand } from './config/config-command.ts';
import type { CliIo } from './context.ts';
import { addDeregisterCommand } from './registry/deregister-command.ts';
import { addDevCommand } from './serve/dev-command.ts';
import { addDrainCommand } from './registry/drain-command.ts';
import { addExplainCommand } from './registry/explain-command.ts';
import { addMapCommand } from './registry/map-command.ts';
import { addTraceCommand } from './registry/trace-command.ts';
import { addFallbackCommand } from './registry/fallback-command.ts';
import { addRemoteCommand } from './cluster/remote-command.ts';
import { addGatewayCommand } from './serve/gateway-command.ts';
import { addHealthCommand } from './cluster/health-command.ts';
import { addHistoryCommand } from './registry/history-command.ts';
import { addCertsCommand, addInitCommand } from './serve/init-command.ts';
import { addLockCommands } from './run/lock-command.ts';
import { addLoginCommands } from './access/login-command.ts';
import { addDiscoverCommand, addServicesCommand } from './registry/read-commands.ts';
import { addRegisterCommand } from './registry/register-command.ts';
import { addResolveCommand } from './registry/resolve-command.ts';
import { addRoleCommand } from './access/role-command.ts';
import { addRouteCommand } from './registry/route-command.ts';
import { addSecureCommand } from './registry/secure-command.ts';
import { addRunCommand } from './run/run-command.ts';
import { addServeCommand } from './serve/serve-command.ts';
import { addSnapshotCommand } from './snapshot/snapshot-command.ts';
import { addExportCommand, addImportCommand } from './sync/copy-commands.ts';
import { addSyncCommand } from './sync/sync-command.ts';
import { addTokenCommand } from './access/token-command.ts';
import { addTopCommand } from './cluster/top-command.ts';
import { addWatchCommand } from './run/watch-command.ts';
import { addWhoAmICommand } from './access/whoami-command.ts';

/** `started` is the command after `--`. */
type AddCommand = (
  program: Command,
  io: CliIo,
  done: (exitCode: number) => void,
  started: readonly string[] | undefined,
) => void;

/** By the headings of the help. Some add a second command, which their keys name too. */
const commandGroups: Readonly<Record<string, Readonly<Record<string, AddCommand>>>> = {
  'Run:': { dev: addDevCommand, init: addInitCommand, serve: addServeCommand },
  'Register:': {
    run: addRunCommand,
    register: addRegisterCommand,
    deregister: addDeregisterCommand,
    apply: addApplyCommand,
    check: addCheckCommand,
  },
  'Call:': {
    resolve: addResolveCommand,
    explain: addExplainCommand,
    trace: addTraceCommand,
    map: addMapCommand,
    drain: addDrainCommand,
    route: addRouteCommand,
    fallback: addFallbackCommand,
    secure: addSecureCommand,
    gateway: addGatewayCommand,
  },
  'Read:': {
    services: addServicesCommand,
    discover: addDiscoverCommand,
    watch: addWatchCommand,
    history: addHistoryCommand,
  },
  'Configure:': {
    config: (program, io, _done, started) => addConfigCommand(program, io, started),
    'lock locks': addLockCommands,
  },
  'Move:': { sync: addSyncCommand, import: addImportCommand, export: addExportCommand },
  'Members:': {
    status: addHealthCommand,
    cluster: addClusterCommand,
    remote: addRemoteCommand,
    top: addTopCommand,
    snapshot: addSnapshotCommand,
    certs: addCertsCommand,
    role: addRoleCommand,
    token: addTokenCommand,
    whoami: addWhoAmICommand,
    'login logout': addLoginCommands,
  },
  'Help:': { 'complete-services complete-keys': addCompletionCommand },
};

/** Adds the command that the arguments name; all if they name none, as for help and for a misspelt name. */
export function addCommands(args: readonly string[], ...given: Parameters<AddCommand>): void {
  const [program] = given;
  const word = commandWord(args);
  const all = Object.entries(commandGroups).flatMap(([group, commands]) =>
    Object.entries(commands).map(([names, add]) => ({ group, names: names.split(' '), add })),
  );
  const named = all.filter(({ names }) => word !== undefined && names.includes(word));
  for (const { group, add } of named.length > 0 ? named : all) {
    program.commandsGroup(group);
    add(...given);
  }
}

/** The first word that is neither an option nor its value. In front of it, --help asks for the help of the program. */
function commandWord(args: readonly string[]): string | undefined {
  for (let at = 0; at < args.length; at++) {
    const arg = args[at] ?? '';
    if (!arg.startsWith('-')) return arg;
    if (arg === '-h' || arg === '--help') return undefined;
    if (!arg.includes('=') && arg !== '--version') at++;
  }
  return undefined;
}
