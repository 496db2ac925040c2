// The map of calls, served by a real member, in Chromium.
import { Agent } from 'node:http';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { type Place, soon, startPlace } from '../../kit/support/remote/places.ts';
import { faultsOf, hasBrowser, postTo, startBrowser } from './browser.ts';

/** For each caller: what it calls, with calls and errors in five seconds. */
type Calls = Record<string, readonly (readonly [service: string, calls: number, errors?: number])[]>;

const shop: Calls = {
  web: [
    ['cart', 400],
    ['catalog', 900],
    ['checkout', 120],
    ['search', 300],
  ],
  cart: [['catalog', 200]],
  search: [
    ['catalog', 250],
    ['search', 40],
  ],
  catalog: [['stock', 500]],
  checkout: [
    ['payments', 50, 3],
    ['orders', 100],
  ],
  orders: [
    ['stock', 80],
    ['mail', 20, 20],
  ],
  payments: [['ledger', 45]],
  ledger: [['payments', 5]],
};

const noFigures = { callsPerMinute: '0', errorsPerMinute: '0', meanUs: '0', slowestUs: '0' };
const unreported = { caller: '', identity: '', programs: 1, reporting: 0, ...noFigures };

let place: Place;
let browser: Browser;
let page: Page;
let url: string;

async function register(services: readonly string[], id: string): Promise<void> {
  const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port: 80 }];
  const items = services.map((service) => ({ instance: { service, id, endpoints } }));
  await postTo(url, 'registry/batch-register', { items, persistent: true });
}

/** Reports calls until the test ends. A member keeps one report per connection, and only for seconds. */
async function keepReporting(all: Calls): Promise<void> {
  const callers = Object.entries(all).map(([service, called]) => {
    const digests = called.map(([name, calls, errors = 0]) => ({
      service: name,
      calls,
      errors,
      totalUs: calls * 4_000,
    }));
    return { agent: new Agent({ keepAlive: true, maxSockets: 1 }), report: { service, intervalMs: 5_000, digests } };
  });
  const reportAll = async (): Promise<void> => {
    for (const { agent, report } of callers) await postTo(url, 'traffic/report-calls', report, agent);
  };
  let round = reportAll();
  const timer = setInterval(() => {
    round = round.then(reportAll);
  }, 1_000);
  onTestFinished(async () => {
    clearInterval(timer);
    await round;
    for (const { agent } of callers) agent.destroy();
  });
  await round;
}

function drawnArrows(selector = 'g'): Promise<string[]> {
  return page.locator(`svg ${selector} > title`).allTextContents();
}

function node(name: string) {
  return page.locator(`.node[title="${name}"]`);
}

beforeAll(async () => {
  if (!hasBrowser) return;
  [place, browser] = await Promise.all([startPlace('map'), startBrowser()]);
  url = `http://127.0.0.1:${place.member.web}`;
});

beforeEach(async (context) => {
  if (!hasBrowser) context.skip('needs the command chromium');
  await page?.close();
  page = await browser.newPage();
  page.setDefaultTimeout(20_000);
  await page.goto(`${url}/ui/`);
});

afterAll(async () => {
  await browser?.close();
  await place?.stop();
});

it('draws ten services as calls start, and links to the cause of an unhealthy one', async () => {
  await page.getByRole('link', { name: 'Map' }).click();
  await page.getByText('No calls are known').waitFor();
  for (const id of ['a', 'b']) await register([...Object.keys(shop), 'stock', 'mail'], id);
  await postTo(url, 'traffic/drain', { service: 'payments', selector: { id: 'b' }, reason: 'new disk' });
  await postTo(url, 'traffic/drain', { service: 'mail', selector: { all: true } });
  await keepReporting(shop);
  const pairs = Object.entries(shop).flatMap(([caller, called]) => called.map(([name]) => `${caller} → ${name}`));
  await vi.waitFor(async () => {
    expect((await drawnArrows()).map((text) => text.replace(/:.*/, '')).sort()).toEqual(pairs.sort());
  }, soon);
  expect(await page.locator('.node').count()).toBe(10);
  expect(await drawnArrows('.failing')).toHaveLength(2);
  expect(await page.locator('.node.bad').textContent()).toBe('✕mail0 of 2 can be called');
  await page.getByRole('link', { name: 'checkout → payments 10/s · 6% errors · mean 4 ms' }).waitFor();

  const read = await browser.newPage({ bypassCSP: true });
  for (const view of ['map', 'map/default/payments']) {
    await read.goto(`${url}/ui/?${view}#/${view}`);
    await read.locator('.node.fair').waitFor();
    expect(await faultsOf(read)).toEqual([]);
  }
  await read.close();

  await node('payments').getByRole('link', { name: 'payments' }).press('Enter');
  await page.getByRole('heading', { name: 'Map of payments' }).waitFor();
  await node('ledger').waitFor();
  expect((await page.locator('.node .name').allTextContents()).sort()).toEqual(['!payments', '✓checkout', '✓ledger']);
  await node('payments').getByRole('link', { name: '1 of 2 can be called' }).click();
  await page.getByText(/^drained by anonymous .* ago: new disk$/).waitFor();
});

it('reports missing data, and renders a non-service caller as plain text', async () => {
  const identity = 'jwt:a:<img src=x>/b';
  const arrows = [{ ...unreported, identity, target: 'other/gone' }];
  await page.route(/get-map/, (route) => route.fulfill({ json: { arrows, truncated: true, silentMembers: ['b'] } }));
  await page.getByRole('link', { name: 'Map' }).click();
  await node('other/gone').getByText('no instance is registered').waitFor();
  await page.getByText('Member b does not answer').waitFor();
  await page.getByText('There are too many arrows').waitFor();
  expect(await drawnArrows()).toEqual([`${identity} → other/gone: follows it; nothing is known about calls`]);
  expect(await page.locator('.line').getAttribute('stroke-dasharray')).toBe('5');
  expect(await node(identity).getByRole('link').count()).toBe(0);
  expect(await page.locator('img').count()).toBe(0);
});

it('draws the unhealthy and busy ones of 1,000 services, and finds the others by filter', async () => {
  const nameOf = (i: number): string => `s-${String(i % 1_000).padStart(3, '0')}`;
  const names = Array.from({ length: 1_000 }, (_, i) => nameOf(i));
  await register(names, 'a');
  await postTo(url, 'traffic/drain', { service: 's-777', selector: { all: true } });
  // On a busy machine, the first of 1,000 reports would be forgotten before the last one is made.
  const arrows = names.flatMap((name, i) =>
    [1, 37, 412].map((step) => ({
      ...unreported,
      caller: `default/${name}`,
      target: `default/${nameOf(i + step)}`,
      reporting: 1,
      callsPerMinute: `${i === 500 ? 90_000 : 100 + ((i * step) % 900)}`,
    })),
  );
  await page.route(/get-map/, (route) => route.fulfill({ json: { arrows, truncated: false, silentMembers: [] } }));
  await page.getByRole('link', { name: 'Map' }).click();
  await page.getByText(/Left out: 97\d services and 2,9\d\d arrows/).waitFor();
  expect(await page.locator('.node').count()).toBeLessThanOrEqual(24);
  await page.locator('.node.bad', { hasText: 's-777' }).waitFor();
  await node('s-500').waitFor();
  expect(await page.getByRole('list', { name: 'Calls' }).getByRole('link').count()).toBeLessThan(100);
  await page.keyboard.press('/');
  await page.keyboard.type('s-654');
  await vi.waitFor(async () => expect(await drawnArrows()).toHaveLength(6), soon);
  await node('s-654').waitFor();
});
