import type { CommandBody, InstanceCheckResult, InstanceName } from '../../core/state-machine/types.ts';
import { type CheckedInstance, type CheckedInstances, instanceKey } from './checked-instances.ts';
import type { SeparateChecks } from './separate-checks.ts';

export interface CheckResult extends Pick<InstanceCheckResult, 'failure' | 'specRevision'> {
  readonly instance: CheckedInstance;
}

export interface ResultSources {
  readonly instances: CheckedInstances;
  readonly separate?: SeparateChecks | undefined;
}

/** An instance with separate checks gets its own command, so that its conflicts delay no other instance. */
export function resultCommands(
  { instances, separate }: ResultSources,
  results: readonly CheckResult[],
  term: number,
): readonly CommandBody[] {
  const batch: InstanceCheckResult[] = [];
  const groups = new Map<string, { readonly name: InstanceName; readonly byId: Map<string, number> }>();
  for (const { failure, instance, specRevision } of results) {
    const { checkId, incarnation, key, name } = instance;
    if (checkId === undefined) batch.push({ name, incarnation, specRevision, failure });
    else if (instances.get(key) === instance) {
      const byId = groups.get(instanceKey(name))?.byId ?? new Map<string, number>();
      groups.set(instanceKey(name), { name, byId: byId.set(checkId, failure) });
    }
  }
  const commands = [...groups.values()].flatMap(({ byId, name }) => separate?.commandFor(name, byId, term) ?? []);
  return batch.length === 0 ? commands : [{ kind: 'judge-instances', term, verdicts: batch }, ...commands];
}
