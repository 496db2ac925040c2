import { checkLimits } from '../../domain/limits/check-limits.ts';
import { rollcall } from '../../gen/rollcall.js';
import { WireReader } from '../../base/encoding/wire-reader.ts';
import { specOf } from '../../core/state-machine/codecs/view-codec.ts';
import type { ProbeTarget } from './probe.ts';
import { isHeaderName, isHeaderValue, isMethod, isVisible } from './request-text.ts';

type HealthCheck = rollcall.v1.HealthCheck.$Properties;

/** How an instance is checked: all its checks together, with each default filled in. */
export interface Check {
  /** The active checks that members run. Undefined: the instance has only TTL checks. */
  readonly probes: Probes | undefined;
  /** How long the service may be silent (TTL): the shortest of its checks. Undefined: it does not report. */
  readonly silenceMs: number | undefined;
  /** How long a failing instance stays registered. Undefined: forever. */
  readonly removeAfterMs: number | undefined;
}

/** Probes run together, and the instance is healthy if all of them pass. */
export interface Probes {
  /** In the order of the checks. Never empty. */
  readonly targets: readonly ProbeTarget[];
  /** The shortest interval among the checks. */
  readonly intervalMs: number;
  /** The highest `rise` among the checks. */
  readonly rise: number;
  /** The highest `fall` among the checks. */
  readonly fall: number;
  /** A starting instance becomes callable once the probes pass. */
  readonly isAwaited: boolean;
  /** `rise` and `fall` count whole intervals, as in Consul. By default, a changed result is rechecked sooner. */
  readonly keepsInterval?: boolean;
}

const { CheckKind } = rollcall.v1;
const kinds: ReadonlyMap<number, ProbeTarget['kind']> = new Map([
  [CheckKind.CHECK_KIND_TCP, 'tcp'],
  [CheckKind.CHECK_KIND_HTTP, 'http'],
  [CheckKind.CHECK_KIND_GRPC, 'grpc'],
  [CheckKind.CHECK_KIND_HOST, 'host'],
]);
/**
 * The default port of a host check: `discard` (RFC 863). Hardly any machine listens there, but a refused connection
 * proves that it is up.
 */
const anyPort = 9;
/** The field number of InstanceSpec.check, and its tag byte. */
const checkField = 11;
const checkTag = checkField * 8 + 2;

/**
 * The check of an instance. Undefined: it has none, or none that this version understands. Members of a cluster below
 * feature level 6 store the field without validating it, so any bytes may be there.
 */
export function checkOf(view: Uint8Array): Check | undefined {
  if (!mayHaveCheck(view)) return undefined;
  const spec = specOf(view);
  try {
    if (!hasCheck(spec)) return undefined;
    const { check, endpoints, moreChecks } = rollcall.v1.InstanceSpec.decode(spec);
    return combinedCheck([check ?? {}, ...moreChecks.slice(0, checkLimits.moreMax)], endpoints);
  } catch {
    return undefined;
  }
}

/**
 * A fast pre-filter: it runs for every registration, and most have no check. Additional checks require a first one, so
 * one tag is enough to search for.
 */
export function mayHaveCheck(view: Uint8Array): boolean {
  return view.includes(checkTag);
}

function hasCheck(spec: Uint8Array): boolean {
  const reader = new WireReader(spec);
  while (reader.next()) {
    if (reader.field === checkField) return true;
    reader.skip();
  }
  return false;
}

/** Undefined if this version understands none of the checks. */
export function combinedCheck(
  checks: readonly HealthCheck[],
  endpoints: readonly rollcall.v1.Endpoint.$Properties[],
): Check | undefined {
  const silences = checks.filter(({ kind }) => kind === CheckKind.CHECK_KIND_TTL);
  // Checks that this version does not understand are left out.
  const probed = checks.flatMap((one) => {
    const target = targetOf(one, endpoints);
    return target === undefined ? [] : [{ one, target }];
  });
  if (silences.length + probed.length === 0) return undefined;
  const limits = checks.flatMap(({ removeAfterMs }) => removeAfterMs || []);
  const { countDefault, countMax, intervalMsDefault, silenceMsDefault } = checkLimits;
  const countOf = (field: 'rise' | 'fall'): number =>
    within(1, Math.max(...probed.map(({ one }) => one[field] || countDefault)), countMax);
  return {
    probes:
      probed.length === 0
        ? undefined
        : {
            targets: probed.map(({ target }) => target),
            intervalMs: Math.min(...probed.map(({ one }) => intervalOf(one, intervalMsDefault))),
            rise: countOf('rise'),
            fall: countOf('fall'),
            isAwaited: probed.some(({ one }) => one.awaitsPass === true),
          },
    silenceMs:
      silences.length === 0 ? undefined : Math.min(...silences.map((one) => intervalOf(one, silenceMsDefault))),
    removeAfterMs: limits.length === 0 ? undefined : Math.min(...limits),
  };
}

/** Undefined: there is nothing to probe, or this version does not know how. */
function targetOf(check: HealthCheck, endpoints: readonly rollcall.v1.Endpoint.$Properties[]): ProbeTarget | undefined {
  const kind = kinds.get(check.kind ?? 0);
  const endpoint = endpoints.find(({ name }) => !check.endpoint || name === check.endpoint);
  if (kind === undefined || !endpoint) return undefined;
  const { intervalMsDefault, timeoutMsDefault, timeoutMsMax, timeoutMsMin } = checkLimits;
  const timeoutMsHighest = Math.min(timeoutMsMax, intervalOf(check, intervalMsDefault));
  return {
    kind,
    address: endpoint.address ?? '',
    port: check.port || endpoint.port || anyPort,
    host: isVisible(check.host ?? '') ? (check.host ?? '') : '',
    path: check.path || '/',
    grpcService: check.grpcService ?? '',
    tls: check.tls ?? false,
    tlsName: check.tlsName ?? '',
    timeoutMs: within(timeoutMsMin, check.timeoutMs || timeoutMsDefault, timeoutMsHighest),
    method: isMethod(check.method ?? '') ? check.method || 'GET' : 'GET',
    headers: (check.headers ?? []).flatMap(({ name, value }) =>
      isHeaderName(name ?? '') && isHeaderValue(value ?? '') ? [[name ?? '', value ?? ''] as const] : [],
    ),
    body: check.body ?? '',
  };
}

function intervalOf({ intervalMs }: HealthCheck, otherwiseMs: number): number {
  return within(checkLimits.intervalMsMin, intervalMs || otherwiseMs, checkLimits.intervalMsMax);
}

function within(min: number, value: number, max: number): number {
  return Math.max(min, Math.min(value, max));
}
