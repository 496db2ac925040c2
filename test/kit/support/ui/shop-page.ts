import { startCluster } from '../../cluster/test-cluster.ts';
import { cleanUp } from '../../fixtures/cleanup.ts';
import { newPage, startBrowser } from './browser.ts';
import { LargeShop } from './large-shop.ts';

/** A member with the large shop, and a page of 1440 x 900 pixels. */
export async function startShopPage({ bypassCSP }: { readonly bypassCSP: boolean }) {
  const [cluster, browser] = await Promise.all([startCluster({ configuration: 'clusterName: shop' }), startBrowser()]);
  cleanUp(() => browser.close());
  const [client, url] = [cluster.client(), cluster.webOf()];
  const shop = new LargeShop(client, url);
  await shop.start(cluster.clock);
  const page = await newPage(browser, cluster.clock.wallMs(), { bypassCSP, viewport: { width: 1_440, height: 900 } });
  const errors: string[] = [];
  page.on('pageerror', ({ message }) => errors.push(message));
  const open = async (view: string): Promise<void> => {
    await page.goto(`${url}/ui/#/${view}`);
  };
  const expectText = (text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor();
  return { browser, client, errors, expectText, open, page, shop, url };
}

export type ShopPage = Awaited<ReturnType<typeof startShopPage>>;
