// The web UI, served by real members, in Chromium.
import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import { planMembers, ProcessCluster } from '../../kit/processes/process-cluster.ts';
import { startPlace } from '../../kit/support/remote/places.ts';
import { faultsOf, hasBrowser, postTo, startBrowser } from './browser.ts';

/** An id may have these characters. */
const hostile = "<img>'`";
const script = '<script>document.title = "owned"</script>';

let directory: string;
let cluster: ProcessCluster;
let browser: Browser;
let page: Page;

function url(member: number): string {
  return `http://127.0.0.1:${cluster.members[member]?.web}`;
}

async function post(path: string, message: object): Promise<void> {
  await postTo(url(0), path, message);
}

function instanceOf(service: string, id: string, more: object = {}): object {
  return { service, id, endpoints: [{ name: 'main', protocol: 'http', address: '10.0.0.1', port: 80 }], ...more };
}

async function register(service: string, id: string, more: object = {}): Promise<void> {
  await post('registry/register', { instance: instanceOf(service, id, more), persistent: true });
}

async function setKey(key: string, value: string): Promise<void> {
  await post('config/put', { key, value: Buffer.from(value).toString('base64') });
}

async function expectText(text: string | RegExp, of: Page = page): Promise<void> {
  await of.getByText(text).first().waitFor();
}

beforeAll(async () => {
  if (!hasBrowser) return;
  directory = mkdtempSync(join(tmpdir(), 'rollcall-page-'));
  const members = await planMembers(3, true);
  // The first member trusts everybody, so that permissions can be granted.
  const trusting = 'auth: {administrators: [anonymous]}\n';
  const extraConfiguration = new Map([[must(members[0], 'first member').id, trusting]]);
  cluster = new ProcessCluster({ directory, members, extraConfiguration });
  cluster.startAll();
  await cluster.whole(30_000);
  for (const id of ['web-1', 'web-2', 'web-3']) await register('web', id, { version: '1.4.0' });
  await register('cart', 'cart-1');
  browser = await startBrowser();
});

beforeEach(async (context) => {
  if (!hasBrowser) context.skip('needs the command chromium');
  await page?.close();
  page = await browser.newPage();
  page.setDefaultTimeout(20_000);
  await page.goto(`${url(0)}/`);
});

afterAll(async () => {
  await browser?.close();
  await cluster?.stop();
  if (directory !== undefined) rmSync(directory, { recursive: true, force: true });
});

describe('the page', () => {
  it('shows changes without a reload, problems first', async () => {
    await expectText('All instances of 2 services can be called.');
    await post('traffic/drain', { service: 'web', selector: { id: 'web-2' }, reason: 'new disk' });
    await expectText('2 of 3 can be called');
    expect(await page.getByRole('list', { name: 'Services' }).getByRole('link').first().textContent()).toContain('web');
    await post('traffic/undrain', { service: 'web', selector: { id: 'web-2' } });
    await expectText('All instances of 2 services can be called.');
  });

  it('switches to another cluster, and shows a fallback that is active', async () => {
    const eu = await startPlace('eu');
    onTestFinished(() => eu.stop());
    await eu.put('pay', 8_080);
    await post('traffic/set-remote', { name: 'eu', servers: [eu.address] });
    await post('traffic/set-policy', { service: 'pay', fallback: { clusters: ['eu'] } });
    await page.reload();
    await expectText('eu gets 100% of the calls');
    await page.getByLabel('Cluster', { exact: true }).selectOption('eu');
    await expectText('It answers, and knows this cluster as anonymous.');
    await page.getByRole('link', { name: 'pay' }).click();
    await expectText('127.0.0.1:8080');
    await post('traffic/set-policy', { service: 'pay', fallback: {} });
    await post('traffic/set-remote', { name: 'eu' });
  });

  it('drains an instance and undoes it, by keyboard', async () => {
    await page.getByRole('link', { name: /web/ }).press('Enter');
    const first = page.getByRole('list', { name: 'Instances' }).getByRole('link').first();
    await first.press('ArrowDown');
    await page.locator('a:focus', { hasText: 'web-2' }).press('Enter');
    await expectText('It can be called.');
    await page.getByRole('textbox', { name: 'Reason' }).fill("it's slow");
    await expectText("rollcall drain web --id web-2 --reason 'it'\\''s slow'");
    await page.getByRole('textbox', { name: 'Reason' }).press('Enter');
    await expectText(/^drained by anonymous .* ago: it's slow$/);
    await page.getByRole('textbox', { name: 'Reason' }).fill('repaired');
    await page.getByRole('button', { name: 'Undo the drain' }).click();
    await expectText('It can be called.');
    await expectText('can be called: repaired');
  });

  it("sets a route, shows each version's share, and removes the route", async () => {
    for (const [i, version] of ['v1', '<b>v2'].entries()) {
      const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port: 80 + i }];
      await post('registry/register', {
        instance: { service: 'routed', id: version, version, endpoints },
        persistent: true,
      });
    }
    await page.goto(`${url(0)}/ui/#/`);
    await page.getByRole('link', { name: /routed/ }).click();
    await page.getByText('Divide the calls…').click();
    await page.getByRole('spinbutton', { name: 'Percent for <b>v2' }).fill('10');
    await expectText("rollcall route routed '<b>v2=10'");
    await page.getByRole('button', { name: 'Set the route' }).click();
    await expectText('<b>v2 gets 10%');
    await expectText('v1 gets 90%');
    await page.getByRole('spinbutton', { name: 'Percent for <b>v2' }).fill('');
    await page.getByRole('button', { name: 'Remove the route' }).click();
    await page.getByRole('region', { name: 'Route' }).waitFor({ state: 'detached' });
    for (const id of ['v1', '<b>v2']) await post('registry/deregister', { key: { service: 'routed', id } });
  });

  it("shows a setting's diff and rolls it back", async () => {
    await setKey('web/nginx.conf', 'gzip on;\nlisten 80;\n');
    await page.getByRole('link', { name: 'Configuration' }).click();
    await page.getByRole('link', { name: /nginx/ }).click();
    await expectText('listen 80;');
    await setKey('web/nginx.conf', 'gzip on;\nlisten 8080;\n');
    await page.getByText('Version 2, the current one').click();
    await expectText('-listen 80;');
    await page.getByText('Version 1').click();
    await page.getByRole('button', { name: 'Roll back', exact: true }).click();
    await expectText('Version 3, the current one');
    const next = 'web/nginx.conf/.next';
    await post('config/put', { key: next, value: '', flags: '10' });
    await expectText('A release gives 10 % of the instances another value.');
    await expectText('rollcall config promote web/nginx.conf');
    await post('config/delete', { key: next });
    await page.getByText('A release gives').waitFor({ state: 'detached' });
  });

  it('creates a key, and shows its changes live in other tabs', async () => {
    const other = await browser.newPage();
    await other.goto(`${url(1)}/ui/#/configuration`);
    await page.getByRole('link', { name: 'Configuration' }).click();
    await page.getByText('New key…').press('Enter');
    const name = page.getByRole('textbox', { name: 'Name', exact: true });
    await name.fill('shop/a\tb');
    await page.getByRole('textbox', { name: 'Value' }).fill(script);
    await page.getByRole('textbox', { name: 'Reason' }).fill('new shop');
    await page.getByRole('button', { name: 'Create the key' }).press('Enter');
    await page.getByRole('alert').getByText('control characters').waitFor();
    expect(await name.getAttribute('aria-invalid')).toBe('true');
    await name.fill('shop/greeting');
    await expectText(`rollcall config set shop/greeting '${script}' --if-absent --reason 'new shop'`);
    await name.press('Enter');
    await page.getByRole('heading', { name: 'shop/greeting' }).waitFor();
    await expectText(/^Version 1, the current one by anonymous, .*: new shop$/);
    await other.getByRole('link', { name: `shop/greeting ${script}` }).click();
    await page.getByText('Change the value…').click();
    await page.getByRole('textbox', { name: 'Value' }).fill('hunter2');
    await page.getByRole('checkbox', { name: /^Secret/ }).check();
    await expectText('rollcall config set shop/greeting - --secret --if-version 1');
    await post('config/put', { key: 'shop/greeting', value: '', reason: 'overtakes' });
    await page.getByRole('button', { name: 'Save the value' }).click();
    await page.getByRole('alert').getByText('is at version 2, not at version 1').waitFor();
    await page.getByText('Change the value…').click();
    await page.getByText('Change the value…').click();
    await page.getByRole('textbox', { name: 'Value' }).fill('hunter2');
    await page.getByRole('checkbox', { name: /^Secret/ }).check();
    await page.getByRole('button', { name: 'Save the value' }).click();
    await other.getByRole('button', { name: 'Show the secret value' }).click();
    await expectText('hunter2', other);
    await post('config/delete', { key: 'shop/greeting' });
    await expectText('It was deleted.', other);
    await other.getByText(/^Version 1/).click();
    await other.getByRole('button', { name: 'Roll back', exact: true }).click();
    await expectText('Version 5, the current one', other);
    await other.close();
  });

  it("rejects a schema violation with the client library's message", async () => {
    const integer = '{ "properties": { "retries": { "type": "integer" } } }';
    await setKey('checked/.schema', integer);
    const client = new RollcallClient({ servers: cluster.clientAddresses });
    const refusal: unknown = await client.config.put('checked/retries', 'many').catch((error: unknown) => error);
    client.close();
    const told = must(/^value: (.*)$/.exec((refusal as Error).message)?.[1], 'what the client library says');
    await page.goto(`${url(0)}/ui/#/configuration`);
    await page.getByText('New key…').click();
    const value = page.getByRole('textbox', { name: 'Value' });
    const create = page.getByRole('button', { name: 'Create the key' });
    await page.getByRole('textbox', { name: 'Name', exact: true }).fill('checked/retries');
    await value.fill('many');
    await create.click();
    await page.getByRole('alert').getByText(told, { exact: true }).waitFor();
    expect(await value.getAttribute('aria-invalid')).toBe('true');
    await setKey('checked/.schema', '{');
    await value.fill('3');
    await create.click();
    await page.getByRole('alert').getByText('checked/.schema cannot be used: ').waitFor();
    await setKey('checked/.schema', integer);
    await create.click();
    await page.getByRole('heading', { name: 'checked/retries' }).waitFor();
    await expectText(/^Version 1, the current one/);
  });

  it('does not skip validation if the member serves assets of another version', async () => {
    await setKey('upgraded/.schema', '{}');
    await page.route(/\/ui\/(?!page-)[^/]*\.js$/, (route) => route.fulfill({ status: 404 }));
    await page.goto(`${url(0)}/ui/#/configuration`);
    await page.getByText('New key…').click();
    await page.getByRole('textbox', { name: 'Name', exact: true }).fill('upgraded/retries');
    await page.getByRole('button', { name: 'Create the key' }).click();
    await page.getByRole('alert').getByText('copy the value, and reload the page').waitFor();
    const found = await fetch(`${url(0)}/api/v1/config/get?key=upgraded/retries`);
    expect(await found.json()).not.toHaveProperty('entry');
  });

  it('escapes user-supplied content', async () => {
    const more = { version: script, tags: [script], metadata: { [script]: script } };
    await register('hostile', hostile, more);
    await page.getByRole('link', { name: /hostile/ }).click();
    await page.getByRole('link', { name: hostile }).click();
    await page.getByRole('heading', { name: hostile }).waitFor();
    expect(await page.getByText(script, { exact: true }).count()).toBe(4);
    expect(await page.locator('img, script:not([src])').count()).toBe(0);
    expect(await page.title()).toBe('Rollcall');
  });

  it('scrolls through 10,000 instances and finds one', async () => {
    for (let from = 0; from < 10_000; from += 1_000) {
      const items = Array.from({ length: 1_000 }, (_, i) => ({ instance: instanceOf('large', `l-${from + i}`) }));
      await post('registry/batch-register', { items, persistent: true });
    }
    await page.getByRole('link', { name: /large/ }).click();
    await expectText('all 10000 can be called');
    const list = page.getByRole('list', { name: 'Instances' });
    await list.evaluate((element: { scrollTop: number }) => {
      element.scrollTop = 1e9;
    });
    await list.getByRole('link', { name: 'l-9999' }).waitFor();
    expect(await list.getByRole('listitem').count()).toBeLessThan(100);
    await page.keyboard.press('/');
    await page.keyboard.type('l-4711');
    await list.getByRole('link', { name: 'l-4711' }).waitFor();
    expect(await list.getByRole('link').count()).toBe(1);
  });

  it('loads more keys on request, and keeps all loaded keys live', async () => {
    const nameOf = (i: number): string => `many/${String(i).padStart(4, '0')}`;
    for (let from = 0; from < 2_560; from += 128) {
      await post('config/txn', { then: Array.from({ length: 128 }, (_, i) => ({ key: nameOf(from + i) })) });
    }
    await page.goto(`${url(0)}/ui/#/configuration`);
    await expectText('The first 1000 keys are shown.');
    await page.keyboard.press('/');
    await page.keyboard.type('many/');
    const list = page.getByRole('list', { name: 'Keys' });
    // New rows may replace the list after the first scroll.
    const scrollTo = (text: string): Promise<void> =>
      vi.waitFor(async () => {
        await list.evaluate((element: { scrollTop: number }) => {
          element.scrollTop = 1e9;
        });
        expect(await list.getByText(text).count()).toBe(1);
      }, 20_000);
    await setKey(nameOf(2_559), 'behind what is shown');
    await setKey(nameOf(999), 'the end of what is shown');
    await scrollTo('the end of what is shown');
    expect(await list.getByText('behind what is shown').count()).toBe(0);
    await page.getByRole('button', { name: 'Show more' }).click();
    await expectText('The first 2000 keys are shown.');
    await page.getByRole('button', { name: 'Show more' }).click();
    await page.getByText(/keys are shown/).waitFor({ state: 'detached' });
    await scrollTo('behind what is shown');
    await post('config/delete', { key: nameOf(2_559) });
    await setKey('many/more', 'new');
    await list.getByRole('link', { name: 'many/more' }).waitFor();
    expect(await list.getByText('behind what is shown').count()).toBe(0);
  });

  it('applies all parts of a reset', async () => {
    const part = (key: string, more: boolean): string => {
      const entries = [{ key, version: '1', timeMs: '1' }];
      return `data: ${JSON.stringify({ kind: 'CONFIG_BATCH_KIND_RESET', entries, more })}\n\n`;
    };
    await page.route(/config\/watch/, (route) =>
      route.fulfill({ contentType: 'text/event-stream', body: part('reset/a', true) + part('reset/b', false) }),
    );
    await page.goto(`${url(0)}/ui/#/configuration/reset`);
    const keys = page.getByRole('list', { name: 'Keys' }).getByRole('link');
    await keys.first().waitFor();
    expect(await keys.locator('.name').allTextContents()).toEqual(['reset/a', 'reset/b']);
  });

  it("shows a sync's copied and skipped instances, and a copy's origin", async () => {
    await page.getByRole('link', { name: 'Sync' }).click();
    await expectText('Nothing is copied from or to another registry');
    const leftOutInstances = [{ service: 'db', id: hostile, reason: script }];
    const counts = { copies: 1, services: 1, serviceNames: ['copied'], leftOut: 1, leftOutInstances };
    const directions = [{ direction: 'import', currentMs: Date.now() - 600_000, ...counts }];
    const status = JSON.stringify({ kind: 'consul', url: 'http://consul:8500', namespace: 'default', directions });
    await post('config/put', { namespace: 'rollcall-sync', key: 'old', value: Buffer.from(status).toString('base64') });
    await register('copied', 'a@old', { metadata: { 'rollcall-sync': 'old', 'rollcall-origin': 'copied/a in old' } });
    await expectText('No process is running it.');
    await expectText('Copies from old: 10m old');
    await expectText(`db/${hostile}: ${script}`);
    await page.getByRole('link', { name: 'copied' }).click();
    await page.getByRole('link', { name: /a@old/ }).click();
    await expectText('It is a copy of copied/a in old.');
    await post('registry/deregister', { key: { service: 'copied', id: 'a@old' } });
  });

  it('has no serious accessibility violations', async () => {
    const read = await browser.newPage({ bypassCSP: true });
    const found: unknown[] = [];
    for (const view of [
      '',
      'service/default/web',
      'service/default/web/web-1',
      'service/default/none',
      'members',
      'sync',
      'configuration',
      'configuration/default/web%2Fnginx.conf',
    ]) {
      await read.goto(`${url(0)}/ui/?${view}#/${view}`);
      await expectText(/leads$/, read);
      for (const form of await read.locator('main summary').all()) await form.click();
      found.push(...(await faultsOf(read)).filter(({ impact }) => ['serious', 'critical'].includes(impact)));
    }
    await read.close();
    expect(found).toEqual([]);
  });

  it('asks for a token if access control is enforced, and forgets it on reload', async () => {
    const token = `rct_${'a'.repeat(43)}`;
    await post('access/create-token', {
      name: 'reader',
      sha256: createHash('sha256').update(token).digest('hex'),
    });
    const verbs = ['VERB_READ'];
    const rules = [
      { verbs, service: 'web' },
      { verbs: [...verbs, 'VERB_CONFIGURE'], key: 'default/web/nginx.conf' },
    ];
    await post('access/put-role', { role: { name: 'reader', rules, identities: ['token:reader'] } });
    await setKey('web/.schema', 'false');
    await post('access/set-enforcement', { enforcement: 'ENFORCEMENT_ON' });
    await page.goto(`${url(1)}/ui/`);
    await page.getByLabel('Token').fill(token);
    await page.getByLabel('Token').press('Enter');
    await expectText('token:reader');
    await expectText('All instances of 1 service can be called.');
    await page.getByRole('link', { name: /web/ }).click();
    await page.getByRole('link', { name: /web-1/ }).click();
    await page.getByRole('button', { name: 'Drain', exact: true }).click();
    await expectText('token:reader has no right to operate');
    await page.goto(`${url(1)}/ui/#/configuration`);
    await expectText('token:reader has no right to read');
    await page.goto(`${url(1)}/ui/#/configuration/default/web%2Fnginx.conf`);
    await expectText('Version 3, the current one');
    expect(await page.getByLabel('Token').count()).toBe(0);
    // This user may not read the schema.
    await page.getByText('Change the value…').click();
    await page.getByRole('textbox', { name: 'Value' }).fill('gzip off;');
    await page.getByRole('button', { name: 'Save the value' }).click();
    await expectText(/^Version 4, the current one/);
    await page.reload();
    await page.getByLabel('Token').waitFor();
  });

  it('reports an unreachable member, including the one serving the page', async () => {
    const [own, , other] = cluster.members.map(({ id }) => id);
    await expectText('All 3 members are healthy');
    await cluster.kill(other ?? '', 'SIGKILL');
    await page.getByRole('link', { name: `Member ${other} does not answer.` }).click();
    await expectText(/silent for/);
    await page.getByRole('link', { name: 'Rollcall' }).click();
    await expectText('web');
    await cluster.kill(own ?? '', 'SIGKILL');
    await page.getByRole('alert').getByText('This member does not answer.').waitFor();
    await expectText('web');
    cluster.startAll();
    await expectText(/leads$/);
    await page.getByRole('alert').waitFor({ state: 'detached' });
  });
});
