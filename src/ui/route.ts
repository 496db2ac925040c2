import { useEffect, useState } from 'preact/hooks';

/** The part of the address behind "#/", as names. */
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

/** Of a service, or of one of its instances. */
export function linkTo(...names: readonly [namespace: string, service: string, ...id: string[]]): string {
  return linkOf('service', ...names);
}

/** Of another cluster, or of a service there. */
export function linkToCluster(
  cluster: string,
  names?: { readonly namespace: string; readonly service: string },
): string {
  return linkOf('cluster', cluster, ...(names ? [names.namespace, names.service] : []));
}

export function linkToKey(namespace: string, key: string): string {
  return linkOf('configuration', namespace, key);
}

/** People can write anything there. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
