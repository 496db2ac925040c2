// Makes the changes of a plan.
import { ClientError } from '../../client/client-error.ts';
import { appliedLimits, objectText } from '../../domain/applied.ts';
import { CliError, cliErrorOf, exitCodes } from '../exit-codes.ts';
import { applyLimits } from './apply-limits.ts';
import { type Group, groupBy, inBatches, mapConcurrently } from './batches.ts';
import { phases } from './comparison.ts';
import type { Job } from './plan.ts';
import { isChange, rejectedStep, type Step } from './steps.ts';

/** Reports a step whose change was made, or turned out to be blocked. */
type OnDone = (step: Step) => void;

interface Run {
  readonly done: OnDone;
  readonly signal: AbortSignal;
}

/** @throws CliError at the first change that fails, or after the changes in flight once the signal is aborted. */
export async function execute(job: Job, steps: readonly Step[], onDone: OnDone, signal: AbortSignal): Promise<void> {
  await record(job, steps, 'interimDigest');
  const made: Step[] = [];
  const done: OnDone = (step) => {
    if (step.digest !== step.interimDigest) made.push(step);
    onDone(step);
  };
  const changes = steps.filter(isChange);
  try {
    for (const phase of phases) {
      const due = changes.filter((step) => step.phase === phase);
      await makeChanges(job, due, { done, signal });
    }
  } catch (error) {
    // The next run corrects these records, and the first error says more.
    await record(job, made, 'digest').catch(() => undefined);
    throw error;
  }
  await record(job, made, 'digest');
}

async function record(
  { client, source }: Job,
  steps: readonly Step[],
  which: 'digest' | 'interimDigest',
): Promise<void> {
  if (source === undefined) return;
  const records = steps.flatMap(({ [which]: digest, kind, name, namespace }) =>
    digest === undefined || kind === 'enforcement' ? [] : [{ kind, namespace, name, digest }],
  );
  const batches = inBatches(records, { countMax: appliedLimits.objectsMax });
  for (const batch of batches) await client.config.sources.setApplied(source, batch);
}

async function makeChanges({ client, reason }: Job, steps: readonly Step[], run: Run): Promise<void> {
  const { batchBytesMax: bytesMax, batchInstancesMax, batchKeysMax } = applyLimits;
  const keys = steps.flatMap((step) => ('key' in step.operation ? [{ step, ...step.operation }] : []));
  for (const group of groupBy(keys, ({ step }) => step.namespace)) {
    const bytesOf = ({ key, step }: (typeof keys)[number]): number =>
      2 * Buffer.byteLength(step.name) + ('value' in key ? key.value.length : 0);
    for (const batch of inBatches(group, { countMax: batchKeysMax, bytesMax, bytesOf })) {
      const compare = Object.fromEntries(batch.map(({ step, version }) => [step.name, version]));
      const change = { namespace: group[0].step.namespace, compare, then: batch.map(({ key }) => key), reason };
      await attempt(batch, run, async () => {
        if ((await client.config.txn({ checkSchema: false, ...change })).succeeded) return;
        throw new ClientError('ABORTED', 'CHANGED_MEANWHILE', 'somebody else has changed a key meanwhile');
      });
    }
  }
  const instances = steps.flatMap((step) => ('instance' in step.operation ? [{ step, ...step.operation }] : []));
  const bytesOf = ({ instance }: (typeof instances)[number]): number => Buffer.byteLength(JSON.stringify(instance));
  for (const batch of inBatches(instances, { countMax: batchInstancesMax, bytesMax, bytesOf })) {
    const registration = { instances: batch.map(({ instance }) => instance), lifetime: { persistent: true } } as const;
    await attempt(batch, run, () => client.batchRegister(registration));
  }
  const calls = steps.flatMap((step) => ('send' in step.operation ? [{ step, ...step.operation }] : []));
  await mapConcurrently(calls, (call) => attempt([call], run, call.send));
}

async function attempt(
  batch: Group<{ readonly step: Step }>,
  { done, signal }: Run,
  send: () => Promise<unknown>,
): Promise<void> {
  if (signal.aborted)
    throw new CliError(exitCodes.interrupted, 'interrupted', 'run the command again', {
      reason: 'CALL_FAILED',
      code: 'CANCELLED',
    });
  const [{ step: first }] = batch;
  try {
    await send();
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (error.reason === 'CALLS_AT_RISK') return done(rejectedStep(first, error.message));
    const [, index] = /^items\[(\d+)\]/.exec(error.field ?? '') ?? [];
    const rest = index === undefined && batch.length > 1 ? ` and ${batch.length - 1} more` : '';
    const failure = cliErrorOf(error);
    const message = `${objectText(batch[Number(index)]?.step ?? first)}${rest}: ${failure.message}`;
    const hint = failure.exitCode === exitCodes.conflict ? 'run the command again' : failure.hint;
    throw new CliError(failure.exitCode, message, hint, failure);
  }
  for (const { step } of batch) done(step);
}
