import type { IncomingMessage } from 'node:http';
import { tooManyResponses } from '../../registry/api/response-limits.ts';
import type { Caller } from '../../registry/api/types.ts';
import type { ViewCache, ViewQuery } from '../../registry/api/views/view-cache.ts';
import { textBytes, type ViewDefinition } from '../../registry/api/views/view-page.ts';
import { RollcallError } from '../../domain/errors.ts';
import { rollcall } from '../../gen/rollcall.js';
import type { JsonApiOptions } from './json-api.ts';
import { jsonType, type Route } from '../../daemon/http/routes.ts';

const { DiscoverRequest, ListServicesRequest } = rollcall.v1;

type Instance = rollcall.v1.InstanceView.$Properties;

/** Prometheus keeps its last targets if it gets an error, so none disappears. */
const instancesMax = 100_000;

interface Options extends Omit<JsonApiOptions, 'files'> {
  readonly callerOf: (request: IncomingMessage) => Promise<Caller>;
  readonly views: Pick<ViewCache, 'rows'>;
}

/** Target groups as JSON, separated by commas. */
interface Groups {
  readonly json: string;
  readonly count: number;
}

/**
 * Lists registered instances as targets for Prometheus's `http_sd_configs`. Instances that are not callable are
 * included, since their metrics may show why.
 */
export function prometheusTargetsRoute(options: Options): Route {
  return {
    path: '/sd/prometheus',
    text: 'targets for Prometheus; filter with ?service=web&endpoint=metrics',
    byAnyName: 'programs',
    respond: async (request) => {
      const { slices, views } = options;
      const { searchParams } = new URL(request.url ?? '', 'http://member');
      const query = await checkedQuery(options, request, searchParams);
      const holding = await options.hold(request, 0);
      // Collected first, so that an error can still become the status.
      const batches: (readonly Groups[])[] = [];
      let [total, pauses] = [0, 0];
      try {
        for (const batch of views.rows(query, targetView(searchParams.get('endpoint') ?? ''))) {
          for (const { count, json } of batch) {
            total += count;
            if (total > instancesMax) throw tooMany();
            if (holding?.grow(json.length) !== true) throw tooManyResponses();
          }
          if (batch.length > 0) batches.push(batch);
          if (slices.isUsedUp) await slices.next(pauses++);
        }
      } catch (error) {
        holding?.release();
        throw error;
      } finally {
        slices.passOn();
      }
      return { status: 200, contentType: jsonType, body: bodyOf(batches), onClosed: () => holding?.release() };
    },
  };
}

/** A minimal call of the API validates the names, checks the permissions, and waits for a read barrier. */
async function checkedQuery(
  { call, callerOf }: Options,
  request: IncomingMessage,
  parameters: URLSearchParams,
): Promise<ViewQuery> {
  const namespace = parameters.get('namespace') || 'default';
  const services = parameters.has('service') ? parameters.getAll('service') : undefined;
  const page = { namespace, pageSize: 1 };
  if (services === undefined) await call('ListServices', ListServicesRequest.encode(page).finish(), request);
  for (const service of services ?? []) {
    await call('Discover', DiscoverRequest.encode({ service, ...page }).finish(), request);
  }
  return { caller: await callerOf(request), namespace, services };
}

function targetView(endpoint: string): ViewDefinition<Groups> {
  return {
    key: `targets/${endpoint}`,
    rowsOf: (instance) => targetsOf(instance, endpoint).map((group) => ({ json: JSON.stringify(group), count: 1 })),
    merge: (rows) => [{ json: jsonOf(rows), count: rows.length }],
    bytesOf: ({ json }) => textBytes(json),
  };
}

async function* bodyOf(batches: readonly (readonly Groups[])[]): AsyncGenerator<string> {
  yield '[';
  for (const [at, batch] of batches.entries()) yield (at === 0 ? '' : ',') + jsonOf(batch);
  yield ']\n';
}

function jsonOf(rows: readonly Groups[]): string {
  return rows.map(({ json }) => json).join();
}

function tooMany(): RollcallError {
  const message = `there are more than ${instancesMax} targets; choose some with ?service=NAME or ?namespace=NAME`;
  return new RollcallError('OVERLOADED', message);
}

function targetsOf({ spec }: Instance, wanted: string): readonly object[] {
  const endpoints = spec?.endpoints ?? [];
  const endpoint = wanted === '' ? endpoints[0] : endpoints.find(({ name }) => name === wanted);
  const { address = '', port = 0, protocol = '' } = endpoint ?? {};
  if (port === 0) return [];
  const host = address?.includes(':') === true ? `[${address}]` : address;
  const { id, locality, metadata, namespace, service, tags, version } = spec ?? {};
  const labels = {
    __meta_rollcall_namespace: namespace || 'default',
    __meta_rollcall_service: service,
    __meta_rollcall_id: id,
    __meta_rollcall_version: version ?? '',
    __meta_rollcall_zone: locality?.zone ?? '',
    __meta_rollcall_protocol: protocol,
    // With commas at both ends, so that a rule can look for one tag, as for other registries.
    __meta_rollcall_tags: tags === undefined || tags?.length === 0 ? '' : `,${tags?.join(',')},`,
    ...Object.fromEntries(Object.entries(metadata ?? {}).map(([key, value]) => [labelOf(key), value])),
  };
  return [{ targets: [`${host}:${port}`], labels }];
}

/** Labels have letters, digits and "_". */
function labelOf(key: string): string {
  return `__meta_rollcall_metadata_${key.replace(/\W/g, '_')}`;
}
