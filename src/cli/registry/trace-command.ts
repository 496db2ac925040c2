import { type Command, InvalidArgumentError } from 'commander';
import { formatAge } from '../../base/text/duration.ts';
import { SystemClock } from '../../base/system-clock.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { Resolved } from '../../client/types.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { tableLines } from '../output/output.ts';
import { whyText } from './explain-command.ts';
import { hostPort, notCallableError } from './resolve-command.ts';
import type { Step } from './traced-call.ts';

const examples = `
Examples:
  rollcall trace web
  rollcall trace web --path /healthz --from eu-1a/checkout-7
  rollcall trace web --output json`;

interface TraceFlags {
  readonly endpoint?: string;
  readonly from?: string;
  readonly path: string;
}

/** Maximum number of excluded instances shown; `explain` lists all. */
const leftOutMax = 10;

export function addTraceCommand(program: Command, io: CliIo): void {
  const trace = program
    .command('trace <service>')
    .summary('make one call, and show each step')
    .description(
      'Calls one instance from this machine, with a GET or a gRPC health check. Prints each step with its time, ' +
        'and says what to do if one fails. Exits with 3 if there is nothing to call, with 5 or 7 if the call fails.',
    )
    .option('--endpoint <name>', 'only endpoints with this name')
    .option('--from <zone/caller>', 'choose as for this zone and caller; each may be empty')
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
  { endpoint, from = '', path }: TraceFlags,
  steps: Step[],
): Promise<void> {
  const { namespace, timeoutMs } = context;
  const clock = new SystemClock();
  const [zone, ...caller] = from.split('/');
  const startMs = clock.monotonicMs();
  // Use a stale read, as clients do: it works without a leader.
  const read = { namespace, consistency: 'stale' } as const;
  const answer = await client.resolve(service, { ...read, endpoint, zone, caller: caller.join('/'), limit: 1 });
  const [chosen] = answer.endpoints;
  const ms = Math.round(clock.monotonicMs() - startMs);
  steps.push({ step: 'registry', ms, ok: chosen !== undefined, text: answerText(answer) });
  const { instances } = answer.callable < answer.registered ? await client.explain(service, read) : { instances: [] };
  for (const report of instances.filter(({ instance }) => !instance.callable).slice(0, leftOutMax)) {
    steps.push({
      step: 'left-out',
      ms: 0,
      ok: true,
      text: `${report.instance.id}: ${whyText(report, clock.wallMs())}`,
    });
  }
  if (chosen === undefined) throw await notCallableError(client, context, service, answer, {});
  const text = `${chosen.id} at ${hostPort(chosen)}, ${chosen.protocol}${chosen.zone && `, in ${chosen.zone}`}`;
  steps.push({ step: 'instance', ms: 0, ok: true, text });
  const { TracedCall } = await import('./traced-call.ts');
  const call = new TracedCall(chosen, { clock, service, path, timeoutMs });
  await call.run().finally(() => steps.push(...call.steps));
}

function answerText({ callable, degraded, header: { ageMs, member }, registered }: Resolved): string {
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
