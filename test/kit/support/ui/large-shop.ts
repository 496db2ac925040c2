// A registry with planted problems, for tests and pictures of the web UI. All its addresses are 127.0.0.1.
import { SeededRandom } from '../../../../src/base/random.ts';
import type { RollcallClient } from '../../../../src/client/client.ts';
import type { InstanceInput } from '../../../../src/client/types.ts';
import { bucketOf, type Latency } from '../../../../src/domain/latency.ts';
import type { VirtualClock } from '../../cluster/virtual-clock.ts';
import { cleanUp } from '../../fixtures/cleanup.ts';
import { serveHttp } from '../../fixtures/servers.ts';
import { postTo } from './browser.ts';

/** 40 services, by caller. */
const shopCalls: Readonly<Record<string, string>> = {
  storefront: 'catalog search cart checkout accounts recommend',
  'mobile-api': 'catalog cart accounts',
  backoffice: 'reports orders support',
  catalog: 'pricing images reviews stock',
  search: 'indexer spelling',
  cart: 'pricing coupons',
  checkout: 'payments fraud tax shipping',
  accounts: 'auth profiles loyalty',
  recommend: 'ranking',
  orders: 'invoices notify shipping',
  payments: 'ledger currency',
  shipping: 'tracking labels',
  notify: 'mail sms push',
  auth: 'sessions',
  stock: 'warehouse',
  pricing: 'currency',
  images: 'thumbnails',
  reports: 'exports',
};

export const deadHost = 'node-07';
const onDeadHost = 'catalog search cart accounts pricing images stock auth orders shipping tax'.split(' ');

type Digest = Record<'calls' | 'errors' | 'totalUs', number> & { service: string; version: string; latency: Latency };

/**
 * The problems: `sms` has no instances, the checks of `invoices` fail, one host is dead, all calls to `fraud` fail, a
 * canary of `payments` fails 80 % of its calls, and `reports` takes 1.9 s.
 */
export class LargeShop {
  readonly #client: RollcallClient;
  readonly #url: string;
  readonly #random = new SeededRandom(1);
  readonly #calls = new Map(Object.entries(shopCalls).map(([caller, called]) => [caller, called.split(' ')]));

  constructor(client: RollcallClient, url: string) {
    this.#client = client;
    this.#url = url;
  }

  async start(clock: VirtualClock): Promise<void> {
    const port = await serveHttp((_request, response) => response.writeHead(503).end('{"password":"hunter2"}'));
    const check = { kind: 'http', path: '/healthz', port, intervalMs: 5_000 } as const;
    const route = { shares: [{ version: '2.8.0', percent: 10 }] };
    await this.#client.setPolicy('payments', { route, reason: 'new card processor' });
    const hosts = Array.from({ length: 12 }, (_, i) => i + 1).filter((host) => host !== 7);
    const instances = [...new Set([...this.#calls].flat(2))].flatMap((service, i) =>
      [1, 2, 3].map((n) => ({
        ...instanceOf(service, n, hosts[(3 * i + n) % 11] ?? 1),
        ...(service === 'invoices' && { check }),
      })),
    );
    await this.#register([
      ...instances,
      ...onDeadHost.map((service) => ({ ...instanceOf(service, 4, 7), check })),
      { ...instanceOf('payments', 4, 2), version: '2.8.0' },
    ]);
    for (const n of [1, 2, 3])
      await this.#client.deregister({ service: 'sms', id: `sms-${n}`, reason: 'scaled to zero' });
    await this.#report(900_000);
    // Failing checks become a problem only after a while.
    for (let i = 0; i < 8; i++) await clock.advance(5_000).then(() => this.#report(5_000));
    let reporting = Promise.resolve();
    const timer = setInterval(() => void (reporting = reporting.then(() => this.#report(5_000))), 5_000);
    cleanUp(() => {
      clearInterval(timer);
      return reporting;
    });
  }

  /** Adds services with ten instances each, in the groups `from` to `to` of twenty. */
  async grow(from: number, to: number): Promise<void> {
    for (let group = from; group < to; group++) {
      const names = Array.from({ length: 20 }, (_, i) => `team${group}-${i === 0 ? 'api' : `worker${i}`}`);
      await this.#register(
        names.flatMap((service, i) =>
          Array.from({ length: 10 }, (_, n) => instanceOf(service, n, 13 + ((group * 200 + i * 10 + n) % 488))),
        ),
      );
      this.#calls.set(`team${group}-api`, [...names.slice(1), 'auth']);
    }
  }

  async #register(instances: readonly InstanceInput[]): Promise<void> {
    await this.#client.batchRegister({ instances, lifetime: { persistent: true } });
  }

  async #report(intervalMs: number): Promise<void> {
    for (const [service, called] of this.#calls) {
      const digests = called.flatMap((target) => this.#digests(target, intervalMs / 1_000));
      const instances = digests.flatMap(instanceDigests);
      await postTo(this.#url, 'traffic/report-calls', { service, intervalMs, digests, instances });
    }
  }

  #digests(service: string, seconds: number): Digest[] {
    const varied = (value: number): number => Math.round(value * (0.85 + this.#random.below('variation', 30) / 100));
    const digest = (perSecond: number, errorRatio: number, meanMs: number, version = versionOf(service)): Digest => {
      // Three instances and the error ratio divide it evenly.
      const calls = 15 * varied((perSecond * seconds) / 15);
      const errors = Math.round(calls * errorRatio);
      return {
        service,
        version,
        calls,
        errors,
        totalUs: calls * meanMs * 1_000,
        latency: latencyAround(bucketOf(meanMs * 1_000), calls - errors),
      };
    };
    if (service === 'payments') return [digest(108, 0, varied(42)), digest(12, 0.8, varied(80), '2.8.0')];
    if (service === 'reports') return [digest(3, 0, 1_900)];
    if (service === 'sms') return [digest(2, 1, 0, '')];
    if (service === 'fraud') return [digest(14, 1, varied(12))];
    return [digest(5 + (hashOf(service) % 110), 0, varied(4 + (hashOf(service) % 47)))];
  }
}

/** A tenth of the calls take twice as long. */
function latencyAround(first: number, calls: number): Latency {
  const slow = Math.floor(calls / 10);
  return { first, counts: [calls - slow, 0, 0, 0, slow] };
}

function instanceDigests({ latency, service, version, ...all }: Digest, digest: number): object[] {
  if (version === '') return [];
  const numbers = service === 'payments' && version === '2.8.0' ? [4] : [1, 2, 3];
  const [calls, errors] = [all.calls / numbers.length, all.errors / numbers.length];
  return numbers.map((n) => ({
    digest,
    id: `${service}-${n}`,
    calls,
    errors,
    latency: latencyAround(latency.first, calls - errors),
  }));
}

function hashOf(service: string): number {
  return Buffer.from(service).reduce((sum, byte) => sum + byte, 0);
}

function versionOf(service: string): string {
  return service === 'payments'
    ? '2.7.4'
    : `${1 + (hashOf(service) % 4)}.${hashOf(service) % 13}.${service.length % 3}`;
}

function instanceOf(service: string, n: number, host: number): InstanceInput {
  return {
    service,
    id: `${service}-${n}`,
    version: versionOf(service),
    zone: `eu-1${'abc'[host % 3]}`,
    tags: service === 'ledger' ? ['pci'] : [],
    metadata: { 'rollcall-host': `node-${String(host).padStart(2, '0')}` },
    endpoints: [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 10 * hashOf(service) + n }],
  };
}
