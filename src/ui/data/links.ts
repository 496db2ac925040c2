import type { Place } from '../../domain/instances/host.ts';

/** The names may have any characters. */
export function linkOf(...names: readonly string[]): string {
  return `#/${names.map(encodeURIComponent).join('/')}`;
}

/** Links to a service or one of its instances. */
export function linkTo(...names: readonly [namespace: string, service: string, ...id: string[]]): string {
  return linkOf('service', ...names);
}

/** Links to a remote cluster or one of its services. */
export function linkToCluster(
  cluster: string,
  names?: { readonly namespace: string; readonly service: string },
): string {
  return linkOf('cluster', cluster, ...(names ? [names.namespace, names.service] : []));
}

export function linkToKey(namespace: string, key: string): string {
  return linkOf('configuration', namespace, key);
}

export function linkToPlace({ kind, value }: Place): string {
  return kind === 'host' ? linkOf('host', value) : linkWith('hosts', { zone: value });
}

/** Whether a user's text may become a link. Other schemes could run scripts or start programs. */
export function isWebUrl(text: string): boolean {
  return /^https?:\/\/[^\s\p{C}]+$/iu.test(text) && URL.canParse(text);
}

/** Links to a list with a filter. */
export function linkWith(view: string, parameters: Readonly<Record<string, string>>): string {
  return `#/${view}?${new URLSearchParams(parameters)}`;
}
