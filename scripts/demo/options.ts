import { parseArgs } from 'node:util';

export interface DemoOptions {
  /** End after the last step instead of leaving the cluster running. */
  readonly once: boolean;
  /**
   * A directory for data, logs and configurations, instead of `.rollcall/`. If set, the members use free ports instead
   * of those in cluster-configs.
   */
  readonly directory: string | undefined;
  readonly help: boolean;
}

export const usage = `Usage: npm start [-- OPTIONS]

Starts three members on 127.0.0.1 from cluster-configs/three-members, runs a fleet of gRPC servers against them, kills
one of the fleet and then the leader, shows what happens, and leaves everything running until Ctrl-C.

  --once            exit after the demo: 0 if every step passed, 1 otherwise; nothing is left running
  --directory DIR   keep data and logs in DIR instead of .rollcall, on free ports chosen at the first start
  --help            show this help

Environment: NO_COLOR turns colours off; they are used only on a terminal.`;

/** @throws {Error} naming the argument that is not understood. */
export function parseDemoOptions(args: readonly string[]): DemoOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      once: { type: 'boolean', default: false },
      directory: { type: 'string' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.directory === '') throw new Error('--directory needs the name of a directory');
  return { once: values.once, directory: values.directory, help: values.help };
}
