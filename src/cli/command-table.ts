// The launcher reads this file before it loads a bundle, so it must import nothing.

/**
 * Each bundle defines all commands. Only `agent` has the agent. Only `member` has the member, gateway, sync and
 * certificates, and loads slower.
 */
type Bundle = 'main' | 'member' | 'agent';

export interface CommandRow<Name extends string = CommandName> {
  readonly name: Name;
  /** Its heading in the help. */
  readonly group: string;
  /** `memberWith`: only this option or subcommand needs `member`. */
  readonly bundle: Bundle | { readonly memberWith: string };
  /** Further commands that the same function defines. */
  readonly siblings?: readonly string[];
  /** Whether it keeps running or starts a user's program, even without a command after `--`. Default: no. */
  readonly isLasting?: (args: readonly string[]) => boolean;
}

const always = (): boolean => true;

const rows = [
  { name: 'dev', group: 'Run', bundle: 'member', isLasting: always },
  { name: 'init', group: 'Run', bundle: 'member' },
  { name: 'serve', group: 'Run', bundle: 'member', isLasting: always },
  { name: 'run', group: 'Register', bundle: 'main', isLasting: always },
  {
    name: 'register',
    group: 'Register',
    bundle: { memberWith: '--dry-run' },
    isLasting: (args) => args.includes('--keep-alive'),
  },
  { name: 'deregister', group: 'Register', bundle: 'main' },
  { name: 'undo', group: 'Register', bundle: 'main' },
  { name: 'apply', group: 'Register', bundle: 'member' },
  { name: 'dump', group: 'Register', bundle: 'member' },
  { name: 'check', group: 'Register', bundle: 'member' },
  { name: 'resolve', group: 'Call', bundle: 'main' },
  { name: 'problems', group: 'Call', bundle: 'main' },
  { name: 'notify', group: 'Call', bundle: 'member', isLasting: always },
  { name: 'explain', group: 'Call', bundle: 'main' },
  { name: 'trace', group: 'Call', bundle: 'main' },
  { name: 'map', group: 'Call', bundle: 'main' },
  { name: 'drain', group: 'Call', bundle: 'main' },
  { name: 'drains', group: 'Call', bundle: 'main' },
  { name: 'policy', group: 'Call', bundle: 'main' },
  { name: 'route', group: 'Call', bundle: 'main' },
  { name: 'rollout', group: 'Call', bundle: 'main', isLasting: always },
  { name: 'fail-open', group: 'Call', bundle: 'main' },
  { name: 'fallback', group: 'Call', bundle: 'main' },
  { name: 'secure', group: 'Call', bundle: 'main' },
  { name: 'callers', group: 'Call', bundle: 'main' },
  { name: 'identity', group: 'Call', bundle: 'main', isLasting: (args) => !args.includes('--once') },
  { name: 'gateway', group: 'Call', bundle: 'member', isLasting: always },
  { name: 'services', group: 'Read', bundle: 'main' },
  { name: 'namespaces', group: 'Read', bundle: 'main' },
  { name: 'hosts', group: 'Read', bundle: 'main' },
  { name: 'discover', group: 'Read', bundle: 'main' },
  { name: 'watch', group: 'Read', bundle: 'main', isLasting: (args) => !args.includes('--once') },
  { name: 'history', group: 'Read', bundle: 'main' },
  {
    name: 'config',
    group: 'Configure',
    bundle: 'main',
    isLasting: (args) => args.includes('watch') || args.includes('edit'),
  },
  { name: 'lock', group: 'Configure', bundle: 'main', siblings: ['locks'] },
  { name: 'agent', group: 'Move', bundle: 'agent', isLasting: always },
  { name: 'sync', group: 'Move', bundle: 'member', isLasting: always },
  // These two may start the credential plugin of a kubeconfig file.
  { name: 'import', group: 'Move', bundle: 'member', isLasting: always },
  { name: 'export', group: 'Move', bundle: 'member', isLasting: always },
  { name: 'status', group: 'Members', bundle: 'main' },
  { name: 'cluster', group: 'Members', bundle: { memberWith: 'recover' } },
  { name: 'remote', group: 'Members', bundle: 'main' },
  { name: 'top', group: 'Members', bundle: 'main' },
  { name: 'snapshot', group: 'Members', bundle: { memberWith: 'restore' } },
  { name: 'certs', group: 'Members', bundle: 'member' },
  { name: 'roots', group: 'Members', bundle: 'main' },
  { name: 'role', group: 'Members', bundle: 'main' },
  { name: 'token', group: 'Members', bundle: 'main' },
  { name: 'whoami', group: 'Members', bundle: 'main' },
  // It may start the user's browser.
  { name: 'login', group: 'Members', bundle: 'main', siblings: ['logout'], isLasting: always },
  { name: 'context', group: 'Members', bundle: 'main' },
  {
    name: 'completion',
    group: 'Help',
    bundle: 'main',
    siblings: ['complete-services', 'complete-keys', 'complete-contexts', 'complete-namespaces'],
  },
] as const satisfies readonly CommandRow<string>[];

export type CommandName = (typeof rows)[number]['name'];

/** All commands, in help order. */
export const commandTable: readonly CommandRow[] = rows;

export function commandIn(args: readonly string[]): CommandRow | undefined {
  const word = commandWord(args) ?? '';
  return commandTable.find(({ name, siblings = [] }) => name === word || siblings.includes(word));
}

export function bundleFor(args: readonly string[]): Bundle {
  const { bundle = 'main' } = commandIn(args) ?? {};
  if (typeof bundle === 'string') return bundle;
  return args.includes(bundle.memberWith) ? 'member' : 'main';
}

/** Whether the command is safe for the kernel to kill: it is not long-running, and starts no user program. */
export function isShortLived(args: readonly string[]): boolean {
  const row = commandIn(args);
  return row !== undefined && !args.includes('--') && row.isLasting?.(args) !== true;
}

/** The first word that is neither an option nor an option value. Undefined if --help precedes it. */
export function commandWord(args: readonly string[]): string | undefined {
  for (let at = 0; at < args.length; at++) {
    const arg = args[at] ?? '';
    if (!arg.startsWith('-')) return arg;
    if (arg === '-h' || arg === '--help') return undefined;
    if (!/=|^--version$|^--all-namespaces$|^-A$|^-A?[no]./s.test(arg)) at++;
  }
  return undefined;
}
