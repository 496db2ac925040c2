import type { Registry } from '../../core/state-machine/interfaces.ts';
import { configKeyIn, configScope, configTableName } from '../../core/state-machine/tables/config-table.ts';
import { scopesOf, silenceEndOf, silenceKeyOf, silenceNamespace } from '../../domain/problems/silences.ts';
import type { Problem, Silence } from '../../gen/responses.ts';

const valueBytesMax = 64;

/** Marks the open problems that silences cover. One of several services is silenced once all of them are. */
export function withSilences(problems: readonly Problem[], state: Registry, nowMs: number): readonly Problem[] {
  const table = state.table(configTableName);
  if (table.count(configScope(silenceNamespace)) === 0) return problems;
  const silenceOf = ({ kind, subject }: Problem, service: string): Silence | undefined => {
    const { host = '', member = '', zone = '' } = subject ?? {};
    for (const key of scopesOf(kind, { host, member, service, zone }).map(silenceKeyOf)) {
      const found = configKeyIn(table, silenceNamespace, key);
      if (found === undefined || found.value.length > valueBytesMax) continue;
      const untilMs = silenceEndOf(Buffer.from(found.value).toString());
      if (untilMs > nowMs) return { key, untilMs, reason: found.reason, identity: found.identity };
    }
    return undefined;
  };
  return problems.map((problem) => {
    if (problem.endedMs > 0) return problem;
    if (problem.affected.length === 0) return { ...problem, silence: silenceOf(problem, '') };
    const silences = problem.affected.map(({ service }) => silenceOf(problem, service));
    return {
      ...problem,
      affected: problem.affected.map((each, i) => ({ ...each, silenced: silences[i] !== undefined })),
      silence: silences.includes(undefined) ? undefined : silences[0],
    };
  });
}
