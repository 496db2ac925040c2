import type { IncomingMessage } from 'node:http';
import { Readable } from 'node:stream';
import { tooManyResponses } from '../../registry/api/response-limits.ts';
import { RollcallError } from '../../base/errors.ts';
import { rollcall } from '../../gen/rollcall.js';
import type { JsonApiOptions } from './json-api.ts';
import { jsonType, type Route } from '../../daemon/http/routes.ts';

const v1 = rollcall.v1;
const { DiscoverRequest, DiscoverResponse, ListServicesRequest, ListServicesResponse } = v1;

type Instance = rollcall.v1.InstanceView.$Properties;

/** Prometheus keeps its last targets if it gets an error, so none disappears. */
const instancesMax = 100_000;
/** Instances that are converted in one step. */
const pageSize = 500;

type Options = Omit<JsonApiOptions, 'files'>;

/**
 * Lists registered instances as targets for Prometheus's `http_sd_configs`. Instances that are not callable are
 * included, since their metrics may show why.
 */
export function prometheusTargetsRoute(options: Options): Route {
  return {
    path: '/sd/prometheus',
    text: 'targets for Prometheus; filter with ?service=web&endpoint=metrics',
    byAnyName: 'programs',
    answer: async (request) => {
      const holding = await options.hold(request, 0);
      // Collected first, so that an error can still become the status.
      const pieces: string[] = [];
      try {
        for await (const piece of targetPieces(options, request)) {
          if (holding?.grow(piece.length) !== true) throw tooManyResponses();
          pieces.push(pieces.length === 0 ? piece : `,${piece}`);
        }
      } catch (error) {
        holding?.release();
        throw error;
      }
      const body = Readable.from(['[', ...pieces, ']\n']);
      return { status: 200, contentType: jsonType, body, onClosed: () => holding?.release() };
    },
  };
}

/** The target groups of each page as JSON, separated by commas. */
async function* targetPieces({ call, slices }: Options, request: IncomingMessage): AsyncGenerator<string> {
  const { searchParams } = new URL(request.url ?? '', 'http://member');
  const namespace = searchParams.get('namespace') ?? 'default';
  const endpoint = searchParams.get('endpoint') ?? '';
  const chosen = searchParams.getAll('service');
  let total = 0;
  for (const service of chosen.length > 0 ? chosen : await servicesOf(call, namespace, request)) {
    let pageToken = '';
    do {
      const asked = DiscoverRequest.encode({ namespace, service, pageSize, pageToken }).finish();
      const bytes = await call('Discover', asked, request);
      const { groups, next } = await slices.run(() => pageOf(bytes, endpoint));
      total += groups.length;
      if (total > instancesMax) throw tooMany();
      if (groups.length > 0) yield groups.join();
      pageToken = next;
    } while (pageToken !== '');
  }
}

function pageOf(bytes: Uint8Array, endpoint: string): { readonly groups: string[]; readonly next: string } {
  const { instances, nextPageToken } = DiscoverResponse.decode(bytes);
  const groups = instances.flatMap((instance) => targetsOf(instance, endpoint));
  return { groups: groups.map((group) => JSON.stringify(group)), next: nextPageToken };
}

async function servicesOf(call: Options['call'], namespace: string, request: IncomingMessage): Promise<string[]> {
  const names: string[] = [];
  for (let pageToken = ''; ; ) {
    const asked = ListServicesRequest.encode({ namespace, pageToken }).finish();
    const page = ListServicesResponse.decode(await call('ListServices', asked, request));
    names.push(...page.services.map(({ service }) => service ?? ''));
    pageToken = page.nextPageToken;
    if (pageToken === '') return names;
  }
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
