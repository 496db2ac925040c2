import { describe, expect, it } from 'vitest';
import { KubernetesSource } from '../../../src/sync/registries/kubernetes/kubernetes-source.ts';
import { readText } from '../../kit/project/project.ts';
import { follow, linesOf, remoteOf, serve } from '../../kit/support/sync/helpers.ts';

const kubernetes = JSON.parse(readText('test/integration/sync/recorded/kubernetes.json')) as {
  pages: object[];
  events: object[];
  tooOld: object;
};

describe('with recorded responses of Kubernetes 1.34, the source', () => {
  it('yields all pages, then events, and relists if the watch has expired', async () => {
    const watches = [kubernetes.events, [kubernetes.tooOld]];
    const url = await serve(({ url: { searchParams: query } }, response) => {
      expect(query.get('labelSelector')).toBe('endpointslice.kubernetes.io/managed-by!=rollcall-sync');
      if (!query.has('watch')) return kubernetes.pages[Number(query.has('continue'))];
      return void response.end(
        watches
          .shift()
          ?.map((event) => `${JSON.stringify(event)}\n`)
          .join(''),
      );
    });
    const next = follow(new KubernetesSource(remoteOf({ kind: 'kubernetes', url })));
    const list = ['list', 'web/web-1 http://10.1.0.1:80 up', 'web/web-2 http://10.1.0.2:80 up'];
    expect(linesOf(await next())).toEqual(list);
    expect(linesOf(await next())).toEqual(['events', 'web/web-1 http://10.1.0.1:80 draining']);
    expect(linesOf(await next())).toEqual(list);
  });

  it('a list fails if its second page fails', async () => {
    const url = await serve(({ url: { searchParams: query } }, response) =>
      query.has('continue') ? void response.writeHead(410).end('{"message":"too old"}') : kubernetes.pages[0],
    );
    await expect(follow(new KubernetesSource(remoteOf({ kind: 'kubernetes', url })))()).rejects.toThrow('410: too old');
  });
});

describe('a dual-stack pod with three ports', () => {
  const ports = ['metrics', 'admin', 'redis'].map((name, i) => ({ name, port: i + 1 }));
  const metadata = { name: 'db', resourceVersion: '1', labels: { 'kubernetes.io/service-name': 'db' } };
  const slices = Object.entries({ IPv4: '10.0.0.1', IPv6: 'fd00::1' }).map(([addressType, address]) => {
    const endpoints = [{ addresses: [address], targetRef: { name: 'pod' } }];
    return { metadata: { ...metadata, name: addressType }, addressType, ports, endpoints };
  });

  async function list(ipFamily: string, mayListServices: boolean = true) {
    const url = await serve(({ url: { pathname } }, response) => {
      if (pathname.endsWith('/endpointslices')) return { metadata, items: slices };
      response.statusCode = mayListServices ? 200 : 403;
      return { metadata, items: [{ metadata, spec: { ports: ports.toReversed() } }] };
    });
    const { services, warnings } = await follow(
      new KubernetesSource(remoteOf({ kind: 'kubernetes', url, ipFamily })),
    )();
    return { records: services.get('db'), warnings };
  }

  it('has its ports in the order of the Service, for the chosen families', async () => {
    const endpoints = ports.toReversed();
    expect(await list('IPv6')).toMatchObject({ records: [{ id: 'pod.ipv6', endpoints }], warnings: [] });
    expect((await list('both')).records).toMatchObject([{ id: 'pod', endpoints }, { id: 'pod.ipv6' }]);
  });

  it('has its metrics port last, and a warning, if the sync may not list Services', async () => {
    expect(await list('IPv4', false)).toMatchObject({
      records: [{ endpoints: [{}, {}, { name: 'metrics' }] }],
      warnings: [expect.stringContaining('`list` the `services`')],
    });
  });
});
