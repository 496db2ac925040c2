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

export function linkTo(namespace: string, service: string, id?: string): string {
  const names = ['service', namespace, service, ...(id === undefined ? [] : [id])];
  return `#/${names.map(encodeURIComponent).join('/')}`;
}

/** Of another cluster, or of a service there. */
export function linkToCluster(
  cluster: string,
  names?: { readonly namespace: string; readonly service: string },
): string {
  const parts = ['cluster', cluster, ...(names ? [names.namespace, names.service] : [])];
  return `#/${parts.map(encodeURIComponent).join('/')}`;
}

/** Of a key, which may have any characters. */
export function linkToKey(namespace: string, key: string): string {
  return `#/configuration/${encodeURIComponent(namespace)}/${encodeURIComponent(key)}`;
}

/** People can write anything there. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
