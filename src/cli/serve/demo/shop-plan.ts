/** One version of a service of the demo. */
export interface Deployment {
  readonly service: string;
  readonly version: string;
  /** One instance runs on each, as `node-N`. */
  readonly nodes: readonly number[];
  readonly latencyMs: number;
  /** Every nth response is an error. Default: none. */
  readonly failsEvery?: number;
}

/** Its instances respond to nothing. */
export const deadNode = 4;

export const canary = { service: 'payments', version: '2.8.0', percent: 20 } as const;

export const deployments: readonly Deployment[] = [
  { service: 'storefront', version: '5.1.0', nodes: [1, 2, 3], latencyMs: 20 },
  { service: 'catalog', version: '3.4.2', nodes: [1, 3, 4], latencyMs: 8 },
  { service: 'search', version: '1.9.0', nodes: [2, 4], latencyMs: 45 },
  { service: 'cart', version: '2.2.1', nodes: [1, 2, 4], latencyMs: 6 },
  { service: 'checkout', version: '4.0.3', nodes: [2, 3], latencyMs: 60 },
  { service: 'payments', version: '2.7.4', nodes: [1, 2], latencyMs: 35 },
  { service: canary.service, version: canary.version, nodes: [3], latencyMs: 140, failsEvery: 3 },
  { service: 'orders', version: '1.12.0', nodes: [1, 3], latencyMs: 18 },
  { service: 'stock', version: '2.0.5', nodes: [2, 3, 4], latencyMs: 4 },
  { service: 'mail', version: '1.3.0', nodes: [1, 3], latencyMs: 90 },
];

/** Calls per second, by caller and service. */
export const traffic: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  storefront: { catalog: 5, search: 2, cart: 3, checkout: 2 },
  search: { catalog: 1 },
  catalog: { stock: 2 },
  checkout: { payments: 12, orders: 2, cart: 1 },
  orders: { stock: 1, mail: 1 },
};

export const settings: Readonly<Record<string, string>> = {
  'checkout/application.yaml': 'server:\n  port: 8080\npayments:\n  timeout: 2s\n  retries: 1\n',
  'search/ranking.json': '{\n  "boostInStock": 1.5,\n  "typoTolerance": true\n}\n',
  'storefront/banner': 'Free shipping this week',
};
