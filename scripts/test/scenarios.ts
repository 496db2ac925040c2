// `npm run scenarios`: counts where the calls of real callers arrive while something fails.
// See docs/architecture/scenarios.md.
import { setup as build } from '../../test/kit/processes/build.ts';
import { isIsolated, rerunIsolated } from '../../test/kit/scenarios/rig/network.ts';
import { exitWithError, integerOption, readOptions } from '../command-line.ts';

const help = `Usage: npm run scenarios -- [options] [NAME...]

Starts real members, backends and callers, injects faults, and counts the calls
that arrive at each backend. NAME is a part of a scenario's name, or a YAML file.

  --list            list the scenarios and callers
  --callers LIST    callers or groups (default: all that are installed)
  --driver COMMAND  test your own library, as the callers driver and driver-grpc
  --quick           the short scenarios, with callers that need only Node.js
  --jobs N          scenarios at a time (default 2)
  --json FILE       also write the results as JSON
  --verbose         print each step and count
  --no-build        use dist/ even if the sources are newer
`;

const { positionals: names, values } = readOptions({
  allowPositionals: true,
  options: {
    list: { type: 'boolean', default: false },
    callers: { type: 'string' },
    driver: { type: 'string' },
    quick: { type: 'boolean', default: false },
    jobs: { type: 'string', default: '2' },
    json: { type: 'string' },
    verbose: { type: 'boolean', default: false },
    'no-build': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});

async function main(): Promise<number> {
  const jobs = integerOption('jobs', values.jobs, 1);
  // Callers must not inherit the user's cluster, credentials or proxy. Extra certificates slow down each start.
  for (const name of Object.keys(process.env)) {
    if (/^(?:ROLLCALL_|OTEL_|NODE_EXTRA_CA_CERTS$)|_proxy$/i.test(name)) delete process.env[name];
  }
  if (!isIsolated && !values.list) {
    if (!values['no-build']) build();
    const code = await rerunIsolated();
    if (code !== undefined) return code;
  }
  // Exit handlers kill the child processes.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => exitWithError(`stopped by ${signal}`));
  const { runSuite } = await import('../../test/kit/scenarios/suite.ts');
  return (await runSuite({ ...values, names, jobs })) ? 0 : 1;
}

if (values.help) process.stdout.write(help);
else process.exitCode = await main().catch((error: Error) => exitWithError(error.message));
