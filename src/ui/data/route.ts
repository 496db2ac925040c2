import { useLayoutEffect, useState } from 'preact/hooks';

// URLs have the form `#/view/name?parameter=value`.

function useHash(): void {
  const [, setHash] = useState(location.hash);
  useLayoutEffect(() => {
    const onChange = (): void => setHash(location.hash);
    window.addEventListener('hashchange', onChange);
    return () => window.removeEventListener('hashchange', onChange);
  }, []);
}

function parsedHash(): { readonly path: string; readonly query: URLSearchParams } {
  const [, path = '', query] = /^#?\/?([^?]*)(.*)$/s.exec(location.hash) ?? [];
  return { path, query: new URLSearchParams(query) };
}

/** Returns the URL's path segments after "#/". */
export function usePath(): readonly string[] {
  useHash();
  return parsedHash().path.split('/').filter(Boolean).map(decoded);
}

/** State that is kept in the URL, so that it survives a reload and can be shared. '': not set. */
export function useParameter(name: string): readonly [string, (value: string) => void] {
  useHash();
  const set = (value: string): void => {
    const { path, query } = parsedHash();
    // Changing a filter or the sort order returns to the first page.
    query.delete('page');
    if (value === '') query.delete(name);
    else query.set(name, value);
    history.replaceState(null, '', `#/${path}${query.size === 0 ? '' : `?${query}`}`);
    window.dispatchEvent(new Event('hashchange'));
  };
  return [parsedHash().query.get(name) ?? '', set];
}

/** Tolerates invalid escapes, since users can edit the URL. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
