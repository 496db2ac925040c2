// What the web UI calls healthy, on three members, in Chromium.
import { rmSync } from 'node:fs';
import type { Browser, Page, Route } from 'playwright-core';
import { beforeAll, beforeEach, expect, it } from 'vitest';
import type { ProblemsJson } from '../../../src/ui/data/problems.ts';
import { startCluster, type TestCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { act, hasBrowser, newPage, postTo, startBrowser } from '../../kit/support/ui/browser.ts';
import { listOf, problemOf } from '../../kit/support/ui/problem-list.ts';

const backups = new Scratch();
let cluster: TestCluster;
let browser: Browser;
let page: Page;
let url: string;

const open = (view: string) => page.goto(`${url}/ui/#/${view}`);
const expectText = (text: string | RegExp) => page.getByText(text).first().waitFor();
const expectRow = (name: string | RegExp) => page.getByRole('row', { name }).waitFor();
const serve = (parts: Partial<ProblemsJson>) =>
  page.route(/list-problems/, (route) => route.fulfill({ json: listOf(parts) }));

/** Two hosts, each with one service of each namespace. */
async function fillZone(zone: string, lifetime: object): Promise<void> {
  const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 80 }];
  const items = [{ service: 'ledger' }, { namespace: 'shop', service: 'cart' }].flatMap((names) =>
    [`${zone}-1`, `${zone}-2`].map((id) => ({
      instance: { id, endpoints, locality: { zone }, metadata: { 'rollcall-host': id }, ...names },
    })),
  );
  await postTo(url, 'registry/batch-register', { items, ...lifetime });
}

beforeAll(async () => {
  if (!hasBrowser) return;
  // A file is in the place of member c's backups.
  backups.write('c', '');
  const configuration = (id: string): string => `backup: { directory: ${backups.file(id)} }`;
  cluster = await startCluster({ size: 3, processes: true, configuration });
  url = cluster.webOf();
  await fillZone('east', { persistent: true });
  await fillZone('west', { ttlMs: 1_000 });
  browser = await startBrowser();
  cleanUp(() => browser.close());
});

beforeEach(async (context) => {
  if (!hasBrowser) context.skip('needs the command chromium');
  page = await newPage(browser);
});

it.each<[string, (route: Route) => unknown]>([
  ['member b did not respond', (route) => route.fulfill({ json: listOf({ gaps: ['member b did not respond'] }) })],
  ['cannot be read: This member does not respond', (route) => route.abort()],
  ['cannot be read: denied', (route) => route.fulfill({ status: 403, json: { status: 403, detail: 'denied' } })],
])('calls nothing healthy after "%s"', async (gap, respond) => {
  await serve({});
  await open('');
  await expectText('Everything is healthy');
  await page.route(/list-problems/, respond);
  await expectText('Health is unknown');
  for (const [view, name] of [
    ['', 'Overview'],
    ['services', 'Services'],
    ['service/shop/cart', 'shop/cart'],
    ['members', 'Members'],
  ] as const) {
    await open(view);
    await page.getByRole('heading', { name, level: 1 }).waitFor();
    await expectText(gap);
    // The filter of services has the option "healthy".
    expect(await page.locator('body').innerText()).not.toMatch(/Healthy| healthy|No problems/);
  }
});

it('sends no request while hidden, and does not trust the old list afterwards', async () => {
  const setHidden = (value: boolean) =>
    page.evaluate(`Object.defineProperty(document, 'hidden', { value: ${value}, configurable: true });
      document.dispatchEvent(new Event('visibilitychange'))`);
  await page.clock.install();
  await serve({});
  await open('');
  await expectText('Everything is healthy');
  await page.getByRole('region', { name: 'Recent changes' }).getByRole('link').first().waitFor();
  await setHidden(true);
  await page.evaluate('window.sent = []; window.fetch = (url) => new Promise(() => sent.push(url)); 0');
  await page.clock.runFor(120_000);
  expect(await page.evaluate('sent')).toEqual([]);
  await setHidden(false);
  await expectText('this page last got the list');
  await expectText('Health is unknown');
  const sent = await page.evaluate<string[]>('sent');
  expect(sent.filter((each) => /list-problems|list-hosts/.test(each))).toEqual(['../api/v1/cluster/list-problems']);
});

it('filters 500 problems, and keeps their texts as text', async () => {
  const markup = '<img src=x>';
  const command = `rollcall drain --host '\`${markup}'`;
  const many = Array.from({ length: 499 }, (_, i) => problemOf('instances-down', { host: `h${i}` }));
  const last = problemOf(
    'instances-slow',
    { host: markup },
    { title: markup, evidence: markup, changes: [{ text: markup, timeMs: '1' }], next: `run \`${command}\`` },
  );
  await serve({ problems: [...many, last] });
  await open('');
  await expectText('8 of 500');
  await page.getByRole('link', { name: 'View all' }).first().click();
  await expectText('20 of 500');
  await page.getByRole('searchbox').fill('h498');
  await expectText('host h498');
  await open('problems?kind=instances-slow');
  expect(await page.locator('[data-kind=instances-slow] code').textContent()).toBe(command);
  await expectText(`Changes: ${markup}`);
  await page.getByRole('button', { name: `Copy: ${command}` }).waitFor();
  expect(await page.locator('[data-kind]').count()).toBe(1);
  expect(await page.locator('main img').count()).toBe(0);
});

it('shows the vitals of members, and does not call one with failing backups healthy', async () => {
  await open('members');
  const card = (id: string) => page.getByRole('region', { name: `Member ${id}` });
  await card('c').getByText('backup-failed').waitFor();
  await card('a').getByText('Healthy').waitFor();
  await card('a').locator('time').waitFor();
  expect(await card('c').textContent()).toMatch(/Version\d.*Lag\d.*Disk.* freeMemory\d.*Last backupnone yet/);
  expect(await card('c').or(page.getByRole('banner')).locator('.good').count()).toBe(0);
});

it('keeps a lost zone and its hosts visible', async () => {
  await open('zones');
  await expectRow('west Lost instances-down 0 / 4');
  await page.getByRole('link', { name: 'zone west: 4 instances' }).click();
  await expectText('4 hosts in 2 zones · 2 lost hosts');
  await page.getByRole('link', { name: 'west-1 Lost' }).click();
  await expectText('2 instances on this host expired');
});

it('says which figures are missing', async () => {
  await open('service/shop/cart');
  await expectText('Instances have no figures: no calls were reported');
  await postTo(url, 'traffic/report-calls', {
    intervalMs: 5_000,
    digests: [{ namespace: 'shop', service: 'cart', calls: 7 }],
  });
  await expectText(/The instances lack 7 of the calls.*The percentiles lack 7/);
});

it('serves a token for one namespace, and shows when that was last used', async () => {
  const client = cluster.client({ servers: cluster.addressOf() });
  await client.access.putRole({
    name: 'shop',
    rules: [{ verbs: ['read'], service: 'shop/*' }],
    identities: ['token:shop'],
  });
  const { token } = await client.access.createToken({ name: 'shop' });
  await client.access.enforce('on');
  await open('access');
  await expectRow(/^shop .* not seen/);
  await open('sign-in');
  const denied: string[] = [];
  page.on('response', (response) => response.status() === 403 && denied.push(response.url()));
  await page.getByLabel('Token').fill(token);
  await act(page, 'Sign in');
  await expectText('zone west: 2 instances of shop/cart are down');
  for (const [view, text] of [
    ['', '1 of 1 service affected'],
    ['zones', '0 / 2'],
    ['services', '1 service, 1 with a'],
    ['service/shop/cart', '1 problem · 2 of 2'],
    ['members', 'Last backup'],
  ] as const) {
    await open(view);
    await expectText(text);
    expect(await page.getByRole('main').textContent()).not.toContain('ledger');
  }
  expect(denied).toEqual([]);
  await act(page, 'Sign out');
  await open('access');
  await expectRow(/^shop .* anonymous .* ago/);
});

it('marks the edges of the map by what relays have seen', async () => {
  const idOf = (name: string): string => `spiffe://rollcall/ns/default/sa/${name}`;
  const rule = { mode: 'CALLER_MODE_ENFORCE', callers: [idOf('web')] };
  await postTo(url, 'identity/set-callers', { service: 'vault', rule, force: true });
  const callers = ['web', 'spy'].map((name) => ({
    proof: 'PROOF_IDENTITY',
    name: idOf(name),
    rejected: name === 'spy',
  }));
  await postTo(url, 'identity/sync-identity', { service: 'vault', program: 'vault-1', callers });
  await open('map');
  await expectRow(/^web vault .*encrypted/);
  await expectRow(/^spy vault .*rejected/);
  for (const icon of ['lock', 'ban']) await page.locator(`.edge .lucide-${icon}`).waitFor();
  await postTo(url, 'identity/set-callers', { service: 'vault', rule: { mode: 'CALLER_MODE_OPEN' }, force: true });
});

it('reports an unreachable member, including the one serving the page, until all are repaired', async () => {
  await open('');
  await expectText('ledger');
  await cluster.kill('c', 'SIGKILL');
  await page.getByRole('banner').getByRole('link', { name: 'member c does not respond' }).click();
  await expectText(/Silent for/);
  await expectText('member c did not respond when last asked, so its problems');
  await page.getByRole('link', { name: 'Services' }).click();
  await expectText('ledger');
  await cluster.kill('a', 'SIGKILL');
  await page.getByRole('alert').getByText('This member does not respond.').waitFor();
  await expectText('ledger');
  rmSync(backups.file('c'));
  cluster.startAll();
  await expectText(/^3 healthy members/);
  await page.getByRole('alert').waitFor({ state: 'detached' });
});
