import { type Command, Option } from 'commander';
import { type CliIo, contextOf } from '../context.ts';
import { collecting, durationOption, parseLongDuration } from '../values.ts';
import type { NotifyFlags } from './run-notify.ts';

const examples = `
Examples:
  rollcall notify --slack slack-url.txt
  rollcall notify --slack slack-url.txt --test
  rollcall notify --alertmanager http://127.0.0.1:9093
  rollcall notify -n shop --service 'pay*' --severity critical -- ./page.sh`;

export function addNotifyCommand(
  program: Command,
  io: CliIo,
  done: (exitCode: number) => void,
  started: readonly string[] | undefined,
): void {
  const texts = collecting((text) => text);
  program
    .command('notify')
    .usage('[options] [-- <command> [arguments...]]')
    .summary('send messages about problems')
    .description(
      'Sends a message when problems begin or end, or no member responds, until SIGINT or SIGTERM. A command gets it as ' +
        'JSON on standard input. Without --namespace and --service, it covers all services and the members.',
    )
    .option('--slack <url-or-file>', 'an incoming webhook, or a file with its URL; may be repeated', texts)
    .option('--alertmanager <url-or-file>', 'an Alertmanager, or a file with its URL; may be repeated', texts)
    .option('--service <name>', 'only this service, or a prefix such as pay*; may be repeated', texts)
    .addOption(
      new Option('--severity <severity>', 'the lowest severity').choices(['warning', 'critical']).default('warning'),
    )
    .option('--name <name>', 'what messages call this cluster (default: its first server)')
    .addOption(durationOption('--wait <duration>', 'how long a message waits for further changes', 30_000))
    .addOption(
      durationOption(
        '--interval <duration>',
        'pause between messages while a problem is open, unless one is critical',
        300_000,
      ),
    )
    .option('--repeat <duration>', 'reminder of open problems (default: 4h)', parseLongDuration)
    .option('--state <directory>', 'where it records what was sent (default: ~/.local/state/rollcall/notify)')
    .option('--test', 'read the list, send a test message to each target, and exit')
    .addHelpText('after', examples)
    .action(async (flags: NotifyFlags, command: Command) => {
      const { runNotify } = await import('./run-notify.ts');
      done(await runNotify(contextOf(command, io), flags, started));
    });
}
