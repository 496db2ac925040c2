import { printable } from '../../base/text/printable.ts';
import type { ObjectName } from '../../domain/applied.ts';
import { permissionWarnings } from '../access/preview-permissions.ts';
import { type CliContext, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { counted } from '../../base/text/quantities.ts';
import type { Change, LeasedService, Step, RestoreMode } from './restore-plan.ts';
import { chunksOf } from './snapshot-file.ts';

interface Flags {
  readonly keys?: string;
  readonly services?: string;
  readonly dryRun?: true;
  readonly reason?: string;
}

const neverRestored =
  'note: --into-running never restores sessions, locks, drains, routes, other clusters, access rules, tokens or history';

/** Restores settings and persistent instances into a running cluster, using ordinary writes. */
export const intoRunning: RestoreMode = {
  name: 'intoRunning',
  flag: '--into-running',
  options: [
    [
      '--into-running',
      'write settings and persistent instances into the running cluster, in all namespaces unless you or your ' +
        'context name one; everything else there stays',
    ],
    ['--keys <prefix>', 'only keys that begin with this'],
    ['--services <prefix>', 'only instances of services that begin with this'],
    ['--reason <text>', 'reason for the change, shown in the key history'],
  ],
  run: restoreIntoRunning,
};

async function restoreIntoRunning(context: CliContext, file: string, flags: Flags): Promise<void> {
  const { output } = context;
  // Loaded only here: no other command needs them.
  const [{ contentOf, eachPair }, { Restoration }] = await Promise.all([
    import('./snapshot-content.ts'),
    import('./restoration.ts'),
  ]);
  // Verify the whole backup first, so that nothing is written from a corrupt one.
  const { head } = await contentOf(chunksOf(file, context), file);
  const dryRun = flags.dryRun === true;
  const changes: Change[] = [];
  const counts = { added: 0, changed: 0, unchanged: 0, kept: 0, skipped: 0, refused: 0 };
  const planned: ObjectName<string>[] = [];
  let firstRejection: CliError | undefined;
  const onStep = async (step: Step, rejection: CliError | undefined): Promise<void> => {
    const outcome = rejection === undefined ? step.outcome : 'refused';
    firstRejection ??= rejection;
    counts[outcome] += 1;
    if (outcome === 'unchanged') return;
    if (dryRun && (outcome === 'added' || outcome === 'changed')) {
      planned.push({ kind: step.kind === 'key' ? 'setting' : 'instance', namespace: step.namespace, name: step.name });
    }
    const change: Change = { ...step, outcome, problem: rejection?.message ?? step.problem ?? '' };
    if (output.format === 'json') changes.push(change);
    else await output.lines([lineOf(change)]);
  };
  const report = async (leased: LeasedService[]): Promise<void> => {
    const { clusterId, revision } = head;
    if (output.format === 'json') {
      return output.json('rollcall.snapshot-restore.v1', {
        file,
        clusterId,
        revision,
        dryRun,
        ...counts,
        leased,
        changes,
      });
    }
    printSummary(context, flags, counts, leased);
  };
  const leftOut = await withRetryNotices(context, async (client) => {
    const restoration = new Restoration({
      client,
      dryRun,
      onStep,
      reason: flags.reason ?? `restored from the backup of revision ${head.revision}`,
      namespace: onlyNamespace(context),
      // A prefix for only one kind of record excludes the other kind.
      keys: flags.keys ?? (flags.services === undefined ? '' : undefined),
      services: flags.services ?? (flags.keys === undefined ? '' : undefined),
    });
    try {
      await eachPair(chunksOf(file, context), file, (pair) => restoration.take(pair));
      await restoration.finish();
      for (const each of dryRun ? await permissionWarnings(client, planned) : []) output.message(`warning: ${each}`);
      return restoration.leased;
    } catch (error) {
      if (counts.added + counts.changed > 0 && !dryRun) {
        await report(restoration.leased);
        output.message('note: the same command restores the rest');
      }
      throw error;
    }
  });
  await report(leftOut);
  checkComplete(flags, counts, leftOut, firstRejection);
}

function checkComplete(
  { keys, services }: Flags,
  counts: Readonly<Record<Step['outcome'] | 'refused', number>>,
  leased: readonly LeasedService[],
  firstRejection: CliError | undefined,
): void {
  if ((keys || services) && leased.length === 0 && Object.values(counts).every((count) => count === 0)) {
    const hint = 'check the prefix and the namespace; without a prefix, --dry-run lists all that differs';
    throw new CliError(exitCodes.notFound, 'nothing in the backup matches', hint);
  }
  if (firstRejection === undefined) return;
  const hint = 'the lines that begin with ! say why; restore the rest with --keys or --services';
  throw new CliError(
    firstRejection.exitCode,
    `the cluster rejected ${counted(counts.refused, 'record')}`,
    hint,
    firstRejection,
  );
}

/** Undefined: all. Somebody who works in a context's namespace must not overwrite the others. */
function onlyNamespace({ login, namespace, namespaceGiven, output }: CliContext): string | undefined {
  if (namespaceGiven) return namespace;
  if (login?.namespace !== undefined)
    output.message(`note: restoring only ${namespace}, the namespace of your context; --namespace chooses another`);
  return login?.namespace;
}

function printSummary(
  { output }: CliContext,
  flags: Flags,
  counts: Readonly<Record<Step['outcome'], number>>,
  leased: readonly LeasedService[],
): void {
  const would = flags.dryRun === true ? 'would be ' : '';
  const { added, changed, kept, skipped, unchanged } = counts;
  output.message(`${added} ${would}added, ${changed} ${would}changed, ${unchanged} unchanged`);
  if (kept > 0) output.message(`${counted(kept, 'instance')} left to the processes that have registered them`);
  if (skipped > 0) output.message(`${counted(skipped, 'key')} skipped: see the lines that begin with !`);
  for (const { instances, namespace, service } of leased) {
    output.message(`not restored: ${counted(instances, 'leased instance')} of ${namespace}/${service}`);
  }
  if (flags.keys === undefined && flags.services === undefined) output.message(neverRestored);
}

const signs: Readonly<Record<Change['outcome'], string>> = {
  added: '+',
  changed: '~',
  kept: '!',
  skipped: '!',
  refused: '!',
};

/** `+ key default/web/timeout` */
function lineOf({ kind, name, namespace, outcome, problem }: Change): string {
  const note = outcome === 'kept' ? 'left: a running process has registered it' : problem && `${outcome}: ${problem}`;
  return printable(`${signs[outcome]} ${kind} ${namespace}/${name}${note === '' ? '' : `  ${note}`}`);
}
