import { WireReader } from '../../base/encoding/wire-reader.ts';
import { matchAll } from '../../core/filter/compile-filter.ts';
import type { ViewMatcher } from '../../core/filter/types.ts';
import type { ServiceName } from '../../core/state-machine/interfaces.ts';
import { specOf } from '../../core/state-machine/codecs/view-codec.ts';
import { apiLimits } from '../../domain/limits/api-limits.ts';
import type { ClusterQuery } from './cluster-view.ts';

/** A parsed DNS or xDS name. Parsing depends only on syntax, so no registration can hijack another's name. */
export interface NamedService extends ServiceName {
  /** '': any. */
  readonly tag: string;
  /** The name of the endpoint; '': any. */
  readonly endpoint: string;
  /** '': the local cluster. */
  readonly cluster: string;
}

const plain = { namespace: 'default', tag: '', endpoint: '', cluster: '' } as const;
const tagsField = 7;

/**
 * Reads the forms of Consul and Kubernetes. Undefined: the name has neither.
 *
 * @param labels In lower case, without the domain.
 */
export function serviceOfLabels(labels: readonly string[]): NamedService | undefined {
  const named = labels.at(-1) === 'svc' ? ofKubernetes(labels.slice(0, -1)) : ofConsul(labels);
  return named !== undefined && isValid(named) ? named : undefined;
}

/** Reads `web` and `shop/web`. Undefined: no service can have this name. */
export function serviceOfPath(path: string): NamedService | undefined {
  const [service = '', namespace = plain.namespace, ...others] = path.split('/').reverse();
  const named = { ...plain, namespace, service };
  return others.length === 0 && isValid(named) ? named : undefined;
}

export function queryOf({ cluster, endpoint, namespace, service, tag }: NamedService): ClusterQuery {
  const matcher = tag === '' ? matchAll : withTag(tag);
  return { namespace, service, endpoint, protocol: '', matcher, ...(cluster !== '' && { cluster }) };
}

/** `[_PORT._PROTOCOL.]SERVICE.NAMESPACE` */
function ofKubernetes(labels: readonly string[]): NamedService {
  const [port = '', protocol = ''] = labels;
  const hasPort = port.startsWith('_') && protocol.startsWith('_');
  const service = labels.slice(hasPort ? 2 : 0, -1).join('.');
  return { ...plain, namespace: labels.at(-1) ?? '', service, endpoint: hasPort ? port.slice(1) : '' };
}

/** `[TAG.]SERVICE.service` or `_SERVICE._TAG[.service]`, then `[.NAMESPACE.ns][.CLUSTER[.dc]]`. */
function ofConsul(labels: readonly string[]): NamedService | undefined {
  const [first = '', second = '', third] = labels;
  if (first.startsWith('_') && second.startsWith('_')) {
    const place = placeOf(labels.slice(third === 'service' ? 3 : 2));
    const tag = second === '_tcp' || second === '_udp' ? '' : second.slice(1);
    // Otherwise the labels may be a tag, such as `_sip._udp`.
    if (place !== undefined) return { ...plain, ...place, service: first.slice(1), tag };
  }
  const at = labels.lastIndexOf('service');
  const place = at < 1 ? undefined : placeOf(labels.slice(at + 1));
  return place && { ...plain, ...place, service: labels[at - 1] ?? '', tag: labels.slice(0, at - 1).join('.') };
}

function placeOf(labels: readonly string[]): Pick<NamedService, 'cluster' | 'namespace'> | undefined {
  const hasNamespace = labels[1] === 'ns';
  const [cluster = '', ...rest] = labels.slice(hasNamespace ? 2 : 0);
  const namespace = hasNamespace ? (labels[0] ?? '') : plain.namespace;
  return ['', 'dc'].includes(rest.join('.')) ? { namespace, cluster } : undefined;
}

function isValid({ namespace, service }: ServiceName): boolean {
  const fits = namespace.length <= apiLimits.namespaceBytesMax && service.length <= apiLimits.serviceBytesMax;
  return fits && /^[a-z0-9.-]+$/.test(namespace) && /^[a-z0-9._-]+$/.test(service);
}

/** Compares in lower case, as DNS does. */
function withTag(tag: string): ViewMatcher {
  return {
    key: `tag in any case ${tag}`,
    mayNameRole: true,
    matches: (view) => {
      for (const reader = new WireReader(specOf(view)); reader.next();) {
        if (reader.field !== tagsField) reader.skip();
        else if (reader.string().toLowerCase() === tag) return true;
      }
      return false;
    },
  };
}
