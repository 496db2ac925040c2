// Follows docs/guides/istio-and-linkerd.md with the API server, istiod, Envoy and proxyless gRPC.
import { expect, it } from 'vitest';
import { eventually } from '../../kit/fixtures/waiting.ts';
import { blockStarting } from '../../kit/support/docs/page-blocks.ts';
import { quoted } from '../deployment/sandbox.ts';
import { Calls } from '../sync/calls.ts';
import { httpServer, rollcallCaller, Site } from '../sync/site.ts';
import { grpcCaller, grpcServer, sidecarCaller, startIstio, startSidecar } from './istio.ts';

const block = (start: string): string => blockStarting('docs/guides/istio-and-linkerd.md', start);

function register(site: Site, id: string, endpoint: string, options = ''): Promise<string> {
  return site.rollcall(`register ${id.split('-')[0]} --id ${id} --persistent --endpoint main=${endpoint} ${options}`);
}

/** `web` and `billing` have two instances each. Resolves with the processes of the first ones. */
async function openMesh() {
  const site = await Site.open();
  await site.sandbox.outputOf('ip address add 10.0.0.5/32 dev lo; ip address add 10.0.0.6/32 dev lo');
  await startIstio(site);
  await startSidecar(site, 'NONE', 15_000);
  const first = [await site.start(httpServer('1', 8_080)), await site.start(grpcServer('1', 9_080))];
  await site.start(httpServer('2', 8_081));
  await site.start(grpcServer('2', 9_081));
  await site.script(block('rollcall register web'));
  await register(site, 'web-2', 'http://10.0.0.6:8081', '--version v2 --weight 300 --zone b');
  await register(site, 'billing-1', 'grpc://10.0.0.5:9080');
  await register(site, 'billing-2', 'grpc://10.0.0.6:9081');
  return { site, first };
}

async function percentOfV2(site: Site, host: string): Promise<number> {
  const names = await site.sandbox.outputOf(
    `curl -sSf --no-progress-meter --parallel -H 'Host: ${host}' 'http://127.0.0.1/[1-1000]'`,
  );
  expect(names).toMatch(/^[12]{1000}$/);
  return names.replaceAll('1', '').length / 10;
}

it('callers in the mesh follow the sync without a failed call, and the reverse', { timeout: 900_000 }, async () => {
  const { first, site } = await openMesh();
  await site.startSync(block('registries:'));
  const calls = await Calls.start(
    site,
    sidecarCaller('web.default'),
    grpcCaller('billing.default'),
    grpcCaller('xds:///billing.default.svc.cluster.local:80'),
  );
  await calls.reach('1', '2');
  // The page says that weights and zones do not arrive.
  const clusters = await site.sandbox.outputOf('curl -sSf 127.0.0.1:15000/clusters');
  for (const field of ['weight::1', 'zone::']) expect(clusters).toContain(`10.0.0.6:8081::${field}\n`);

  await site.rollcall('route web v2=0');
  await eventually(async () => expect(await percentOfV2(site, 'web.default')).toBe(0));
  await register(site, 'web-3', 'http://10.0.0.6:8081');
  await site.rollcall('deregister web --id web-2');
  await site.rollcall('route web --remove');
  await calls.reach('1', '2');

  await Promise.all([site.script(block('rollcall drain')), site.rollcall('drain billing --id billing-1 --wait 2m')]);
  for (const server of first) await server.interrupt('SIGKILL');
  await calls.reach('2');
  // Istio keeps any one endpoint of an IP address, so these must not have one.
  for (const port of [1, 2, 3, 4]) await register(site, `web-down${port}`, `http://10.0.0.6:${port}`, '--weight 0');
  // Its wait shows that the sync has seen them.
  await site.rollcall('drain web --id web-down4 --wait 2m');
  const slices = await site.sandbox.outputOf('kubectl get endpointslices -l kubernetes.io/service-name=web');
  expect(slices.match(/10\.0\.0\.6/g)).toHaveLength(1);
  await calls.reach('2');
  expect(calls.failures).toEqual([]);

  const pods = {
    apiVersion: 'discovery.k8s.io/v1',
    kind: 'EndpointSlice',
    metadata: { name: 'orders-pods', labels: { 'kubernetes.io/service-name': 'orders' } },
    addressType: 'IPv4',
    ports: [{ name: 'http', port: 8_082 }],
    endpoints: [{ addresses: ['10.0.0.6'] }],
  };
  await site.start(httpServer('pod', 8_082));
  await site.sandbox.outputOf(`echo ${quoted(JSON.stringify(pods))} | kubectl create -f -`);
  await (await Calls.start(site, `${rollcallCaller} orders`)).reach('pod');
  expect(await site.script(block('rollcall resolve'))).toContain('10.0.0.6:8082');
});

it('a ServiceEntry carries a route and zones, and TCP captures only its address', { timeout: 900_000 }, async () => {
  const { site } = await openMesh();
  const { sandbox } = site;
  const apply = (args: string): Promise<string> => site.script(`rollcall export istio ${args} | kubectl apply -f -`);
  await sandbox.outputOf(`echo ${quoted(block('apiVersion:'))} | kubectl apply -f -`);
  await site.script(block('rollcall route'));
  const percent = await eventually(() => percentOfV2(site, 'web.rollcall'));
  expect(percent).toBeGreaterThan(5);
  expect(percent).toBeLessThan(16);
  expect(await sandbox.outputOf('curl -sSf 127.0.0.1:15000/clusters')).toContain('10.0.0.6:8081::zone::b');

  await apply('billing');
  const calls = await Calls.start(site, grpcCaller('billing.rollcall'), grpcCaller('xds:///billing.rollcall:80'));
  await calls.reach('1', '2');
  expect(calls.failures).toEqual([]);

  await register(site, 'tail_-1', 'ws://10.0.0.5:8080');
  const [host] = /tail-\w+\.rollcall/.exec(await apply('tail_')) ?? [];
  expect(await eventually(() => sandbox.outputOf(`curl -sSf -H 'Host: ${host}' 127.0.0.1`))).toBe('1');

  await register(site, 'db-1', 'tcp://10.0.0.5:5432');
  await register(site, 'reports-1', 'postgres://10.0.0.6:5432');
  await site.script(block('rollcall export istio db'));
  await apply('reports --address 240.1.0.2');
  await startSidecar(site, 'REDIRECT', 15_100);
  await eventually(async () => {
    const listeners = await sandbox.outputOf('curl -sSf 127.0.0.1:15100/config_dump?resource=dynamic_listeners');
    expect([...new Set(listeners.match(/[\d.]+_5432/g))].sort()).toEqual(['240.1.0.1_5432', '240.1.0.2_5432']);
  });
});
