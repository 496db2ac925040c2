import { checkFailures } from '../../domain/instances/check-failures.ts';
import { socketsOf, specOf } from '../../core/state-machine/codecs/view-codec.ts';
import type { Registry, ServiceName } from '../../core/state-machine/interfaces.ts';
import { drainTableName } from '../../core/state-machine/tables/drain-table.ts';
import {
  countMissing,
  findMissing,
  lastViewOf,
  missingChangedAt,
  missingChangedSince,
  missingOf,
  missingTableName,
} from '../../core/state-machine/tables/missing-table.ts';
import { policyTableName } from '../../core/state-machine/tables/policy-table.ts';
import type { InstanceName } from '../../core/state-machine/types.ts';
import type { Candidate } from './candidate.ts';
import { missingViewOf } from './missing-view.ts';
import { must } from '../../base/assert.ts';
import type { ExpiryReport } from '../../gen/responses.ts';

const reportedMax = 100;
const timeout = checkFailures.indexOf('timeout') + 1;

/** The last change of any drain or policy. Missing instances have no stored marks, so it may affect all of them. */
export function marksChangedAt(state: Registry): number {
  return Math.max(state.table(drainTableName).lastChangedAt, state.table(policyTableName).lastChangedAt);
}

/** The last revision that may have affected the missing instances of a service. It never decreases. */
export function missingRevision(state: Registry, service: ServiceName): number {
  const table = state.table(missingTableName);
  return Math.max(missingChangedAt(table, service), countMissing(table, service) > 0 ? marksChangedAt(state) : 0);
}

/**
 * The missing instances of a service, by id.
 *
 * @param known An earlier result, which is updated in place if possible.
 */
export function missingCandidates(
  state: Registry,
  service: ServiceName,
  decode: (view: Uint8Array) => Candidate | undefined,
  known: { readonly missing: Map<string, Candidate>; readonly readTo: number } | undefined,
): Map<string, Candidate> {
  const table = state.table(missingTableName);
  if (countMissing(table, service) === 0) return new Map();
  // The history covers all services, so a small service is cheaper to read whole.
  const isReusable =
    known && marksChangedAt(state) <= known.readTo && table.lastChangedAt - known.readTo < known.missing.size;
  const changed = isReusable ? missingChangedSince(table, known.readTo) : undefined;
  const byId = known && changed ? known.missing : new Map<string, Candidate>();
  for (const name of changed ?? Array.from(missingOf(table, service), (each) => each.name)) {
    if (name.namespace !== service.namespace || name.service !== service.service) continue;
    const missing = findMissing(table, name);
    const view = missingViewOf(state, name);
    const candidate = view && decode(view);
    if (missing === undefined || candidate === undefined) byId.delete(name.id);
    else byId.set(name.id, { missing, ...candidate, failure: missing.state === 'passing' ? 0 : timeout });
  }
  return byId;
}

/**
 * The missing instances for `Explain`. Undefined: there is nothing to report.
 *
 * @param name With the id '', all instances of the service.
 */
export function expiryReport(
  state: Registry,
  name: InstanceName,
  expired: number,
  called: ReadonlySet<string>,
): ExpiryReport | undefined {
  const table = state.table(missingTableName);
  const missing = countMissing(table, name);
  if (expired + missing === 0) return undefined;
  const instances = [];
  for (const each of name.id === '' ? missingOf(table, name) : [findMissing(table, name)]) {
    if (each === undefined || instances.length === reportedMax) break;
    const { id } = each.name;
    const socket = must(socketsOf(specOf(lastViewOf(table, each.name)))[0], 'address of a missing instance');
    instances.push({ id, expiryTimeMs: each.expiryTimeMs, state: each.state, called: called.has(id), ...socket });
  }
  return { expired, missing, instances };
}
