import { useEffect, useState } from 'preact/hooks';

/** Returns the URL's path segments after "#/". */
export function useRoute(): readonly string[] {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const onChange = (): void => setHash(location.hash);
    window.addEventListener('hashchange', onChange);
    return () => window.removeEventListener('hashchange', onChange);
  }, []);
  return hash.replace(/^#\/?/, '').split('/').filter(Boolean).map(decoded);
}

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

/** Tolerates invalid escapes, since users can edit the URL. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
