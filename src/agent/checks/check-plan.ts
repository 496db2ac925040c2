import { timerMsMax } from '../../base/clock.ts';
import type { Fields } from '../../frontends/consul/body.ts';
import { BadRequest } from '../../frontends/consul/parameters.ts';
import { type CheckResult, InvalidTarget, type Probe, statusOf } from './check-result.ts';
import { httpProbe } from './http-probe.ts';
import { scriptProbe } from './script-probe.ts';
import { grpcProbe, h2pingProbe, tcpProbe, udpProbe } from './socket-probes.ts';

export interface Probing {
  readonly probe: Probe;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  readonly timedOut: CheckResult;
  /** Consecutive results that are needed for each status. */
  readonly thresholds: Readonly<Record<CheckResult['status'], number>>;
}

/** How to run a check. An alias check has neither `probing` nor a TTL: the members keep its status. */
export interface CheckPlan {
  readonly initial: CheckResult;
  readonly probing: Probing | undefined;
  /** 0: none. */
  readonly ttlMs: number;
  /** 0: never. */
  readonly deregisterAfterMs: number;
  /** Set if the target cannot be probed. The check is then always critical. */
  readonly invalid: { readonly field: string; readonly message: string } | undefined;
}

/** Keyed by the definition field that selects the probe. */
const probes = {
  Args: scriptProbe,
  ScriptArgs: scriptProbe,
  HTTP: httpProbe,
  TCP: tcpProbe,
  GRPC: grpcProbe,
  UDP: udpProbe,
  H2PING: h2pingProbe,
};
/** These values are Consul's. */
const intervalMsMin = 1_000;
const deregisterAfterMsMin = 60_000;
const defaultTimeoutMs = { script: 30_000, network: 10_000 };

export function isScript(fields: Fields): boolean {
  return fields.has('Args') || fields.has('ScriptArgs');
}

/** @throws BadRequest */
export function planOf(fields: Fields): CheckPlan {
  const unsupported = ['DockerContainerID', 'OSService', 'Script'].find((name) => fields.has(name));
  if (unsupported !== undefined) {
    throw new BadRequest(`Invalid check: ${unsupported} is not supported; use "args" in a configuration file`);
  }
  const ttlMs = fields.durationMs('TTL') ?? 0;
  const { field, invalid, probe } = probeOf(fields);
  const probing = probe && probingOf(fields, field, probe);
  if (probing !== undefined && ttlMs > 0)
    throw new BadRequest('Invalid check: Interval and TTL cannot both be specified');
  if (probing === undefined && ttlMs === 0 && !fields.has('AliasService') && !fields.has('AliasNode')) {
    throw new BadRequest('Invalid check: TTL must be > 0 for TTL checks');
  }
  const afterMs = fields.durationMs('DeregisterCriticalServiceAfter') ?? 0;
  const status = statusOf(fields.text('Status') || 'critical');
  const initial: CheckResult = invalid ? { status: 'critical', output: invalid.message } : { status, output: '' };
  return { initial, probing, ttlMs, invalid, deregisterAfterMs: afterMs && Math.max(afterMs, deregisterAfterMsMin) };
}

function probeOf(fields: Fields): {
  readonly field: string;
  readonly probe?: Probe;
  readonly invalid?: CheckPlan['invalid'];
} {
  const [field = '', create] = Object.entries(probes).find(([name]) => fields.has(name)) ?? [];
  try {
    return create === undefined ? { field } : { field, probe: create(fields) };
  } catch (error) {
    if (!(error instanceof InvalidTarget)) throw error;
    return { field, probe: () => Promise.reject(error), invalid: { field, message: error.message } };
  }
}

function probingOf(fields: Fields, kind: string, probe: Probe): Probing {
  const intervalMs = fields.durationMs('Interval') ?? 0;
  if (intervalMs === 0) throw new BadRequest('Invalid check: Interval must be > 0 for Script, HTTP, or TCP checks');
  const timeoutMs = fields.durationMs('Timeout') || defaultTimeoutMs[isScript(fields) ? 'script' : 'network'];
  if (Math.max(intervalMs, timeoutMs) > timerMsMax) {
    throw new BadRequest('Invalid check: Interval and Timeout must be at most 596h');
  }
  const critical = fields.whole('FailuresBeforeCritical');
  const warning = fields.whole('FailuresBeforeWarning') || critical;
  return {
    probe,
    intervalMs: Math.max(intervalMs, intervalMsMin),
    timeoutMs,
    // A UDP server need not respond; only a closed port fails.
    timedOut: { status: kind === 'UDP' ? 'passing' : 'critical', output: `Timed out after ${timeoutMs} ms` },
    thresholds: { passing: fields.whole('SuccessBeforePassing'), warning, critical },
  };
}
