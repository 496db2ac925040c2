// Chromium and HTTP API helpers for the web UI tests.
import { existsSync } from 'node:fs';
import { type Agent, request } from 'node:http';
import { delimiter, join } from 'node:path';
import { text } from 'node:stream/consumers';
import axe from 'axe-core';
import { type Browser, type BrowserContextOptions, chromium, type Page } from 'playwright-core';
import { must } from '../../../../src/base/assert.ts';
import { cleanUp } from '../../fixtures/cleanup.ts';
import { waitTimeoutMs } from '../../fixtures/waiting.ts';

const program = (process.env['PATH'] ?? '')
  .split(delimiter)
  .map((folder) => join(folder, 'chromium'))
  .find((path) => existsSync(path));
const args = [
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--no-proxy-server',
  '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost',
];

export const hasBrowser = program !== undefined;

export function startBrowser(): Promise<Browser> {
  return chromium.launch({ executablePath: must(program, 'chromium'), args });
}

/**
 * A page that lasts as long as its test or file. The UI repeats its queries five times as often.
 *
 * @param nowMs The members' time, if they have skipped ahead.
 */
export async function newPage(
  browser: Browser,
  nowMs = Date.now(),
  options: BrowserContextOptions = {},
): Promise<Page> {
  const skippedMs = nowMs - Date.now();
  const page = await browser.newPage({ locale: 'en-US', ...options });
  cleanUp(() => page.close());
  page.setDefaultTimeout(waitTimeoutMs);
  await page.addInitScript(`{
    const [now, set] = [Date.now, setTimeout];
    Date.now = () => now() + ${skippedMs};
    window.setTimeout = (task, ms, ...rest) => set(task, ms >= 1000 && ms <= 5000 ? ms / 5 : ms, ...rest);
  }`);
  return page;
}

/** @param agent Provides the connection. Default: a new one for this request. */
export function postTo(url: string, path: string, message: object, agent: Agent | false = false): Promise<void> {
  return new Promise((resolve, reject) => {
    const options = { method: 'POST', headers: { 'content-type': 'application/json' }, agent };
    request(`${url}/api/v1/${path}`, options, (response) => {
      text(response).then(
        (body) => (response.statusCode === 200 ? resolve() : reject(new Error(`${path}: ${body}`))),
        reject,
      );
    })
      .on('error', reject)
      .end(JSON.stringify(message));
  });
}

/** Clicks these buttons, one after another. */
export async function act(page: Page, ...names: readonly string[]): Promise<void> {
  for (const name of names) await page.getByRole('button', { name, exact: true }).click();
}

interface Fault {
  readonly id: string;
  readonly impact: string;
}

/** Returns axe's violations in both colour schemes. The page must be opened with `bypassCSP`. */
export async function faultsOf(page: Page): Promise<readonly Fault[]> {
  const found: Fault[] = [];
  await page.evaluate(axe.source);
  for (const colorScheme of ['light', 'dark'] as const) {
    await page.emulateMedia({ colorScheme });
    found.push(...(await page.evaluate<{ violations: Fault[] }>('axe.run()')).violations);
  }
  return found;
}
