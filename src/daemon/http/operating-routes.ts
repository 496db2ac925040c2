import { jsonType, type Page, type Route } from './routes.ts';

export interface OperatingRoutesOptions {
  /** Metrics in the text format of Prometheus, and its media type. */
  readonly metrics: { readonly contentType: string; text(): Promise<string> };
  /** The result may have more fields, which are included in the response. */
  readonly health: () => { readonly serving: boolean };
  /** Whether the process should receive traffic, even if it serves only some calls. Default: no readiness route. */
  readonly isReady?: () => boolean;
}

/** Metrics and health routes. They need no authentication because they expose no client data. */
export function operatingRoutes({ metrics, health, isReady }: OperatingRoutesOptions): readonly Route[] {
  /** The current scrape, which concurrent requests share. */
  let scrape: Promise<string> | undefined;
  const scraped = (): Promise<string> => {
    scrape ??= metrics.text().finally(() => {
      scrape = undefined;
    });
    return scrape;
  };
  return [
    {
      path: '/metrics',
      text: 'metrics for Prometheus',
      respond: async () => ({ status: 200, contentType: metrics.contentType, body: await scraped() }),
    },
    {
      path: '/healthz',
      text: '200 while this member serves, otherwise 503 with the reason',
      respond: () => healthPage(health()),
    },
    ...(isReady === undefined ? [] : [readyRoute(health, isReady)]),
    {
      path: '/livez',
      text: '200 while the process responds',
      respond: () => ({ status: 200, contentType: jsonType, body: '{"status":"live"}\n' }),
    },
  ];
}

function readyRoute(health: OperatingRoutesOptions['health'], isReady: () => boolean): Route {
  return {
    path: '/readyz',
    text: 'the same as /healthz, but also 200 while this member serves stale reads without a leader',
    respond: () => ({ ...healthPage(health()), status: isReady() ? 200 : 503 }),
  };
}

function healthPage({ serving, ...facts }: { readonly serving: boolean }): Page {
  const body = JSON.stringify({ status: serving ? 'serving' : 'not-serving', ...facts });
  return { status: serving ? 200 : 503, contentType: jsonType, body: `${body}\n` };
}
