import { isLoopback } from '../../../base/net/loopback.ts';
import { isCheckedAlike } from '../../../core/state-machine/codecs/checked-alike.ts';
import { socketsOf, specOf } from '../../../core/state-machine/codecs/view-codec.ts';
import type { Registry } from '../../../core/state-machine/interfaces.ts';
import type { CommandBody } from '../../../core/state-machine/types.ts';
import { invalidField } from '../../../domain/errors.ts';
import { isImported } from '../../../domain/instances/copy-marks.ts';
import { rollcall } from '../../../gen/rollcall.js';
import { combinedCheck, mayHaveCheck } from '../../health/check.ts';
import { instancesIn } from '../needed-feature.ts';
import type { Caller } from '../types.ts';

export interface AddressRules {
  /** Why members may not check an address. Undefined: they may, or it is a host name. */
  readonly checkProblem: (address: string, port: number) => string | undefined;
  readonly isOnOtherMachine: (caller: Caller) => boolean;
}

/**
 * Rejects a check that would never run, and a loopback address at which the callers would call themselves. An instance
 * that has them already keeps its calls: it may be written again, and its session may restore it.
 */
export function checkAddresses(rules: AddressRules, state: Registry, body: CommandBody, caller: Caller): void {
  for (const [i, { name, path, spec }] of instancesIn(body).entries()) {
    const operation = body.kind === 'write-session' ? body.operations[i] : undefined;
    if (spec === undefined || (operation?.kind === 'register' && operation.restore)) continue;
    // Hot path: most registrations have neither.
    const local = socketsOf(spec).find(({ address }) => isLoopback(address));
    const isForeign = local !== undefined && rules.isOnOtherMachine(caller);
    if (!isForeign && !mayHaveCheck(spec)) continue;
    const { check, consul, endpoints, metadata, moreChecks } = rollcall.v1.InstanceSpec.decode(spec);
    // Another registry has accepted the original, and one rejection would stop its whole sync.
    if (isImported(metadata)) continue;
    const view = state.view(name.namespace, name.service, name.id);
    const stored = view === undefined ? new Uint8Array() : specOf(view);
    if (isForeign && !socketsOf(stored).some(({ address }) => address === local.address)) {
      const next = 'register an address that they reach, or use a member on your own machine';
      throw invalidField(
        `${path}.endpoints`,
        `has ${local.address}, where callers on other machines would call themselves; ${next}`,
      );
    }
    // Consul's checks often name localhost, for an agent. The list of problems names those.
    if (!check || consul || isCheckedAlike(stored, spec)) continue;
    for (const { address, port } of combinedCheck([check, ...moreChecks], endpoints)?.probes?.targets ?? []) {
      const problem = rules.checkProblem(address, port);
      if (problem === undefined) continue;
      const next = 'register another address, or check it from its own machine with `rollcall run --check`';
      throw invalidField(
        `${path}.check`,
        `would never run, since members may not check ${address} (${problem}); ${next}`,
      );
    }
  }
}
