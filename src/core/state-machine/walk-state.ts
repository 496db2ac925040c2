import type { Registry, ServiceName, ServiceSummary } from './interfaces.ts';

// Reads the whole state over many turns of the event loop. The state may change between steps; anything that exists
// throughout is visited exactly once. `state` is called for each page, since a snapshot may replace the state.

/** All services with instances. */
export function* walkServices(state: () => Registry, pageMax: number): Generator<ServiceSummary, void, undefined> {
  for (let page, after = ''; page?.more !== false; after = page.namespaces.at(-1)?.namespace ?? '') {
    page = state().namespaces('', after, pageMax);
    for (const { namespace } of page.namespaces) yield* servicesIn(state, namespace, pageMax);
  }
}

function* servicesIn(
  state: () => Registry,
  namespace: string,
  pageMax: number,
): Generator<ServiceSummary, void, undefined> {
  for (let page, after = ''; page?.more !== false; after = page.services.at(-1)?.service ?? '') {
    page = state().services(namespace, '', after, pageMax);
    yield* page.services;
  }
}

/** The instances of a service, in pages that must be used before the next change. */
export function* walkViews(
  state: () => Registry,
  { namespace, service }: ServiceName,
  pageMax: number,
): Generator<readonly Uint8Array[], void, undefined> {
  for (let page, after = ''; page?.more !== false; after = page.lastId) {
    page = state().views(namespace, service, after, pageMax, pageBytesMax);
    yield page.views;
  }
}

const pageBytesMax = 1024 * 1024;
