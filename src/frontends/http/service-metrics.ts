import type { MapEdge } from '../../registry/api/map/map-types.ts';
import type { VersionTally } from '../../registry/call-stats/tallies.ts';
import type { ServiceCount, ServiceCounts } from '../../registry/api/registry/service-counts.ts';
import type { Credentials } from '../../registry/auth/credentials.ts';
import { type Clock, nextTurn } from '../../base/clock.ts';
import { percentileUs } from '../../domain/latency.ts';
import type { Problem, VersionStats } from '../../gen/responses.ts';
import { callHistoryLimits } from '../../registry/call-stats/call-history.ts';
import { callerOf } from './caller-of.ts';
import type { Route } from '../../daemon/http/routes.ts';
import type { ProblemsApi } from '../../registry/api/cluster/problems-api.ts';
import type { TrafficApi } from '../../registry/api/traffic/traffic-api.ts';

export interface ServiceMetricsOptions {
  readonly counts: Pick<ServiceCounts, 'of'>;
  readonly problems: ProblemsApi;
  readonly traffic: Pick<TrafficApi, 'getCallStats' | 'getMap' | 'recentVersions'>;
  readonly credentials: Credentials;
  readonly clock: Clock;
}

interface Metric<Row> {
  readonly name: string;
  readonly help: string;
  /** Undefined: it is not known. */
  readonly valueOf: (row: Row) => number | undefined;
}

const metrics: readonly Metric<ServiceCount>[] = [
  {
    name: 'rollcall_service_instances',
    help: 'Instances registered.',
    valueOf: ({ registered }) => registered,
  },
  {
    name: 'rollcall_service_callable_instances',
    help: 'Instances that can be called.',
    valueOf: ({ callable }) => callable,
  },
  {
    name: 'rollcall_service_degraded',
    help: '1 while no instance is callable, and some only fail a check.',
    valueOf: ({ degraded }) => (degraded ? 1 : 0),
  },
];

/** Labels, and how many problems have them. */
type ProblemSeries = readonly [string, number];

const problemMetrics: readonly Metric<ProblemSeries>[] = [
  {
    name: 'rollcall_open_problems',
    help: 'Open problems that affect the service, or the cluster if there is no service.',
    valueOf: ([, count]) => count,
  },
];

const edgeMetrics: readonly Metric<MapEdge>[] = [
  {
    name: 'rollcall_map_programs',
    help: 'Processes of the caller that watch the service.',
    valueOf: ({ programs }) => programs,
  },
  {
    name: 'rollcall_map_calls_per_second',
    help: 'Calls per second, as last reported by the caller.',
    valueOf: ({ callsPerMinute, reporting }) => (reporting === 0 ? undefined : callsPerMinute / 60),
  },
  {
    name: 'rollcall_map_errors_per_second',
    help: 'Failed calls per second.',
    valueOf: ({ errorsPerMinute, reporting }) => (reporting === 0 ? undefined : errorsPerMinute / 60),
  },
  {
    name: 'rollcall_map_mean_seconds',
    help: 'Mean call duration.',
    valueOf: ({ callsPerMinute, meanUs }) => (callsPerMinute === 0 ? undefined : meanUs / 1e6),
  },
];

const versionMetrics: readonly Metric<VersionStats>[] = [
  {
    name: 'rollcall_version_calls_per_second',
    help: 'Calls per second to the version in the last 15 minutes, as reported by all callers.',
    valueOf: ({ spanMs, total }) => total && (1_000 * Number(total.calls)) / Number(spanMs),
  },
  {
    name: 'rollcall_version_errors_per_second',
    help: 'Failed calls per second.',
    valueOf: ({ spanMs, total }) => total && (1_000 * Number(total.errors)) / Number(spanMs),
  },
  {
    name: 'rollcall_version_mean_seconds',
    help: 'Mean call duration.',
    valueOf: ({ total }) => total && Number(total.totalUs) / Number(total.calls) / 1e6,
  },
];

const percentileMetrics: readonly Metric<VersionTally>[] = [
  {
    name: 'rollcall_version_median_seconds',
    help: 'Median duration of the successful calls in the last minute.',
    valueOf: (tally) => percentileSeconds(tally, 50),
  },
  {
    name: 'rollcall_version_p99_seconds',
    help: '99th percentile of the duration of the successful calls in the last minute.',
    valueOf: (tally) => percentileSeconds(tally, 99),
  },
];

const contentType = 'text/plain; version=0.0.4; charset=utf-8';
/** Written in one turn of the event loop: about a millisecond. */
const linesPerPiece = 500;

/** Metrics of the services that the caller may read, and of the calls between them, for Prometheus. */
export function serviceMetricsRoutes(options: ServiceMetricsOptions): Route[] {
  const { clock, counts, credentials, problems, traffic } = options;
  const services: Route = {
    path: '/metrics/services',
    text: 'metrics of services for Prometheus',
    byAnyName: 'programs',
    respond: async (request) => {
      const caller = await callerOf(request, credentials);
      const counted = await counts.of(caller);
      const open = problemSeries(problems.list('', caller).problems);
      async function* body(): AsyncGenerator<string> {
        yield* textOf(metrics, counted.services, serviceLabels, clock);
        yield* textOf(problemMetrics, open, ([labels]) => labels, clock);
      }
      return { status: 200, contentType, body: body() };
    },
  };
  const map: Route = {
    path: '/metrics/map',
    text: 'who calls whom, for Prometheus',
    respond: async (request) => {
      const { arrows } = await traffic.getMap({ namespace: '', service: '' }, await callerOf(request, credentials));
      return { status: 200, contentType, body: textOf(edgeMetrics, arrows, edgeLabels, clock) };
    },
  };
  const versions: Route = {
    path: '/metrics/versions',
    text: 'calls to each version of a service, for Prometheus',
    respond: async (request) => {
      const all = { namespace: '', service: '', windowMs: callHistoryLimits.windowMsMax };
      const caller = await callerOf(request, credentials);
      const [stats, recent] = await Promise.all([traffic.getCallStats(all, caller), traffic.recentVersions(caller)]);
      async function* body(): AsyncGenerator<string> {
        yield* textOf(versionMetrics, stats.versions, versionLabels, clock);
        yield* textOf(percentileMetrics, recent, tallyLabels, clock);
      }
      return { status: 200, contentType, body: body() };
    },
  };
  return [services, map, versions];
}

/** The limits of the list bound these. Empty labels are written, or Prometheus would fill in those of its target. */
function problemSeries(problems: readonly Problem[]): ProblemSeries[] {
  const counts = new Map<string, number>();
  for (const { affected, endedMs, kind, severity: worst, silence, subject } of problems) {
    if (endedMs > 0) continue;
    const member = affected.length > 0 ? '' : (subject?.member ?? '');
    const parts = affected.length > 0 ? affected : [{ service: '', severity: worst, silenced: silence !== undefined }];
    for (const { service: target, severity, silenced } of parts) {
      const [namespace = '', service = ''] = target.split('/');
      const where = `${serviceLabels({ namespace, service })},member="${escaped(member)}"`;
      const labels = `${where},kind="${escaped(kind)}",severity="${severity}",silenced="${silenced}"`;
      counts.set(labels, (counts.get(labels) ?? 0) + 1);
    }
  }
  return [...counts];
}

function percentileSeconds({ latency }: VersionTally, percent: number): number | undefined {
  const us = percentileUs(latency, percent);
  return us === undefined ? undefined : us / 1e6;
}

function tallyLabels({ target, version }: VersionTally): string {
  const [namespace = '', service = ''] = target.split('/');
  return versionLabels({ namespace, service, version });
}

function versionLabels(stats: Pick<VersionStats, 'namespace' | 'service' | 'version'>): string {
  return `${serviceLabels(stats)},version="${escaped(stats.version)}"`;
}

function serviceLabels({ namespace, service }: Pick<ServiceCount, 'namespace' | 'service'>): string {
  return `namespace="${escaped(namespace)}",service="${escaped(service)}"`;
}

function edgeLabels({ caller, identity, target }: MapEdge): string {
  const [namespace = '', service = ''] = target.split('/');
  return `caller="${escaped(caller || identity)}",${serviceLabels({ namespace, service })}`;
}

async function* textOf<Row>(
  shown: readonly Metric<Row>[],
  rows: readonly Row[],
  labelsOf: (row: Row) => string,
  clock: Clock,
): AsyncGenerator<string> {
  for (const { name, help, valueOf } of shown) {
    yield `# HELP ${name} ${help}\n# TYPE ${name} gauge\n`;
    for (let from = 0; from < rows.length; from += linesPerPiece) {
      const lines = rows.slice(from, from + linesPerPiece).map((row) => {
        const value = valueOf(row);
        return value === undefined ? '' : `${name}{${labelsOf(row)}} ${value}\n`;
      });
      yield lines.join('');
      await nextTurn(clock);
    }
  }
}

/** Escapes a label value for the Prometheus text format. */
function escaped(text: string): string {
  return text.replace(/[\\"\n]/g, (character) => (character === '\n' ? '\\n' : `\\${character}`));
}
