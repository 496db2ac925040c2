// Only a relay applies a rule for callers, so an instance without one would let anybody in.
import { socketsOf, specOf } from '../../../core/state-machine/codecs/view-codec.ts';
import type { Registry } from '../../../core/state-machine/interfaces.ts';
import { callerRuleOf, policyTableName } from '../../../core/state-machine/tables/policy-table.ts';
import type { CommandBody, InstanceName } from '../../../core/state-machine/types.ts';
import { invalidField } from '../../../domain/errors.ts';
import { relayKey, unrelayedKey } from '../../../domain/security/relays.ts';
import { shortName } from '../../../domain/service-target.ts';
import { rollcall } from '../../../gen/rollcall.js';
import { serviceTarget } from '../../auth/permissions.ts';
import { instancesIn } from '../needed-feature.ts';

/**
 * Rejects a command that would open a way around an enforced rule. An instance from before the rule keeps its calls:
 * it may be written at its present addresses, and its session may restore it.
 */
export function checkRelayed(state: Registry, body: CommandBody): void {
  if (body.kind === 'change-table') return;
  const table = state.table(policyTableName);
  if (table.count('callers') === 0) return;
  for (const [i, { name, path, spec }] of instancesIn(body).entries()) {
    if (spec === undefined || callerRuleOf(table, name)?.mode !== 'enforce' || isRestored(body, i)) continue;
    const gap = gapOf(spec);
    if (gap === undefined || isKnown(state, name, spec, gap)) continue;
    const service = shortName(serviceTarget(name));
    throw invalidField(
      path,
      `${service} enforces a rule for its callers, but anybody could call ${name.id}, since ${gap}`,
    );
  }
}

function isRestored(body: CommandBody, index: number): boolean {
  const operation = body.kind === 'write-session' ? body.operations[index] : undefined;
  return operation?.kind === 'register' && operation.restore;
}

/** What has no relay, and the next step. Undefined: nothing, or the instance has no port to call. */
function gapOf(spec: Uint8Array): string | undefined {
  if (socketsOf(spec).length === 0) return undefined;
  const { metadata } = rollcall.v1.InstanceSpec.decode(spec);
  if (!Object.hasOwn(metadata, relayKey)) return 'it has no relay; start it with `rollcall run --relay`';
  const [endpoint] = metadata[unrelayedKey]?.split(' ') ?? [];
  return endpoint && `its endpoint ${endpoint} has no relay; add --relay ${endpoint}=PORT, or ${endpoint}=none`;
}

function isKnown(state: Registry, { id, namespace, service }: InstanceName, spec: Uint8Array, gap: string): boolean {
  const view = state.view(namespace, service, id);
  if (view === undefined || gapOf(specOf(view)) !== gap) return false;
  const present = socketsOf(specOf(view));
  return socketsOf(spec).every(({ address, port }) =>
    present.some((each) => each.address === address && each.port === port),
  );
}
