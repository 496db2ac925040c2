// The web UI with 40 services and planted problems, in Chromium.
import { beforeAll, describe, expect, it } from 'vitest';
import { eventually, until } from '../../kit/fixtures/waiting.ts';
import { act, faultsOf, hasBrowser } from '../../kit/support/ui/browser.ts';
import { deadHost } from '../../kit/support/ui/large-shop.ts';
import { type ShopPage, startShopPage } from '../../kit/support/ui/shop-page.ts';

describe.skipIf(!hasBrowser)('the web UI with 40 services', () => {
  let ui: ShopPage;
  beforeAll(async () => {
    ui = await startShopPage({ bypassCSP: false });
    await until(async () => (await ui.client.listHosts()).hosts[0]?.failing === 11);
  });

  async function expectOnScreen(text: string | RegExp): Promise<void> {
    const box = await ui.page.getByText(text).first().boundingBox();
    expect(box && box.y + box.height).toBeLessThan(900);
  }

  it('loads less than 200 KB of scripts and styles at first', async () => {
    await ui.open('');
    await ui.expectText('5 problems, 1 notice');
    const files = await ui.page.evaluate<{ name: string; decodedBodySize: number }[]>(
      "performance.getEntriesByType('resource').map((each) => each.toJSON())",
    );
    const sizes = files.filter(({ name }) => /\.(?:js|css)$/.test(name)).map((each) => each.decodedBodySize);
    expect(sizes.reduce((sum, size) => sum + size)).toBeLessThan(200_000);
  });

  it.each([
    ['sms has no healthy instance', 'deregistered: scaled to zero'],
    ['invoices has no healthy instance', /^check fails for .*bad status/],
    [`host ${deadHost}: 11 instances of`, /^check fails for .*bad status/],
    ['fraud fails 100% of its calls', /^100%$/],
    [/version 2\.8\.0 of payments fails (?:79|8\d)/, 'Roll back 2.8.0…'],
    ['reports is slow', /^1\.9 s$/],
  ])('shows "%s" on the first screen, and its cause after one click', async (problem, cause) => {
    await ui.open('');
    await ui.expectText('5 problems, 1 notice');
    await expectOnScreen(problem);
    await ui.page.getByRole('link', { name: problem }).click();
    await ui.page.getByRole('navigation', { name: 'Path' }).waitFor();
    await expectOnScreen(cause);
  });

  it('draws the charts of a canary', async () => {
    await ui.open('service/default/payments');
    for (const name of ['Share of calls', 'Errors', 'Mean latency'])
      await ui.page.getByRole('img', { name }).locator('canvas').waitFor();
    expect(ui.errors).toEqual([]);
  });

  it('shows calls, errors and percentiles of each version and instance', async () => {
    await ui.open('service/default/payments');
    for (const name of [
      /^2\.8\.0 .*\/s [\d.]+% [\d.]+ ms \d+ ms \d+ ms$/,
      /^payments-4 calls-fail .* [\d,]+ 80% \d+ ms \d+ ms$/,
      /^payments-1 Callable .* [\d,]+ 0% \d+ ms \d+ ms$/,
    ])
      await ui.page.getByRole('row', { name }).waitFor();
    await expectOnScreen('p99 (1m)');
  });

  it('shows trends, and the health of each service', async () => {
    await ui.open('');
    await ui.page.getByRole('link', { name: /^Instances 129 .* peak \d+$/ }).waitFor();
    await ui.open('services?status=problems');
    // A problem names ten services, and this is the eleventh.
    await ui.page.getByRole('row', { name: 'tax instances-down' }).getByRole('link').click();
    await expectOnScreen('instance tax-4 of tax is down');
  });

  it('searches instances, and keeps search and order in the URL', async () => {
    const { expectText, open, page } = ui;
    await open('services');
    await act(page, 'Service', 'Service');
    await page.getByRole('searchbox').fill(deadHost);
    await page.reload();
    await expectText('1 instance');
    const names = await page.locator('td:first-child').allTextContents();
    expect([names.length, names[0]]).toEqual([11, 'tax']);
  });

  it('draws all services with figures and zoom, and tells some errors from many', async () => {
    const { open, page } = ui;
    await open('map');
    const graph = page.getByRole('region', { name: 'Graph' });
    await graph.waitFor();
    expect(await graph.getByRole('link').count()).toBe(40);
    expect(await page.getByRole('button', { pressed: true }).textContent()).toBe('1 min');
    expect(await graph.locator('.edge.bad text').allTextContents()).toEqual(['100% fail', '100% fail']);
    expect(await graph.locator('.edge.fair text').allTextContents()).toEqual([
      expect.stringMatching(/% fail$/),
      '1.9 s',
    ]);
    const width = async (): Promise<number> => Number(await graph.locator('> svg').getAttribute('width'));
    const before = await width();
    await act(page, 'Zoom in');
    expect(await width()).toBeGreaterThan(before);
    await open('map/default/payments');
    await eventually(async () => expect(await graph.getByRole('link').count()).toBe(4));
  });

  it('reports missing calls, draws cycles, and renders a caller that is no service as text', async () => {
    const { expectText, open, page } = ui;
    const identity = 'jwt:a:<img src=x>/b';
    const ends = [
      ['', 'x/a'],
      ['x/a', 'x/a'],
      ['x/a', 'x/b'],
      ['x/b', 'x/a'],
    ];
    const arrows = ends.map(([caller, target]) => ({ caller, identity, target, callsPerMinute: '0' }));
    await page.route(/get-map/, (route) => route.fulfill({ json: { arrows, truncated: true, silentMembers: ['b'] } }));
    await open('map');
    await expectText(/member b are missing.*A limit was reached/);
    await page.locator('div.node', { hasText: identity }).waitFor();
    expect(await page.locator('.edge path[stroke-dasharray="5"]:not([d*=NaN])').count()).toBe(4);
    expect(await page.locator('main img').count()).toBe(0);
    await page.unrouteAll();
  });

  it('passes axe in its main views', async () => {
    const page = await ui.browser.newPage({ bypassCSP: true, locale: 'en-US' });
    for (const [view, text] of [
      ['', '5 problems, 1 notice'],
      ['service/default/payments', 'Mean latency'],
    ] as const) {
      await page.goto(`${ui.url}/ui/#/${view}`);
      await page.getByText(text).waitFor();
      expect(await faultsOf(page)).toEqual([]);
    }
    await page.close();
  });

  it('silences a problem unless old members would ignore it, and ends the silence', async () => {
    const { client, expectText, open, page } = ui;
    const silenced = async (): Promise<string[]> =>
      (await client.problems()).problems.flatMap(({ silence }) => silence?.key ?? []);
    await open('service/default/fraud');
    await page.getByRole('heading', { name: 'fraud' }).waitFor();
    await act(page, 'Silence…');
    await page.getByLabel('Reason').fill('<b>known');
    await expectText("rollcall problems fraud --kind calls-fail --silence 1h --reason '<b>known'");
    await page.route(/cluster\/status/, async (route) =>
      route.fulfill({ json: { ...((await (await route.fetch()).json()) as object), featureLevel: '10' } }),
    );
    await act(page, 'Silence');
    await expectText('Nothing was silenced');
    expect(await silenced()).toEqual([]);
    await page.unrouteAll({ behavior: 'ignoreErrors' });
    await page.getByRole('combobox', { name: 'Kind' }).selectOption('All kinds');
    await act(page, 'Silence');
    await expectText(/^Silenced by anonymous until .*: <b>known$/);
    expect(await silenced()).toEqual(['service/default/fraud']);
    await act(page, 'End silence…', 'End the silence');
    await page.getByRole('button', { name: 'Silence…', exact: true }).waitFor();
    expect(await silenced()).toEqual([]);
  });

  it('drains a host, after which it is no problem, and ends that drain', async () => {
    const { client, expectText, open, page } = ui;
    await open(`host/${deadHost}`);
    await act(page, 'Drain host…');
    await page.getByRole('row', { name: 'auth 1 3 healthy accounts' }).waitFor();
    await page.getByRole('textbox', { name: 'Reason' }).fill('new disk');
    await act(page, 'Drain', 'Close');
    await open('');
    await expectText('4 problems');
    await page.getByRole('region', { name: 'Ended problems' }).locator('[data-kind=instances-down]').waitFor();
    await expectText(`all services on host ${deadHost}`);
    await act(page, 'End…', 'End the drain');
    await expectText('Nothing is drained');
    expect((await client.listDrains()).drains).toEqual([]);
  });

  it('lists a drained host that has no instance, until its drain ends', async () => {
    const { client, expectText, open, page } = ui;
    await client.drain('*', { namespace: '*', selector: { host: 'spare' }, reason: 'new kernel' });
    await open('hosts');
    await page.getByRole('link', { name: 'spare Drained' }).click();
    await expectText('all services on host spare');
    await act(page, 'End…', 'End the drain');
    await eventually(async () => expect((await client.listDrains()).drains).toEqual([]));
  });

  it('shows the reasons of failed attempts, and shades the charts before a restart', async () => {
    const { expectText, open, page } = ui;
    const reasons = { denied: '100000', tls: '12' };
    const members = Object.entries({ a: '3600000', b: '300000' }).map(([memberId, uptimeMs]) => ({
      memberId,
      uptimeMs,
    }));
    await page.route(/get-call-stats|get-map|list-problems/, async (route) => {
      type Rows = { reasons?: object }[];
      const json = (await (await route.fetch()).json()) as { arrows?: Rows; recent?: Record<string, Rows> };
      for (const each of [json.arrows, json.recent?.['versions'], json.recent?.['instances']])
        if (each?.[0]) each[0].reasons = reasons;
      await route.fulfill({ json: { ...json, members } });
    });
    try {
      await open('service/default/payments');
      for (const name of ['Versions', 'Instances'])
        await page.getByRole('table', { name }).getByText('denied 100000, TLS failure 12').waitFor();
      await expectText('The shaded period is incomplete: member b started 5m ago');
      await open('map/default/payments');
      await page.locator('.edge', { hasText: 'in the last minute: denied 100000, TLS failure 12' }).waitFor();
    } finally {
      await page.unrouteAll({ behavior: 'ignoreErrors' });
    }
  });

  it('drains a zone, and ends that drain', async () => {
    const { client, expectText, open, page } = ui;
    const zone = (await client.listHosts()).hosts[0]?.zone ?? '';
    await open(`hosts?zone=${zone}`);
    await act(page, 'Drain zone…');
    await expectText(`Services that arrive in zone ${zone} later are drained too.`);
    await page.getByLabel('Reason').fill('power');
    await act(page, 'Drain');
    await expectText('The drain is active.');
    await page.keyboard.press('Escape');
    await open('zones');
    await page.getByRole('link', { name: `${zone} Drained` }).click();
    await expectText(`all services in zone ${zone}`);
    await act(page, 'End…', 'End the drain');
    await eventually(async () => expect((await client.listDrains()).drains).toEqual([]));
  });

  it('shows a check with a current result, and its status code only to operators', async () => {
    const { client, expectText, open, page } = ui;
    await open('service/default/invoices/invoices-1');
    await expectText(/^GET http:\/\/127\.0\.0\.1:\d+\/healthz every 5s, timeout 2s$/);
    const result = page.getByText(/^HTTP status 503, \d+s ago/);
    const first = await result.textContent();
    await eventually(async () => expect(await result.textContent()).not.toBe(first));
    const rules = [{ verbs: ['read' as const], service: 'default/invoices' }];
    await client.access.putRole({ name: 'reader', rules, identities: ['token:reader'] });
    const { token } = await client.access.createToken({ name: 'reader' });
    await client.drain('ledger', { selector: { id: 'ledger-1' } });
    await client.access.enforce('on');
    await open('sign-in');
    await page.getByLabel('Token').fill(token);
    await act(page, 'Sign in');
    await expectText(/^1 problem$/);
    expect(await page.getByRole('main').textContent()).not.toMatch(/ledger|payments|fraud|node-07/);
    await act(page, 'Silence…');
    await page.getByLabel('Reason').fill('known');
    await act(page, 'Silence');
    await expectText('you need "configure" for the key rollcall-silences/service/default/invoices/');
    await open('service/default/invoices/invoices-1');
    await expectText(/^the response has a bad status, \d+s ago/);
  });
});
