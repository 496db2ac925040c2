import { createHash } from 'node:crypto';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import { nodeLimits, scopedId } from '../agent-protocol.ts';
import type { Fields } from '../body.ts';
import { BadRequest } from '../parameters.ts';
import { checkedStatus } from '../registrations/check-definition.ts';
import type { Status, StoredCheck } from '../registrations/consul-fields.ts';
import type { DraftInstance, RegistrationDraft } from '../registrations/registration-draft.ts';
import { removeCheck, reportStatus } from '../registrations/registration-edits.ts';

interface CheckResult {
  readonly status: Status;
  readonly output: string;
}

/** A parsed `SyncRequest`. */
export interface NodeReport {
  /** Whether its ids are scoped by their service. */
  readonly isScoped: boolean;
  readonly services: ReadonlySet<string>;
  /** Always scoped. */
  readonly overdue: ReadonlySet<string>;
  /** Undefined keeps the stored result. */
  readonly checks: ReadonlyMap<string, CheckResult | undefined>;
}

/** An output that changes with every run is written only this often, since each write wakes the watchers. */
const outputEveryMs = { ttl: 60_000, probe: 300_000 };
const notRun: CheckResult = { status: 'critical', output: 'The check has not run since the agent returned' };

/**
 * @param isAlive Whether the node's lease was live. Otherwise the stored results are out of date.
 * @param mayScope Whether the feature level allows scoped ids.
 */
export function parseReport(fields: Fields, isAlive: boolean, mayScope: boolean): NodeReport {
  const isScoped = mayScope && fields.isGiven('ScopedServices');
  const services = fields.texts(isScoped ? 'ScopedServices' : 'Services');
  if (services.length > nodeLimits.servicesMax) {
    throw new BadRequest(`A node can have at most ${nodeLimits.servicesMax} services`);
  }
  const checks = fields.parts('Checks').map((each): readonly [string, CheckResult | undefined] => {
    const id = reportedId({ isScoped }, each.text('Service'), each.text('ID'));
    if (!each.has('Status')) return [id, isAlive ? undefined : notRun];
    return [id, { status: checkedStatus(each.text('Status')), output: each.text('Output') }];
  });
  return { isScoped, services: new Set(services), overdue: new Set(fields.texts('Overdue')), checks: new Map(checks) };
}

export function reportedId({ isScoped }: Pick<NodeReport, 'isScoped'>, service: string, id: string): string {
  return isScoped ? scopedId(service, id) : id;
}

/** Like `applyReport`, but only for a service that the agent has removed for its failing check. */
export function applyOverdue(draft: RegistrationDraft, name: InstanceName, report: NodeReport, nowMs: number): void {
  const id = draft.get(name)?.written.id;
  if (id === undefined || report.services.has(reportedId(report, name.service, id))) return;
  if (report.overdue.has(scopedId(name.service, id))) applyReport(draft, name, report, nowMs);
}

/** Removes what the agent has registered but no longer lists, and records the results of its checks. */
export function applyReport(draft: RegistrationDraft, name: InstanceName, report: NodeReport, nowMs: number): void {
  const instance = draft.get(name);
  if (instance === undefined) return;
  const { agentRuns, checks, id, isNode } = instance.written;
  if (agentRuns && !isNode && !report.services.has(reportedId(report, name.service, id))) return draft.remove(name);
  for (const check of checks.filter(({ byAgent }) => byAgent)) {
    const ids = [name.service, ''].map((service) => reportedId(report, service, check.id));
    const listed = ids.find((each) => report.checks.has(each));
    const result = listed === undefined ? undefined : report.checks.get(listed);
    if (listed === undefined) removeCheck(draft, name, check.id);
    else if (result !== undefined && isWorthWriting(instance, check, result, nowMs)) {
      reportStatus(draft, name, check.id, result.status, result.output, nowMs);
    }
  }
}

export function isWorthWriting(
  { meta }: DraftInstance,
  check: StoredCheck,
  result: CheckResult,
  nowMs: number,
): boolean {
  const { output = '', status, type } = check;
  const isDue =
    output === '' || nowMs - Number(meta?.modifyTimeMs ?? 0) >= outputEveryMs[type === 'ttl' ? type : 'probe'];
  return status !== result.status || (isDue && output !== result.output);
}

/** Covers the node's address too, so that an agent with a new one registers its services again. */
export function digestOf({ spec, written }: DraftInstance, nodeAddress: string): string {
  const tags = written.override ? [] : (written.tags ?? spec.tags);
  const meta = Object.entries({ ...spec.metadata, ...written.meta }).sort(([a], [b]) => (a < b ? -1 : 1));
  const endpoints = spec.endpoints?.map(({ address, port }) => [address, port]);
  const parts = [nodeAddress, spec.service, endpoints, tags, meta, spec.weight, written.warningWeight, written.tagged];
  return createHash('sha256').update(JSON.stringify(parts)).digest('base64url').slice(0, 16);
}
