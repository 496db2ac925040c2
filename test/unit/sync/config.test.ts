import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { syncConfigOf, syncSchema } from '../../../src/sync/config.ts';
import { syncNameOf } from '../../../src/sync/registries/docker/docker-host.ts';
import { statusIn } from '../../../src/domain/sync-status.ts';
import { readText } from '../../kit/project/project.ts';

const configOf = (registry: string, name = 'a') =>
  syncConfigOf(`registries:\n  ${name}: {${registry}}`, 'etc/sync.yaml', '/', {});

it('the example has every key of a registry, with its default', () => {
  const text = readText('cluster-configs/sync.yaml');
  const [example] = syncConfigOf(text, 'sync.yaml', '/', {}).registries;
  const least = 'kind: consul, url: "http://127.0.0.1:8500", import: ["*"], export: ["*"]';
  expect(example).toEqual(configOf(least, 'consul').registries[0]);
  const { registries } = parse(text.replace('#    drainDelay:', '    drainDelay:')) as {
    registries: { consul: object };
  };
  expect(Object.keys(registries.consul)).toEqual(Object.keys(syncSchema.shape.registries.valueType.shape));
});

it('paths are relative to the configuration file', () => {
  expect(configOf('kind: consul, url: "https://c", tokenFile: t').registries).toMatchObject([{ tokenFile: '/etc/t' }]);
  expect(configOf('kind: kubernetes, kubeconfig: k').registries).toMatchObject([{ kubeconfig: '/etc/k' }]);
});

it.each([
  ['scope: prod', 'scope: staging', true],
  ['context: prod', 'context: staging', true],
  ['scope: prod', 'scope: prod', false],
  ['scope: prod', 'scope: staging, namespace: staging', false],
  ['scope: a, namespace: default', 'scope: b, namespace: default', false],
])('imports from {%s} and {%s} are rejected as merged scopes: %s', (a, b, isRejected) => {
  const common = 'kind: kubernetes, import: ["*"]';
  const read = () => syncConfigOf(`registries: {a: {${common}, ${a}}, b: {${common}, ${b}}}`, 'sync.yaml', '/', {});
  if (isRejected) expect(read).toThrow(/registries\.a\.namespace.* b imports another scope .* give each registry/);
  else expect(read).not.toThrow();
});

it.each([
  ['kind: consol', /registries\.a\.kind.* one of consul/],
  ['kind: kubernetes, ports: {web: 0}', /ports\.web.* a port from 1 to 65535/],
  ['kind: kubernetes, proxy: "me:secret@p"', /^(?!.*secret).*proxy.* is not an http or https URL/s],
  ['kind: consul, url: "http://c", ports: {web: 80}', /ports.* has no effect for consul/],
  ['kind: consul', /registries\.a\.url.* is not an http or https URL/],
  ['kind: consul, url: "http://c", imports: []', /imports.* import/],
  ['kind: consul, url: "http://c", import: web', /import.* write a list/],
  ['kind: consul, url: "http://c", import: ["*-api"]', /a prefix followed by "\*"/],
  ['kind: consul, url: "http://c", rename: {a: x, b: x}', /two services the same name/],
  ['kind: consul, url: "http://c", certificate: c.crt', /and `key` belong together/],
  ['kind: eureka, url: "http://me:secret@e/eureka"', /^(?!.*secret).*write `user` and `passwordFile`/s],
  ['kind: etcd, url: "http://e", export: [web]', /format.* is required for an export.* grpc, kratos, go-zero/],
  ['kind: zookeeper, url: "z:2181", format: grpc', /format.* is unknown.* spring, curator, kratos/],
  ['kind: dubbo, url: "z:2181", format: spring', /format.* has no effect for dubbo/],
  ['kind: nacos, url: "http://n", clusters: {HZ: a, SH: a}', /clusters.* two clusters the same zone/],
  ['kind: nacos, url: "http://n", clusters: {a_b: a}', /clusters.* has a name that Nacos rejects/],
  ['kind: nacos, url: "http://n", clusters: [HZ]', /clusters.* such as `HZ: zone-a`/],
  ['kind: eureka, url: "http://e", clusters: {HZ: a}', /clusters.* has no effect for eureka/],
  ['kind: etcd, url: "http://e", dubboTags: [gray]', /dubboTags.* has no effect for etcd/],
  ['kind: dubbo, url: "z:2181", dubboTags: gray', /dubboTags.* write a list/],
  ['kind: nacos, url: "http://n", address: ip', /address.* has no effect for nacos/],
  ['kind: zookeeper, url: "z:2181/a/../b"', /write host:port of each/],
  ['kind: zookeeper, url: "zk://z:2181"', /write host:port of each/],
  ['kind: zookeeper, url: "z:2181", scope: services/', /scope.* is not a path/],
  ['kind: etcd, url: "http://e", tokenFile: t', /tokenFile.* has no effect for etcd/],
  ['kind: docker, export: [web]', /export.* has no effect for docker/],
  ['kind: docker, removalWait: 5s', /removalWait.* has no effect for docker/],
  ['kind: docker, url: /var/run/docker.sock', /url.* names no engine/],
  ['kind: docker, ca: ca.pem', /url.* is a socket, which has no TLS/],
  ['kind: docker, hostAddress: 0.0.0.0', /hostAddress.* is no address for other hosts/],
  ['kind: docker, hostAddress: "10.0.0.7:80"', /hostAddress.* without a port/],
  ['kind: etcd, url: "http://e", network: a', /network.* has no effect for etcd/],
])('%s is rejected with its key and advice', (registry, message) => {
  expect(() => configOf(registry)).toThrow(message);
});

it.each([
  ['', {}, { url: 'unix:///var/run/docker.sock', removalWait: 0 }],
  ['', { DOCKER_HOST: 'tcp://proxy' }, { url: 'http://proxy:2375', ca: '' }],
  [
    '',
    { DOCKER_HOST: 'tcp://engine:1', DOCKER_TLS_VERIFY: '1', DOCKER_CERT_PATH: '/tls' },
    { url: 'https://engine:1', ca: '/tls/ca.pem', certificate: '/tls/cert.pem', key: '/tls/key.pem' },
  ],
  ['url: "tcp://engine", ca: ca.pem', { DOCKER_HOST: 'ssh://a' }, { url: 'https://engine:2376', ca: '/etc/ca.pem' }],
])("Docker's engine follows from {%s} and %j", (keys, environment, expected) => {
  const text = `registries: {a: {kind: docker, ${keys}}}`;
  expect(syncConfigOf(text, 'etc/sync.yaml', '/', environment).registries).toMatchObject([expected]);
});

it('hosts with long names get different, valid names for their syncs', () => {
  const names = ['1', '2'].map((end) => syncNameOf(`${'Long.name_'.repeat(6)}${end}`));
  expect(new Set(names.map((name) => configOf('kind: docker', name).registries[0]?.name)).size).toBe(2);
});

it('the name of a registry has at most 40 characters', () => {
  expect(configOf('kind: kubernetes', 'a'.repeat(40)).registries).toHaveLength(1);
  expect(() => configOf('kind: kubernetes', 'a'.repeat(41))).toThrow('is not a registry name');
});

it('a file has 1 to 100 registries', () => {
  const read = (count: number): unknown => {
    const registries = Object.fromEntries(Array.from({ length: count }, (_, i) => [`r${i}`, { kind: 'kubernetes' }]));
    return syncConfigOf(JSON.stringify({ registries }), 'sync.yaml', '/', {}).registries;
  };
  expect(read(100)).toHaveLength(100);
  for (const count of [0, 101]) expect(() => read(count)).toThrow('name 1 to 100');
});

it('a list has at most 10,000 services', () => {
  const listing = (count: number): string => `kind: kubernetes, import: [${'a,'.repeat(count)}]`;
  expect(configOf(listing(10_000)).registries[0]?.import).toHaveLength(10_000);
  expect(() => configOf(listing(10_001))).toThrow('has more than 10000 names');
});

it('a malformed status parses to undefined or to correctly typed fields', () => {
  expect(['', 'null', '[]', '{"kind": 1}'].map((text) => statusIn('a', text))).toEqual([
    undefined,
    undefined,
    undefined,
    undefined,
  ]);
  const directions = [null, { direction: 'import', copies: '7', waiting: [{ reason: 'new' }], leftOutInstances: [7] }];
  expect(statusIn('a', JSON.stringify({ kind: 'consul', directions }))?.directions).toMatchObject([
    { copies: 0, waiting: [], leftOutInstances: [{ id: '' }] },
  ]);
});
