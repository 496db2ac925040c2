import { rollcall } from '../../gen/rollcall.js';
import { checkArguments } from '../arguments.ts';
import { defaultNamespace, fromView, toConsistency, toFilter } from '../convert.ts';
import { withWholeNumbers } from '../input-checks.ts';
import { fieldsOf, type SendOrder } from './answers.ts';
import { gatherPages } from './pages.ts';
import type * as types from '../types.ts';

const v1 = rollcall.v1;

/** All instances of one service, page by page. */
export async function discover(send: SendOrder, options: types.DiscoverOptions): Promise<types.Discovered> {
  checkArguments.discover('', options);
  const { consistency, filter, namespace = defaultNamespace, pageSize = 0, service, signal } = options;
  const instances: types.Instance[] = [];
  let known = false;
  const paged = await gatherPages(options, async (position) => {
    const query = { namespace, service, consistency: toConsistency(consistency), pageSize, ...position };
    const request = withWholeNumbers({ ...query, filter: toFilter(filter) ?? null });
    const response = await send('discover', request, { write: false, signal });
    for (const view of response.instances) instances.push(fromView(view));
    known ||= response.known;
    return response;
  });
  return { ...paged, known, instances };
}

/** The services of a namespace, by name. */
export async function listServices(send: SendOrder, options: types.ListServicesOptions): Promise<types.ServicesListed> {
  checkArguments.list('', options);
  const { consistency, namespace = defaultNamespace, pageSize = 0, prefix = '', signal } = options;
  const services: types.ServiceSummary[] = [];
  const paged = await gatherPages(options, async (position) => {
    const query = { namespace, prefix, consistency: toConsistency(consistency), pageSize, ...position };
    const response = await send('listServices', withWholeNumbers(query), { write: false, signal });
    for (const each of response.services) services.push(fieldsOf(v1.ServiceSummary, each));
    return response;
  });
  return { ...paged, services };
}

/** The namespaces that have instances, by name. */
export async function listNamespaces(
  send: SendOrder,
  options: types.ListNamespacesOptions,
): Promise<types.NamespacesListed> {
  checkArguments.list('', options);
  const { consistency, pageSize = 0, prefix = '', signal } = options;
  const namespaces: types.NamespacesListed['namespaces'][number][] = [];
  const paged = await gatherPages(options, async (position) => {
    const query = { prefix, consistency: toConsistency(consistency), pageSize, ...position };
    const response = await send('listNamespaces', withWholeNumbers(query), { write: false, signal });
    for (const each of response.namespaces) namespaces.push(fieldsOf(v1.NamespaceSummary, each));
    return response;
  });
  return { ...paged, namespaces };
}
