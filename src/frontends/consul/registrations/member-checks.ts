import { levelAllows } from '../../../domain/feature-levels.ts';
import { checkFailures } from '../../../domain/instances/check-failures.ts';
import { checkLimits } from '../../../domain/limits/check-limits.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { CommandBody, InstanceName } from '../../../core/state-machine/types.ts';
import { rollcall } from '../../../gen/rollcall.js';
import { type Check, combinedCheck } from '../../../registry/health/check.ts';
import { awaitedPass } from '../../../registry/health/checked-instances.ts';
import { isFailing } from '../../../registry/health/local-status.ts';
import { isVisible } from '../../../registry/health/request-text.ts';
import type { SeparateCheck, SeparateChecks } from '../../../registry/health/separate-checks.ts';
import { type DefinedCheck, probeIntervalMsMax, removeAfterMsDefault } from './check-definition.ts';
import { checkStatus, hasSeparateChecks, instanceFailure, serfHealth } from './check-state.ts';
import { type ConsulFields, consulFieldsOf, hasConsulFields } from './consul-fields.ts';
import { within } from './native-check.ts';
import { checksIn, encodedSpec, needsHostCheck, type Registration, type Spec, withResults } from './stored-checks.ts';

/** Stands for the machine of an instance. No client's check has this id. */
const hostId = '';
const notRun: Check = { probes: undefined, silenceMs: undefined, removeAfterMs: undefined };
/** Failures which suggest that the program is gone. */
const absences: ReadonlySet<string | undefined> = new Set(['refused', 'timeout', 'unreachable', 'name', 'silent']);

/** Selects the checks of Consul registrations that members run, and records their results. */
export class MemberChecks implements SeparateChecks {
  readonly #replica: Pick<Replica, 'state'>;

  constructor(replica: Pick<Replica, 'state'>) {
    this.#replica = replica;
  }

  mayHave(view: Uint8Array): boolean {
    return hasConsulFields(view);
  }

  of(view: Uint8Array): readonly SeparateCheck[] | undefined {
    const registration = this.#registrationIn(view);
    if (registration === undefined) return undefined;
    const { spec, written } = registration;
    const checks = checksIn(registration);
    const all = checks.map((each): SeparateCheck => {
      const { failure = 0, id, pending } = each.written;
      const check = scheduled(each, spec);
      const result = check === notRun ? 0 : failure || (pending && check.probes ? awaitedPass : 0);
      return { id, check, failure: result, removeAfterMs: removeAfterMsOf(each, written) };
    });
    const host = needsHostCheck({ checks, written })
      ? combinedCheck([spec.check ?? {}], spec.endpoints ?? [])
      : undefined;
    const failure = (host && written.hostFailure) ?? 0;
    const removeAfterMs = failure > 0 || written.nodeStatus === 'lost' ? removeAfterMsDefault : undefined;
    all.push({ id: hostId, check: host ?? notRun, failure, removeAfterMs });
    return all.filter((each) => each.check !== notRun || each.removeAfterMs !== undefined);
  }

  commandFor(name: InstanceName, results: ReadonlyMap<string, number>, term: number): CommandBody | undefined {
    const view = this.#replica.state.view(name.namespace, name.service, name.id);
    const current = view && this.#registrationIn(view);
    if (current === undefined) return undefined;
    const checks = checksIn(current).map(({ native, written }) => {
      const result = results.get(written.id);
      if (result === undefined) return { native, written };
      const pending = isFailing(result) ? written.pending : undefined;
      return { native, written: { ...written, failure: result || undefined, pending } };
    });
    const written = {
      ...current.written,
      hostFailure: (results.get(hostId) ?? current.written.hostFailure) || undefined,
    };
    const spec = withResults(current, { checks, written });
    if (spec.consul === current.spec.consul) return undefined;
    const failure = instanceFailure({ ...written, checks: checks.map((each) => each.written) });
    const put = { name, ifRevision: current.revision, spec: encodedSpec(spec), failure, isStatusOnly: true, term };
    return { kind: 'change-instances', items: [{ kind: 'put-checked', ...put }] };
  }

  #registrationIn(view: Uint8Array): (Registration & { readonly revision: number }) | undefined {
    if (!hasConsulFields(view) || !levelAllows(this.#replica.state.featureLevel, 'separate-checks')) return undefined;
    const instance = decoded(view);
    const written = instance && consulFieldsOf(instance);
    if (instance === undefined || written === undefined || !hasSeparateChecks(instance, written)) return undefined;
    return { spec: instance.spec ?? {}, written, revision: Number(instance.meta?.modifyRevision ?? 0) };
  }
}

function decoded(view: Uint8Array): rollcall.v1.InstanceView | undefined {
  try {
    return rollcall.v1.InstanceView.decode(view);
  } catch {
    // Older members stored unknown fields without validation.
    return undefined;
  }
}

/** Adds the settings that a native check cannot express. Native clients can store any values in them. */
function scheduled({ native, written }: DefinedCheck, { endpoints }: Spec): Check {
  const { probes, silenceMs } = (native && combinedCheck([native], endpoints ?? [])) ?? notRun;
  const { authority = '', intervalMs = 0, noRedirects, timeoutMs = 0 } = written;
  if (silenceMs !== undefined) return { ...notRun, silenceMs: Math.max(silenceMs, intervalMs) };
  if (probes === undefined) return notRun;
  const targets = probes.targets.map((target) => ({
    ...target,
    timeoutMs: within(target.timeoutMs, timeoutMs, checkLimits.timeoutMsMax),
    authority: isVisible(authority) ? authority : '',
    redirects: noRedirects ? ('fail' as const) : ('follow' as const),
  }));
  return {
    ...notRun,
    probes: {
      ...probes,
      targets,
      keepsInterval: (native?.rise ?? 0) > 1 || (native?.fall ?? 0) > 1,
      intervalMs: within(probes.intervalMs, intervalMs, probeIntervalMsMax),
    },
  };
}

function removeAfterMsOf({ native, written: check }: DefinedCheck, { isNode }: ConsulFields): number | undefined {
  if (checkStatus(check) !== 'critical') return undefined;
  // Removing a failing node's record would make its services pass.
  if (isNode) return check.id === serfHealth.id && native !== undefined ? removeAfterMsDefault : undefined;
  const ms = check.removeAfterMs ?? (Number(native?.removeAfterMs ?? 0) || undefined);
  const isDefault = check.removeAfterMs === undefined && ms === removeAfterMsDefault;
  // By default, remove only programs that seem to be gone: a standby may fail its role check for months.
  return isDefault && !absences.has(checkFailures[(check.failure ?? 0) - 1]) ? undefined : ms;
}
