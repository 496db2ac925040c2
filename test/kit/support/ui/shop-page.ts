import { slowElections } from '../../cluster/test-cluster.ts';
import { startPlace } from '../remote/places.ts';
import { startBrowser } from './browser.ts';
import { LargeShop } from './large-shop.ts';

/** A member with the large shop, and a page of 1440 x 900 pixels. */
export async function startShopPage({ bypassCSP }: { readonly bypassCSP: boolean }) {
  // With the usual timeouts, a busy machine would add the problem `member-stalls`.
  const [member, browser] = await Promise.all([startPlace('shop', false, slowElections), startBrowser()]);
  const url = `http://127.0.0.1:${member.member.web}`;
  const shop = new LargeShop(member.client, url);
  await shop.start();
  const page = await browser.newPage({ bypassCSP, locale: 'en-US', viewport: { width: 1_440, height: 900 } });
  page.setDefaultTimeout(60_000);
  const errors: string[] = [];
  page.on('pageerror', ({ message }) => errors.push(message));
  const open = async (view: string): Promise<void> => void (await page.goto(`${url}/ui/#/${view}`));
  const expectText = (text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor();
  const stop = async (): Promise<void> => {
    await Promise.allSettled([browser.close(), shop.stop()]);
    await member.stop();
  };
  return { browser, client: member.client, errors, expectText, open, page, shop, stop, url };
}

export type ShopPage = Awaited<ReturnType<typeof startShopPage>>;
