import { rollcall } from '../../gen/rollcall.js';
import { checkArguments } from '../arguments.ts';
import { fieldsOf, type SendOrder } from '../calls/answers.ts';
import { defaultNamespace, fromHeader, fromView, toConsistency, toFilter, toKey } from '../convert.ts';
import { fromDrain, fromFailure } from './convert-traffic.ts';
import { ClientError } from '../client-error.ts';
import { withWholeNumbers } from '../input-checks.ts';
import { clientLimits } from '../limits.ts';
import { fromFallbackReport } from './remotes.ts';
import type * as types from './traffic-types.ts';
import { missingStates } from '../../domain/routing/callable-set.ts';

// The calls of rollcall.v1.Traffic: which instances can be called, and why.

const v1 = rollcall.v1;

export async function resolve(
  send: SendOrder,
  service: string,
  options: types.ResolveOptions,
): Promise<types.Resolved> {
  checkArguments.name('service', service);
  checkArguments.resolve('', options);
  const { caller = '', endpoint = '', limit = 0, minRevision = 0, namespace = defaultNamespace } = options;
  const { cluster = '', consistency, filter, protocol = '', signal, zone = '' } = options;
  const wanted = {
    namespace,
    service,
    endpoint,
    protocol,
    zone,
    limit,
    caller,
    minRevision,
    ...(cluster && { cluster }),
  };
  const request = { ...wanted, consistency: toConsistency(consistency), filter: toFilter(filter) ?? null };
  const response = await send('resolve', withWholeNumbers(request), { write: false, signal });
  const { callable, degraded, header, known, registered } = response;
  if (response.cluster !== cluster)
    throw ClientError.invalidField('cluster', 'is set, and the member is too old for it');
  const endpoints = response.endpoints.map((each) => {
    const { cluster: own, ...endpoint } = fieldsOf(v1.ResolvedEndpoint, each);
    return own === '' ? endpoint : { ...endpoint, cluster: own };
  });
  const place = cluster === '' ? {} : { place: { cluster, stale: response.stale, gateway: response.gateway } };
  return { header: fromHeader(header), endpoints, degraded, known, registered, callable, ...place };
}

/** Requests all pages. Later ones are never older than the first. */
export async function explain(
  send: SendOrder,
  service: string,
  options: types.ExplainOptions,
): Promise<types.Explained> {
  checkArguments.name('service', service);
  checkArguments.explain('', options);
  const { consistency, id = '', namespace = defaultNamespace, signal } = options;
  const query = { namespace, service, id, consistency: toConsistency(consistency) };
  const instances: types.InstanceReport[] = [];
  let { minRevision = 0 } = options;
  let afterId = '';
  for (let page = 0; page < clientLimits.pagesMax; page++) {
    const request = withWholeNumbers({ ...query, minRevision, afterId });
    const response = await send('explain', request, { write: false, signal });
    for (const report of response.instances) instances.push(fromReport(report));
    const { degraded, drains, known, more } = response;
    const header = fromHeader(response.header);
    const lastId = instances.at(-1)?.instance.id ?? '';
    const fallback = response.fallback && { fallback: fromFallbackReport(response.fallback) };
    const expiry = response.expiry && { expiry: fromExpiry(response.expiry) };
    if (!more) return { header, known, instances, degraded, drains: drains.map(fromDrain), ...fallback, ...expiry };
    if (lastId === afterId) break;
    afterId = lastId;
    minRevision = Math.max(minRevision, header.revision);
  }
  throw ClientError.badAnswer('a member', 'endless pagination');
}

function fromExpiry(report: rollcall.v1.ExpiryReport.$Properties): NonNullable<types.Explained['expiry']> {
  const { instances, ...counts } = fieldsOf(v1.ExpiryReport, report);
  return {
    ...counts,
    instances: instances.map((each) => {
      const fields = fieldsOf(v1.MissingInstance, each);
      return { ...fields, state: missingStates[fields.state - 1] ?? 'unrecognised' };
    }),
  };
}

function fromReport(report: rollcall.v1.InstanceReport.$Properties): types.InstanceReport {
  const { callable, checks, instance, lease } = fieldsOf(v1.InstanceReport, report);
  return {
    // Use the member's `callable`: a newer member may know further reasons to exclude an instance.
    instance: { ...fromView(instance), callable },
    ...(lease ? { lease: fieldsOf(v1.LeaseReport, lease) } : {}),
    checks: checks.map((check) => {
      const { ageMs, failure, httpStatus, member, refused } = fieldsOf(v1.CheckReport, check);
      return { member, ageMs, ...fromFailure(failure), refused, ...(httpStatus > 0 && { httpStatus }) };
    }),
  };
}

export async function drain(send: SendOrder, service: string, options: types.DrainOptions): Promise<types.Drained> {
  checkArguments.name('service', service);
  checkArguments.drain('', options);
  const { force = false, namespace = defaultNamespace, reason = '', selector, signal, ttlMs = 0 } = options;
  const request = withWholeNumbers({ namespace, service, selector, reason, ttlMs, force });
  const { header, instances, missesKept } = await send('drain', request, { write: true, signal });
  return { header: fromHeader(header), instances, ...(missesKept && { missesKept }) };
}

export async function undrain(
  send: SendOrder,
  service: string,
  options: types.UndrainOptions,
): Promise<types.Undrained> {
  checkArguments.name('service', service);
  checkArguments.drain('', options);
  const { namespace = defaultNamespace, reason = '', selector, signal } = options;
  const request = { namespace, service, selector, reason };
  const { existed, header } = await send('undrain', request, { write: true, signal });
  return { header: fromHeader(header), existed };
}

export async function listWatchers(
  send: SendOrder,
  service: string,
  options: types.ListWatchersOptions,
): Promise<types.WatchersListed> {
  checkArguments.name('service', service);
  checkArguments.listWatchers('', options);
  const { behindRevision = 0, namespace = defaultNamespace, signal } = options;
  const request = withWholeNumbers({ namespace, service, behindRevision });
  const response = await send('listWatchers', request, { write: false, signal });
  const { header, recentCallersComplete, silentMembers, watchers } = response;
  const recentCallers = response.recentCallers.map((each) => fieldsOf(v1.RecentCaller, each));
  const listed = watchers.map((each) => fieldsOf(v1.Watcher, each));
  return { header: fromHeader(header), watchers: listed, silentMembers, recentCallers, recentCallersComplete };
}

export async function reportHealth(send: SendOrder, options: types.ReportHealthOptions): Promise<types.HealthReported> {
  checkArguments.reportHealth('', options);
  const { failing = false, incarnation = 0, signal } = options;
  const request = withWholeNumbers({ key: toKey(options), failing, incarnation });
  // A report is short-lived and idempotent, so it can be retried like a read.
  const { ttlMs } = await send('reportHealth', request, { write: false, signal });
  return { ttlMs };
}
