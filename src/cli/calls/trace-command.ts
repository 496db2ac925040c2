import { type Command, InvalidArgumentError } from 'commander';
import { inspectingCaller } from '../../domain/recent-caller.ts';
import { formatAge } from '../../base/text/duration.ts';
import { SystemClock } from '../../base/system-clock.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { CalledEndpoint } from '../../client/mutual-tls/mutual-tls.ts';
import { KeptResolvers } from '../../client/resolve/kept-resolvers.ts';
import type { ServiceResolver } from '../../client/resolve/service-resolver.ts';
import type { Resolved } from '../../client/types.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { tableLines } from '../output/output.ts';
import { whyText } from './explain-command.ts';
import { notCallableError } from './resolve-command.ts';
import type { Step, TracedCallOptions } from './traced-call.ts';

const examples = `
Examples:
  rollcall trace web
  rollcall trace web --path /healthz --from eu-1a/checkout-7
  rollcall trace web --id web-1
  rollcall trace web --output json`;

interface TraceFlags {
  readonly endpoint?: string;
  readonly from?: string;
  readonly id?: string;
  readonly path: string;
}

/** Maximum number of excluded instances shown; `explain` lists all. */
const leftOutMax = 10;
/** Maximum number of instances called, all at the same time. */
const calledMax = 100;

export function addTraceCommand(program: Command, io: CliIo): void {
  const trace = program
    .command('trace <service>')
    .summary('call a service, and show each step')
    .description(
      'Calls each instance from this machine, with a GET or a gRPC health check. Prints each step with its time, ' +
        'and says what to do if one fails. Exits with 3 if there is nothing to call, with 5 or 7 if a call fails. ' +
        'A service that restricts its callers is called with the identity in ROLLCALL_IDENTITY.',
    )
    .option('--endpoint <name>', 'only endpoints with this name')
    .option('--from <zone/caller>', 'call only the first choice of this zone and caller; each may be empty')
    .option('--id <id>', 'call only this instance')
    .option('--path <path>', 'path of the GET request', parsePath, '/')
    .addHelpText('after', examples)
    .action(async (service: string, flags: TraceFlags) => {
      const context = contextOf(trace, io);
      const steps: Step[] = [];
      try {
        await withRetryNotices(context, (client) => walk(client, context, service, flags, steps));
      } finally {
        if (steps.length > 0) await show(context, service, steps);
      }
    });
}

function parsePath(text: string): string {
  if (/^\/[!-~]*$/.test(text)) return text;
  throw new InvalidArgumentError('The path must start with /; percent-encode spaces and non-ASCII characters.');
}

async function walk(
  client: RollcallClient,
  context: CliContext,
  service: string,
  { endpoint, from, id, path }: TraceFlags,
  steps: Step[],
): Promise<void> {
  const { namespace, timeoutMs } = context;
  const clock = new SystemClock();
  const [zone, ...caller] = (from ?? `/${inspectingCaller}`).split('/');
  const startMs = clock.monotonicMs();
  // Use a stale read, as clients do: it works without a leader.
  const read = { namespace, consistency: 'stale' } as const;
  const response = await client.resolve(service, { ...read, endpoint, zone, caller: caller.join('/') });
  const { endpoints } = response;
  const ms = Math.round(clock.monotonicMs() - startMs);
  steps.push({ step: 'registry', ms, ok: endpoints.length > 0, text: responseText(response) });
  const { instances } =
    response.callable < response.registered ? await client.explain(service, read) : { instances: [] };
  for (const report of instances.filter(({ instance }) => !instance.callable).slice(0, leftOutMax)) {
    steps.push({
      step: 'left-out',
      ms: 0,
      ok: true,
      text: `${report.instance.id}: ${whyText(report, clock.wallMs())}`,
    });
  }
  if (endpoints.length === 0) throw await notCallableError(client, context, service, response, {});
  const chosen = endpoints.filter((each) => (id === undefined ? each.priority === 0 : each.id === id));
  if (chosen.length === 0) {
    const hint = `see the instances: \`rollcall explain ${service}\``;
    const facts = { reason: 'NOT_CALLABLE', field: 'id' } as const;
    throw new CliError(exitCodes.notFound, `callers of ${service} get no instance ${id}`, hint, facts);
  }
  if (from === undefined && chosen.length > calledMax) {
    context.output.message(`calling ${calledMax} of ${chosen.length} instances; name another with --id`);
  }
  // Only routing answers have the rule.
  const open = (): ServiceResolver =>
    client.resolver(service, { namespace, caller: inspectingCaller, limit: 1, isTemporary: true });
  const { security } = await new KeptResolvers(open, clock, timeoutMs).at(service);
  if (security.problem !== undefined) {
    const [what = '', ...next] = security.problem.message.split('; ');
    steps.push({ step: 'tls', ms: 0, ok: false, text: what });
    throw new CliError(exitCodes.unavailable, what, next.join('; '), { reason: 'CALL_FAILED' });
  }
  const called = security.secured(chosen.slice(0, from === undefined ? calledMax : 1));
  await callEach(called, { clock, namespace, service, path, timeoutMs }, steps);
}

/** Appends the steps of all calls, and then rejects with the first failure. */
async function callEach(
  endpoints: readonly CalledEndpoint[],
  options: TracedCallOptions,
  steps: Step[],
): Promise<void> {
  const { TracedCall } = await import('./traced-call.ts');
  const calls = endpoints.toSorted((a, b) => (a.id < b.id ? -1 : 1)).map((each) => new TracedCall(each, options));
  const results = await Promise.allSettled(calls.map((call) => call.run()));
  steps.push(...calls.flatMap((call) => call.steps));
  const failure = results.find((result) => result.status === 'rejected');
  if (failure !== undefined) throw failure.reason;
}

function responseText({ callable, degraded, header: { ageMs, member }, registered }: Resolved): string {
  const rest = degraded ? '; callers get those excluded only by a failing check' : '';
  const age = ageMs < Number.MAX_SAFE_INTEGER ? `${formatAge(ageMs)} old` : 'of unknown age';
  return `member ${member}, ${age}: ${callable} of ${registered} can be called${rest}`;
}

async function show({ namespace, output }: CliContext, service: string, steps: readonly Step[]): Promise<void> {
  if (output.format === 'json') return output.json('rollcall.trace.v1', { namespace, service, steps });
  const rows = steps.map(({ ms, ok, step, text }) => {
    const isTimed = step !== 'instance' && step !== 'left-out';
    return [step, isTimed ? `${ms} ms` : '', `${ok ? '' : 'FAILED: '}${text}`];
  });
  await output.lines(tableLines(['STEP', 'TIME', 'RESULT'], rows));
}
