// The web UI, served by real members, in Chromium.
import { createHash } from 'node:crypto';
import { request as send } from 'node:http';
import type { Browser, Page } from 'playwright-core';
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { startCluster, type TestCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { startPlace } from '../../kit/support/remote/places.ts';
import { act, hasBrowser, newPage, postTo, startBrowser } from '../../kit/support/ui/browser.ts';

/** An id may have these characters. */
const hostile = "<img>'`";
const script = '<script>document.title = "owned"</script>';

let cluster: TestCluster;
let browser: Browser;
let page: Page;

function url(member: number): string {
  return cluster.webOf(cluster.members[member]?.id);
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

async function open(view: string, member: number = 0): Promise<void> {
  await page.goto(`${url(member)}/ui/#/${view}`);
}

beforeAll(async () => {
  if (!hasBrowser) return;
  // Only the first member trusts everybody, so that permissions can be granted.
  const configuration = (id: string): string => (id === 'a' ? '' : 'auth: { administrators: [] }');
  cluster = await startCluster({ size: 2, configuration });
  for (const id of ['web-1', 'web-2', 'web-3']) await register('web', id, { version: '1.4.0' });
  await register('cart', 'cart-1');
  browser = await startBrowser();
  cleanUp(() => browser.close());
  page = await newPage(browser, cluster.clock.wallMs());
});

beforeEach(async (context) => {
  if (!hasBrowser) context.skip('needs the command chromium');
  await page.unrouteAll();
  await page.goto(`${url(0)}/`);
});

describe('the page', () => {
  it('shows changes without a reload, and does not count a planned drain as a problem', async () => {
    await open('services');
    await expectText('3 / 3');
    await post('traffic/drain', { service: 'web', selector: { id: 'web-2' }, reason: 'new disk' });
    await expectText('1 drained');
    await expectText('2 services, 0 with a problem');
    expect(await page.getByRole('table').getByRole('link').first().textContent()).toBe('web');
    await post('traffic/undrain', { service: 'web', selector: { id: 'web-2' } });
    await expectText('3 / 3');
  });

  it('switches to another cluster, and shows a fallback that is active', async () => {
    const eu = await startPlace('eu');
    await eu.put('pay', 8_080);
    await post('traffic/set-remote', { name: 'eu', servers: [eu.address] });
    await post('traffic/set-policy', { service: 'pay', fallback: { clusters: ['eu'] } });
    await page.reload();
    await expectText('eu gets 100% of the calls');
    await page.getByLabel('Cluster', { exact: true }).selectOption('eu');
    await expectText('It responds, and knows this cluster as anonymous.');
    await page.getByRole('link', { name: 'pay' }).click();
    await expectText('127.0.0.1:8080');
    await post('traffic/set-policy', { service: 'pay', fallback: {} });
    await post('traffic/set-remote', { name: 'eu' });
  });

  it('drains an instance and undoes it by keyboard, and is no watcher itself', async () => {
    await page.getByRole('table').getByRole('link', { name: 'web' }).press('Enter');
    await page.getByRole('table', { name: 'Instances' }).getByRole('link').first().press('ArrowDown');
    await page.locator('a:focus', { hasText: 'web-2' }).press('Enter');
    await page.getByRole('heading', { name: 'web-2' }).waitFor();
    await page.getByRole('button', { name: 'Drain…' }).press('Enter');
    await page.getByRole('row', { name: 'web 1 2 healthy none known' }).waitFor();
    await page.getByLabel('Duration').selectOption('1h');
    await page.getByLabel('Duration').press('Tab');
    await page.keyboard.type("it's slow");
    await expectText("rollcall drain web --id web-2 --for 1h --reason 'it'\\''s slow'");
    await page.keyboard.press('Enter');
    await expectText('There are no watchers');
    await page.locator('button:focus', { hasText: 'Close' }).press('Enter');
    await expectText(/^drained by anonymous .* ago, ends in .*: it's slow$/);
    await act(page, 'End…');
    await page.getByRole('textbox', { name: 'Reason' }).fill('repaired');
    await page.keyboard.press('Enter');
    await expectText('drain ended: repaired');
  });

  it('has no default drain, confirms one that leaves nothing, and keeps its target during a rollout', async () => {
    for (const version of ['v1', 'v2']) await register('rollout', version, { version });
    await open('service/default/rollout');
    await act(page, 'Drain…');
    const [choice, drain] = [
      page.getByRole('combobox', { name: 'Instances' }),
      page.getByRole('button', { name: 'Drain', exact: true }),
    ];
    await page.getByRole('textbox', { name: 'Reason' }).fill('old');
    expect(await drain.isDisabled()).toBe(true);
    await choice.selectOption('all of rollout');
    await expectText('No healthy instance of rollout remains');
    expect(await drain.isDisabled()).toBe(true);
    await choice.selectOption('version v1 of rollout');
    await post('registry/deregister', { key: { service: 'rollout', id: 'v1' } });
    await expectText('No instance matches now');
    await act(page, 'Drain', 'Close');
    await page.getByRole('link', { name: 'version v1 of rollout' }).waitFor();
    await expectText('1 of 1 instance callable');
  });

  it('sets a route before its version starts, promotes it, rolls it back, and removes it', async () => {
    await register('routed', 'a', { version: 'v1' });
    await open('service/default/routed');
    await act(page, 'Split traffic…');
    await page.getByLabel('Upcoming version').fill('<b>v2');
    await page.getByLabel('Its percent').fill('10');
    await expectText("rollcall route routed '<b>v2=10'");
    await act(page, 'Set the route');
    const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port: 81 }];
    await register('routed', 'b', { version: '<b>v2', endpoints });
    await page.getByRole('row', { name: '<b>v2 1 / 1 10%' }).waitFor();
    await act(page, 'Promote <b>v2…', 'Set the route');
    await page.getByRole('row', { name: '<b>v2 1 / 1 100%' }).waitFor();
    await act(page, 'Roll back <b>v2…', 'Set the route');
    await page.getByRole('row', { name: '<b>v2 1 / 1 0%' }).waitFor();
    await act(page, 'Split traffic…');
    await page.getByLabel('Percent for <b>v2').fill('');
    await page.getByRole('button', { name: 'Remove the route' }).click();
    await expectText('the change omits <b>v2');
    await post('registry/deregister', { key: { service: 'routed', id: 'b' } });
    await act(page, 'Remove the route');
    await page.getByText('Routed by').waitFor({ state: 'detached' });
  });

  it('shows the step and verdict of a rollout, and rolls it back to the former route', async () => {
    await register('stepped', 'a', { version: 'v1' });
    await post('traffic/set-policy', { service: 'stepped', route: { shares: [{ version: 'v1', percent: 100 }] } });
    const route = { shares: [{ version: '<b>v2', percent: 5 }], guard: { version: '<b>v2', steps: [5, 50, 100] } };
    await post('traffic/set-policy', { service: 'stepped', route });
    await open('service/default/stepped');
    await expectText('step 1 of 3: <b>v2 gets 5%');
    await expectText('the version has no callable instance');
    await act(page, 'Roll back <b>v2…');
    await expectText('This ends the guard and any rollout of <b>v2.');
    await expectText("rollcall route stepped v1=100 '<b>v2=0'");
    await act(page, 'Set the route');
    await page.getByRole('region', { name: 'Rollout' }).waitFor({ state: 'detached' });
  });

  it("shows a setting's diff and rolls it back", async () => {
    await setKey('web/nginx.conf', 'gzip on;\nlisten 80;\n');
    await page.getByRole('link', { name: 'Settings' }).click();
    await page.getByRole('link', { name: /nginx/ }).click();
    await expectText('Version 1 (current)');
    await setKey('web/nginx.conf', 'gzip on;\nlisten 8080;\n');
    await page.getByText('Version 2 (current)').click();
    await expectText('-listen 80;');
    await act(page, 'Roll back…', 'Roll back');
    await expectText('Version 3 (current)');
  });

  it('checks the syntax of a value, keeps its line endings, and promotes and aborts releases', async () => {
    await setKey('app.yaml', '\uFEFFport: 80\r\n');
    await open('configuration/default/app.yaml');
    const value = page.getByRole('textbox', { name: 'Value' });
    await act(page, 'Release gradually…');
    const stored = await value.inputValue();
    await value.fill('port: [8080');
    await act(page, 'Review');
    await expectText(/^Invalid YAML: .* line 1/);
    await expectText('+port: [8080');
    expect(await page.getByRole('button', { name: 'Release to 10%' }).isDisabled()).toBe(true);
    await act(page, 'Back');
    await value.fill(stored.replace('80', '8080'));
    await act(page, 'Review', 'Release to 10%', 'Promote…', 'Promote');
    await expectText('Version 2 (current)');
    await act(page, 'Release gradually…', 'Review', 'Release to 10%', 'Abort…', 'Abort the release');
    await page.getByText('Release to 10% of').waitFor({ state: 'detached' });
    const found = await fetch(`${url(0)}/api/v1/config/list?prefix=app.yaml`);
    expect(await found.json()).toMatchObject({
      entries: [{ value: Buffer.from('\uFEFFport: 8080\r\n').toString('base64') }],
    });
  });

  it('keeps a key secret that became so during its release', async () => {
    await setKey('token/.next', 'hunter2');
    await post('config/put', { key: 'token', secret: true });
    await open('configuration/default/token');
    await act(page, 'Promote…', 'Promote');
    await page.getByRole('button', { name: 'Promote…' }).waitFor({ state: 'detached' });
    const found = await fetch(`${url(0)}/api/v1/config/list?prefix=token`);
    expect(await found.json()).toMatchObject({ entries: [{ key: 'token', secret: true }] });
  });

  it('starts no plain release of a key that became secret while the form was open', async () => {
    await setKey('pin', '1234');
    await open('configuration/default/pin');
    await act(page, 'Release gradually…', 'Review');
    await post('config/put', { key: 'pin', secret: true });
    await act(page, 'Release to 10%');
    await page.getByRole('alert').getByText('The key or its release has changed').waitFor();
    await act(page, 'Cancel');
    const found = await fetch(`${url(0)}/api/v1/config/list?prefix=pin`);
    expect(await found.json()).toMatchObject({ entries: [{ key: 'pin', secret: true }] });
  });

  it('creates, changes and deletes a key, and shows that live in other tabs', async () => {
    const other = await newPage(browser, cluster.clock.wallMs());
    await other.goto(`${url(1)}/ui/#/configuration`);
    await open('configuration');
    await act(page, 'New key…');
    const name = page.getByRole('textbox', { name: 'Name', exact: true });
    await name.fill('shop/a\tb');
    await page.getByRole('textbox', { name: 'Value' }).fill(script);
    await act(page, 'Review', 'Save');
    await page.locator('input[aria-invalid=true]').waitFor();
    await page.getByRole('alert').getByText('control characters').waitFor();
    await name.fill('shop/greeting');
    await name.press('Enter');
    await page.getByRole('textbox', { name: 'Reason' }).fill('new shop');
    await expectText(`rollcall config set shop/greeting '${script}' --if-absent --reason 'new shop'`);
    await act(page, 'Save');
    await expectText(/^Version 1 \(current\) by anonymous, .*: new shop$/);
    await other
      .getByRole('row', { name: `shop/greeting ${script}` })
      .getByRole('link')
      .click();
    const reviewSecret = async (): Promise<void> => {
      await act(page, 'Edit…');
      await page.getByRole('textbox', { name: 'Value' }).fill('hunter2');
      await page.getByRole('checkbox', { name: /^Secret/ }).check();
      await act(page, 'Review');
    };
    await reviewSecret();
    await expectText('rollcall config set shop/greeting - --secret --if-version 1');
    await post('config/put', { key: 'shop/greeting', value: '', reason: 'overtakes' });
    await expectText('Version 2 (current)');
    await act(page, 'Save');
    await page.getByRole('alert').getByText('is at version 2, not at version 1').waitFor();
    await act(page, 'Cancel');
    await reviewSecret();
    await act(page, 'Save');
    await act(other, 'Show the secret value');
    await expectText('hunter2', other);
    await expectText('Version 3 (current)');
    await act(page, 'Delete…', 'Delete');
    await expectText('It was deleted.', other);
    await other.getByRole('button', { name: 'Roll back…' }).last().click();
    await act(other, 'Roll back');
    await expectText('Version 5 (current)', other);
  });

  it("rejects a schema violation with the client library's message", async () => {
    const integer = '{ "properties": { "retries": { "type": "integer" } } }';
    await setKey('checked/.schema', integer);
    const client = cluster.client();
    const rejection: unknown = await client.config.put('checked/retries', 'many').catch((error: unknown) => error);
    const told = must(/^value: (.*)$/.exec((rejection as Error).message)?.[1], 'what the client library says');
    await page.goto(`${url(0)}/ui/#/configuration`);
    await page.getByText('New key…').click();
    const value = page.getByRole('textbox', { name: 'Value' });
    const create = page.getByRole('button', { name: 'Review' });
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
    await act(page, 'Save');
    await page.getByRole('heading', { name: 'checked/retries' }).waitFor();
    await expectText('Version 1 (current)');
  });

  it('does not skip validation if the member serves assets of another version', async () => {
    await setKey('upgraded/.schema', '{}');
    await page.route(/\/ui\/(?!page-|chunk-)[^/]*\.js$/, (route) => route.fulfill({ status: 404 }));
    await page.goto(`${url(0)}/ui/#/configuration`);
    await page.getByText('New key…').click();
    await page.getByRole('textbox', { name: 'Name', exact: true }).fill('upgraded/retries');
    await page.getByRole('button', { name: 'Review' }).click();
    await page.getByRole('alert').getByText('copy the value, and reload the page').waitFor();
    const found = await fetch(`${url(0)}/api/v1/config/get?key=upgraded/retries`);
    expect(await found.json()).not.toHaveProperty('entry');
  });

  it('escapes user-supplied content', async () => {
    const more = { version: script, tags: [script], metadata: { [script]: script } };
    await register('hostile', hostile, more);
    await open('service/default/hostile');
    await page.getByRole('link', { name: hostile }).first().click();
    await page.getByRole('heading', { name: 'Metadata' }).waitFor();
    expect(await page.getByText(script, { exact: true }).count()).toBe(4);
    expect(await page.locator('main img, script:not([src])').count()).toBe(0);
    expect(await page.title()).toBe(`${hostile} · Rollcall`);
  });

  it('adds settings and policies to the timelines while no instance changes, and shows no value', async () => {
    await register('timed', 'timed-1');
    for (const [view, name, percent] of [
      ['service/default/timed', 'History', 10],
      ['', 'Recent changes', 20],
    ] as const) {
      await open(view);
      const card = page.getByRole('region', { name });
      await card.getByRole('link', { name: 'timed-1' }).waitFor();
      await setKey(`timed/pool${percent}`, 'hunter2');
      const link = card.getByRole('link', { name: `timed/pool${percent}` });
      expect(await link.getAttribute('href')).toBe(`#/configuration/default/timed%2Fpool${percent}`);
      await post('traffic/set-policy', { service: 'timed', route: { shares: [{ version: 'v2', percent }] } });
      await card.getByText(`route changed: v2=${percent}`).waitFor();
      expect(await card.textContent()).not.toMatch(/hunter2|healthy/);
    }
    await post('traffic/set-policy', { service: 'timed', route: {} });
  });

  it('links only web addresses in metadata', async () => {
    const runbook = 'https://wiki.example/run?book=1';
    const metadata = { runbook, a: 'javascript:alert(1)', b: '//wiki.example', c: `see ${runbook}`, d: 'http://[' };
    await register('linked', 'linked-1', { metadata });
    await open('service/default/linked/linked-1');
    const link = page.getByRole('region', { name: 'Metadata' }).getByRole('link');
    expect([await link.getAttribute('href'), await link.getAttribute('rel')]).toEqual([runbook, 'noopener noreferrer']);
  });

  it('pages through 10,000 instances and finds one', async () => {
    await open('service/default/large?page=500');
    for (let from = 0; from < 10_000; from += 1_000) {
      const items = Array.from({ length: 1_000 }, (_, i) => ({ instance: instanceOf('large', `l-${from + i}`) }));
      await post('registry/batch-register', { items, persistent: true });
    }
    const table = page.getByRole('table', { name: 'Instances' });
    await table.getByRole('link', { name: 'l-9999' }).waitFor();
    await page.keyboard.press('/');
    await page.keyboard.type('l-4711');
    await table.getByRole('link', { name: 'l-4711' }).waitFor();
    expect(await table.getByRole('link', { name: 'l-' }).count()).toBe(1);
  });

  it('loads more keys on request, and keeps all loaded keys live', async () => {
    const nameOf = (i: number): string => `many/${String(i).padStart(4, '0')}`;
    for (let from = 0; from < 2_560; from += 128) {
      await post('config/txn', { then: Array.from({ length: 128 }, (_, i) => ({ key: nameOf(from + i) })) });
    }
    await open('configuration?q=many/&sort=-key');
    await expectText('The first 1000 keys are loaded.');
    const list = page.getByRole('table', { name: 'Keys' });
    await setKey(nameOf(2_559), 'behind what is shown');
    await setKey(nameOf(999), 'the end of what is shown');
    await expectText('the end of what is shown');
    expect(await list.getByText('behind what is shown').count()).toBe(0);
    await page.getByRole('button', { name: 'Load more' }).click();
    await expectText('The first 2000 keys are loaded.');
    await page.getByRole('button', { name: 'Load more' }).click();
    await page.getByText(/keys are loaded/).waitFor({ state: 'detached' });
    await expectText('behind what is shown');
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
    const keys = page.getByRole('table', { name: 'Keys' }).getByRole('link');
    await keys.first().waitFor();
    expect(await keys.allTextContents()).toEqual(['reset/a', 'reset/b']);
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
    await page.getByRole('link', { name: /a@old/ }).first().click();
    await expectText('It is a copy of copied/a in old.');
    await post('registry/deregister', { key: { service: 'copied', id: 'a@old' } });
  });

  it('asks for a token if access control is enforced, and keeps it in the tab until sign-out', async () => {
    const token = `rct_${'a'.repeat(43)}`;
    await post('access/create-token', {
      name: 'reader',
      sha256: createHash('sha256').update(token).digest('hex'),
    });
    const verbs = ['VERB_READ'];
    const rules = [
      { verbs, service: 'web' },
      { verbs: [...verbs, 'VERB_CONFIGURE'], key: 'default/web/nginx.conf' },
      { verbs, key: 'viewed/*' },
    ];
    await post('access/put-role', { role: { name: 'reader', rules, identities: ['token:reader'] } });
    await setKey('web/.schema', 'false');
    await post('config/put', { namespace: 'viewed', key: 'pin', value: btoa('1234'), secret: true });
    await post('access/set-enforcement', { enforcement: 'ENFORCEMENT_ON' });
    await page.goto(`${url(1)}/ui/`);
    await page.getByLabel('Token').fill(token);
    await page.getByLabel('Token').press('Enter');
    await expectText('token:reader');
    await open('hosts', 1);
    await page.getByRole('link', { name: '10.0.0.1' }).click();
    await expectText('3 of 3 instances callable · 1 service');
    await page.getByRole('table').getByRole('link', { name: 'web-1' }).click();
    await page.getByRole('region', { name: 'History' }).getByText('registered').waitFor();
    expect(await page.getByRole('button', { name: '…' }).count()).toBe(0);
    await open('access', 1);
    await expectText('token:reader has no right to read role:*');
    await page.goto(`${url(1)}/ui/#/configuration`);
    await expectText('token:reader has no right to read');
    await page.goto(`${url(1)}/ui/#/configuration/default/web%2Fnginx.conf`);
    await expectText('Version 3 (current)');
    expect(await page.getByLabel('Token').count()).toBe(0);
    // This user may not read the schema.
    await act(page, 'Edit…');
    await page.getByRole('textbox', { name: 'Value' }).fill('gzip off;');
    await act(page, 'Review', 'Save');
    await expectText('Version 4 (current)');
    await page.reload();
    await expectText('Version 4 (current)');
    await open('configuration/viewed', 1);
    await page.getByRole('link', { name: 'pin', exact: true }).click();
    await expectText('This key has a secret, which your role does not show.');
    await act(page, 'Sign out');
    await page.reload();
    await page.getByLabel('Token').waitFor();
  });
});

it('works behind a proxy that serves the member below a path', async () => {
  const port = await serveHttp((request, response) => {
    const [, path] = /^\/rollcall(\/.*)$/.exec(request.url ?? '') ?? [];
    if (path === undefined) return void response.writeHead(404).end();
    const { headers, method } = request;
    const upstream = send(url(0) + path, { headers, method }, (reply) =>
      reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers)),
    );
    response.once('close', () => upstream.destroy());
    request.pipe(upstream.on('error', () => response.destroy()));
  });
  const base = `http://127.0.0.1:${port}/rollcall/`;
  await register('proxied', 'proxied-1');
  await page.goto(`${base}#/services`);
  expect(page.url()).toBe(`${base}ui/#/services`);
  await expectText('proxied');
});
