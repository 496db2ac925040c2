// Renders the chart with Helm 3 and 4, without a cluster.
import { spawnSync } from 'node:child_process';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { must } from '../../../src/base/assert.ts';
import { type Plan, parsePlan } from '../../../src/cli/cluster/kubernetes/plan.ts';
import { checkFile } from '../../../src/cli/apply/check-files.ts';
import { type MemberConfig, memberConfigOf } from '../../../src/server/config/config.ts';
import { root } from '../../kit/project/project.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { isInstalled } from '../../kit/support/docs/terminal.ts';
import { block } from './helm-site.ts';

interface Metadata {
  readonly name: string;
  readonly namespace: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
}
interface Pod {
  readonly metadata: Metadata;
  readonly spec: { readonly containers: readonly { readonly image: string; readonly args: readonly string[] }[] };
}
interface Rendered {
  readonly kind: string;
  readonly metadata: Metadata;
  readonly spec?: { readonly template?: Pod; readonly secretTemplate?: Metadata; readonly [field: string]: unknown };
}

const chart = join(root, 'cluster-configs/helm/rollcall');
const programs = ['helm', 'helm3'];
const surroundings = { workingDirectory: '/', environment: {}, namespace: '' };
const scratch = new Scratch();

const everything = {
  members: 5,
  readReplicas: [{ name: 'r1', zone: 'eu-1a' }, { name: 'r-far-away' }],
  ipv6: true,
  config: { limits: { callsInFlightMax: 1_000_000 }, listen: { dns: '[::]:7453', webNames: ['x.example.com'] } },
  backup: { enabled: true, existingClaim: 'shared' },
  ingress: { enabled: true, host: 'rollcall.example.com' },
  prometheus: { enabled: true },
  gateway: {
    enabled: true,
    register: true,
    config: { anonymous: true, identity: { service: 'edge' }, services: { web: {}, pay: { namespace: 'shop' } } },
  },
  sync: { enabled: true, registries: { k: { kind: 'kubernetes', scope: 'shop', namespace: 'k', export: ['web'] } } },
  notifiers: [
    { name: 'shop', namespace: 'shop', slack: [{ secret: 'chat' }], podLabels: { a: 1 }, podAnnotations: { b: 2 } },
    { name: '7', services: ['pay*'], alertmanager: [{ secret: 'am', key: 'a' }], secrets: ['ca'], args: ['--wait=1m'] },
  ],
};

const named = (objects: readonly Rendered[], kind: string, ending: string): Rendered =>
  must(
    objects.find((each) => each.kind === kind && each.metadata.name.endsWith(ending)),
    `${kind} ${ending}`,
  );
const podOf = (object: Rendered): Pod => must(object.spec?.template, 'a pod');
const planIn = (objects: readonly Rendered[]): Plan =>
  parsePlan(podOf(named(objects, 'Job', 'rollout')).spec.containers[0]?.args[3]?.replace('--plan=', '') ?? '');
const configOf = (objects: readonly Rendered[], id: string): MemberConfig => {
  const text = podOf(named(objects, 'StatefulSet', `-${id}`)).metadata.annotations?.['rollcall/member.yaml'];
  return memberConfigOf(text ?? '', '/etc/rollcall/member.yaml', '/', {});
};

describe.skipIf(!programs.every(isInstalled)).each(programs)('%s', (helm) => {
  const run = (args: readonly string[], values: object): { stdout: string; stderr: string; status: number | null } => {
    const input = JSON.stringify({ image: { repository: 'rollcall' }, ...values });
    return spawnSync(helm, [...args, '--values', '-'], {
      input,
      encoding: 'utf8',
      env: { ...process.env, HOME: scratch.path },
    });
  };
  const objectsOf = ({ stderr, stdout }: ReturnType<typeof run>): Rendered[] => {
    expect(stderr).toBe('');
    const documents = parseAllDocuments(stdout);
    expect(documents.flatMap(({ errors }) => errors)).toEqual([]);
    return documents.flatMap((document) => (document.toJS() as Rendered | null) ?? []);
  };
  const render = (values: object, release = 'rollcall', ...flags: readonly string[]): Rendered[] =>
    objectsOf(run(['template', release, chart, ...flags], values));

  it('lints the chart, and renders the same objects for an installation and an upgrade', () => {
    expect(run(['lint', '--strict', chart], everything).status).toBe(0);
    expect(render(everything, 'rollcall', '--is-upgrade')).toEqual(render(everything));
  });

  it.for([{}, { members: 1 }, { auth: { enforce: false } }, everything])(
    'writes valid files for %#',
    async (values) => {
      const objects = render(values);
      const plan = planIn(objects);
      const voters = plan.members.filter(({ isVoter }) => isVoter).map(({ id }) => id);
      for (const { id, isVoter } of plan.members) {
        const config = configOf(objects, id);
        expect(config).toMatchObject({ memberId: id, learner: !isVoter, insecure: false, warnings: [] });
        expect(config.initialMembers.map((member) => member.id)).toEqual(isVoter ? voters : [id]);
        expect(config.peerAddress).toBe(`rollcall-${id}-0.${plan.domain}:7401`);
      }
      const files = Object.entries(podOf(named(objects, 'Job', 'check')).metadata.annotations ?? {});
      for (const [file, text] of files.filter(([key]) => key.endsWith('.yaml'))) {
        const checked = await checkFile(Buffer.from(text), file, surroundings);
        expect([`rollcall/${checked.kind}.yaml`, checked.problems]).toEqual([file, []]);
      }
    },
  );

  it('gives each part the least permissions', () => {
    const objects = render(everything);
    expect(planIn(objects).roles.map(({ rules }) => rules)).toEqual([
      [
        { verbs: ['read', 'register'], service: 'shop/pay' },
        { verbs: ['read', 'register'], service: 'default/web' },
        { verbs: ['identify'], service: 'edge' },
      ],
      [
        { verbs: ['read'], service: 'shop/*' },
        { verbs: ['read'], service: 'default/pay*' },
      ],
      [{ verbs: ['read'], service: '*' }],
      [
        { verbs: ['read', 'register'], service: 'k/*' },
        { verbs: ['read', 'configure'], key: 'rollcall-sync/*' },
        { verbs: ['read', 'configure'], lock: 'rollcall-sync/*' },
      ],
    ]);
    expect(named(objects, 'Role', 'sync-default').metadata.namespace).toBe('shop');
  });

  it('configures the company login of helm.md, also for the check', async () => {
    const objects = render(parse(block('  oidc:')) as object);
    const files = { keyFile: '/run/secrets/oidc/key', clientSecretFile: '/run/secrets/oidc/client-secret', ca: '' };
    expect(configOf(objects, 'a').login).toMatchObject({ clientId: 'rollcall', ...files });
    const text = podOf(named(objects, 'Job', 'check')).metadata.annotations?.['rollcall/member.yaml'] ?? '';
    expect((await checkFile(Buffer.from(text), 'member.yaml', surroundings)).problems).toEqual([]);
  });

  it('runs the notifiers of helm.md, with URLs from Secrets and a writable state', () => {
    const objects = render(parse(block('notifiers:')) as object);
    const common = ['notify', '--state=/var/lib/rollcall/notify', '--name=rollcall'];
    const having = (...items: readonly object[]): unknown => expect.arrayContaining([...items]);
    const secret = { name: 'shop-slack', items: [{ key: 'url', path: 'shop-slack/url' }] };
    const shop = named(objects, 'Deployment', 'notify-shop');
    expect(shop.spec).toMatchObject({ replicas: 1, strategy: { type: 'Recreate' } });
    expect(podOf(shop).spec).toMatchObject({
      containers: [
        {
          args: [...common, '--namespace=shop', '--slack=/run/secrets/targets/shop-slack/url'],
          volumeMounts: having(
            { name: 'state', mountPath: '/var/lib/rollcall' },
            { name: 'targets', mountPath: '/run/secrets/targets', readOnly: true },
          ),
        },
      ],
      volumes: having({ name: 'state', emptyDir: {} }, { name: 'targets', projected: { sources: [{ secret }] } }),
    });
    const platform = named(objects, 'Deployment', 'notify-platform');
    expect(podOf(platform).spec).toMatchObject({
      containers: [
        { args: [...common, '--severity=critical', '--alertmanager=/run/secrets/targets/alertmanager/url'] },
      ],
      volumes: having({ name: 'state', persistentVolumeClaim: { claimName: 'notify-platform' } }),
    });
    expect(platform.spec?.['selector']).not.toEqual(shop.spec?.['selector']);
    expect(JSON.stringify(shop)).toContain(named(objects, 'Certificate', 'notify').spec?.['secretName']);
    expect(planIn(objects).roles).toContainEqual({
      name: 'helm-notify',
      identities: ['cert:rollcall-notify'],
      rules: [{ service: 'shop/*' }, { key: 'rollcall-sync/*' }, { service: '*' }].map((each) => ({
        verbs: ['read'],
        ...each,
      })),
    });
  });

  it("does not make Helm copy the Jobs' logs, which crashes Flux's controller", () => {
    expect(JSON.stringify(render(everything))).not.toContain('hook-output-log-policy');
  });

  it('puts common labels on all objects and pods, but in no field that cannot change', () => {
    const values = { ...everything, backup: { enabled: true } };
    const commonLabels = { team: 'platform', release: 7 };
    const own = { podLabels: { release: 'own' }, prometheus: { enabled: true, labels: { release: 'own' } } };
    const objects = render({ ...values, commonLabels, ...own });
    const pods = objects.flatMap(({ spec }) => spec?.template ?? []);
    const secrets = objects.filter(({ kind }) => kind === 'Certificate').map(({ spec }) => spec?.secretTemplate);
    for (const each of [...[...objects, ...pods].map(({ metadata }) => metadata), ...secrets]) {
      expect(each?.labels).toMatchObject({ team: 'platform', release: expect.stringMatching(/^(?:7|own)$/) as string });
    }
    for (const { metadata } of [podOf(named(objects, 'StatefulSet', '-a')), named(objects, 'PodMonitor', 'sync')]) {
      expect(metadata.labels['release']).toBe('own');
    }
    const fixed = (all: readonly Rendered[]): unknown[] =>
      all.map(({ spec }) => [spec?.['selector'], spec?.['podSelector'], spec?.['volumeClaimTemplates']]);
    expect([fixed(objects), planIn(objects)]).toEqual([fixed(render(values)), planIn(render(values))]);
  });

  it('adds volumes and containers to the pods of one part', () => {
    const extrasOf = (name: string) => ({
      extraVolumes: [{ name, emptyDir: {} }],
      extraVolumeMounts: [{ name, mountPath: '/extra' }],
      extraContainers: [{ name, image: 'beside', volumeMounts: [{ name: 'tls', mountPath: '/tls' }] }],
      initContainers: [{ name: `${name}-init`, image: 'before' }],
    });
    const [gateway, sync] = [
      { ...everything.gateway, ...extrasOf('g') },
      { ...everything.sync, ...extrasOf('s') },
    ];
    const objects = render({ ...everything, ...extrasOf('m'), gateway, sync });
    for (const [kind, ending, name] of [
      ['StatefulSet', '-a', 'm'],
      ['StatefulSet', '-r1', 'm'],
      ['Deployment', 'gateway', 'g'],
      ['Deployment', 'sync', 's'],
    ] as const) {
      const { extraContainers, extraVolumeMounts, extraVolumes, initContainers } = extrasOf(name);
      expect(podOf(named(objects, kind, ending)).spec).toMatchObject({
        containers: [{ volumeMounts: expect.arrayContaining(extraVolumeMounts) as unknown }, ...extraContainers],
        volumes: expect.arrayContaining(extraVolumes) as unknown,
        initContainers,
      });
    }
    expect(JSON.stringify(objects.filter(({ kind }) => kind === 'Job'))).not.toMatch(/beside|"before"|\/extra/);
  });

  it('opens the client port as helm.md says', () => {
    const objects = render(parse(block('loadBalancerSourceRanges')) as object);
    const name = 'registry.example.com';
    expect(named(objects, 'Service', 'rollcall').spec).toMatchObject({
      type: 'LoadBalancer',
      loadBalancerSourceRanges: ['10.0.0.0/8'],
    });
    expect(named(objects, 'Certificate', '-c').spec).toMatchObject({
      dnsNames: expect.arrayContaining(['localhost', name]) as unknown,
    });
    expect(configOf(objects, 'c').listen.webNames).toContain(name);
  });

  it('passes on node ports, addresses, annotations and the security context', () => {
    const annotations = { 'example.com/a': 'b' };
    const objects = render({
      service: { type: 'NodePort', nodePorts: { https: 30_743 }, externalTrafficPolicy: 'Local' },
      tls: { certManager: { dnsNames: ['*.example.com'], ipAddresses: ['10.0.0.1', 'fd00::1'] } },
      storage: { annotations },
      serviceAccountAnnotations: annotations,
      containerSecurityContext: { readOnlyRootFilesystem: false, capabilities: { add: ['NET_BIND_SERVICE'] } },
    });
    expect(named(objects, 'Service', 'rollcall').spec).toMatchObject({
      externalTrafficPolicy: 'Local',
      ports: [{ port: 7400 }, { port: 7403, nodePort: 30_743 }],
    });
    expect(named(objects, 'Certificate', '-a').spec).toMatchObject({
      ipAddresses: ['127.0.0.1', '::1', '10.0.0.1', 'fd00::1'],
    });
    expect(configOf(objects, 'a').warnings).toEqual([]);
    expect(named(objects, 'ServiceAccount', 'rollcall').metadata.annotations).toEqual(annotations);
    const capabilities = { add: ['NET_BIND_SERVICE'], drop: ['ALL'] };
    const securityContext = { readOnlyRootFilesystem: false, allowPrivilegeEscalation: false, capabilities };
    expect(named(objects, 'StatefulSet', '-a').spec).toMatchObject({
      volumeClaimTemplates: [{ metadata: { annotations } }],
      template: { spec: { containers: [{ securityContext }] } },
    });
    // The check compares this text with that of the existing StatefulSets.
    expect([planIn(render({})).volumes, planIn(objects).volumes]).toEqual([
      'data 10Gi',
      'data 10Gi with annotations {"example.com/a":"b"}',
    ]);
  });

  it("gives OpenShift's router an Ingress that it can serve, and other controllers their host", () => {
    const ingressOf = (more: object, ...flags: readonly string[]): Rendered =>
      named(render({ ingress: { enabled: true, host: 'a.test', ...more } }, 'rollcall', ...flags), 'Ingress', '');
    const openShift = ['--api-versions', 'route.openshift.io/v1'];
    const { metadata, spec } = ingressOf({}, ...openShift);
    expect(spec?.['tls']).toEqual([{}]);
    expect(metadata.annotations).toMatchObject({
      'route.openshift.io/termination': 'reencrypt',
      'route.openshift.io/destination-ca-certificate-secret': 'rollcall-members-ca',
    });
    const annotations = { 'route.openshift.io/termination': 'passthrough' };
    expect(ingressOf({ annotations, tlsSecret: 's' }, ...openShift)).toMatchObject({
      metadata: { annotations },
      spec: { tls: [{ hosts: ['a.test'], secretName: 's' }] },
    });
    for (const other of [ingressOf({}), ingressOf({ className: 'nginx' }, ...openShift)]) {
      expect(other.spec?.['tls']).toEqual([{ hosts: ['a.test'] }]);
    }
  });

  it('skips removed ids', () => {
    const { members } = planIn(render({ members: 5, removedMembers: ['a', 'd'] }));
    expect(members.map(({ id }) => id).join('')).toBe('bcefg');
  });

  it('gives releases with long or odd names their own valid names', () => {
    const releases = [`${'x'.repeat(52)}1`, `${'x'.repeat(52)}2`, '1.eu', '123', 'rollcall'];
    const objects = releases.flatMap((release) => render(everything, release, '--namespace', '7'));
    const names = objects.map(({ kind, metadata }) => `${kind} ${metadata.name}`);
    expect(new Set(names).size).toBe(names.length);
    expect(names.filter((name) => /^StatefulSet .{53}|^(?:Service|Job) .{64}| [^a-z]|\./.test(name))).toEqual([]);
    const texts = objects.flatMap(({ metadata }) => [metadata.namespace, ...Object.values(metadata.labels)]);
    expect(texts.filter((text) => typeof text !== 'string')).toEqual([]);
  });

  it('takes numbers and booleans from --set where Kubernetes wants strings', () => {
    const set = 'image.tag=20261231,members=1,podLabels.n=12345678,nodeSelector.ssd=true,backup.keep=3';
    expect(podOf(named(render({}, 'rollcall', '--set', set), 'StatefulSet', '-a'))).toMatchObject({
      metadata: { labels: { n: '12345678' } },
      spec: { nodeSelector: { ssd: 'true' }, containers: [{ image: 'rollcall:20261231' }] },
    });
  });

  it('leaves the ids to OpenShift, or out on request', () => {
    const podSecurityContext = { runAsUser: null, runAsGroup: null, fsGroup: null };
    for (const objects of [
      render({}, 'rollcall', '--api-versions', 'security.openshift.io/v1'),
      render({ podSecurityContext }),
    ]) {
      expect(JSON.stringify(objects)).not.toMatch(/"(?:runAsUser|runAsGroup|fsGroup)"/);
    }
  });

  it('works as a subchart, with an alias, a condition and global values', () => {
    const parent = scratch.file(helm);
    cpSync(chart, join(parent, 'charts/rollcall'), { recursive: true });
    const dependencies = [{ name: 'rollcall', version: '*', alias: 'myRegistry', condition: 'myRegistry.enabled' }];
    writeFileSync(
      join(parent, 'Chart.yaml'),
      JSON.stringify({ apiVersion: 'v2', name: 'p', version: '1.0.0', dependencies }),
    );
    const values = (enabled: boolean): object => ({
      global: { x: 1 },
      myRegistry: { enabled, image: { repository: 'r' } },
    });
    expect(configOf(objectsOf(run(['template', 'shop', parent], values(true))), 'a').peerAddress).toMatch(
      /^shop-myregistry-/,
    );
    expect(objectsOf(run(['template', 'shop', parent], values(false)))).toEqual([]);
  });

  it.for<[object, RegExp]>([
    [{ image: {} }, /image.repository is required/],
    [{ image: { repository: 'a.example:5000/rollcall:1' } }, /image.tag/],
    [{ image: { repository: 'r', tag: 1.1 } }, /tag.*string/],
    [{ replicas: 3 }, /replicas/],
    [{ members: 4 }, /members.*1, 3, 5/],
    [{ resources: { limits: { memroy: '1Gi' } } }, /memroy/],
    [{ image: { repository: 'r', tag: 42_798 } }, /image.tag is a number/],
    [{ config: { tls: { minVersion: 1.3 } } }, /config.tls.minVersion is invalid/],
    [{ podLabels: { 'app.kubernetes.io/name': 'x' } }, /which the chart sets/],
    [{ auth: { oidc: { nameClaim: 'oid' } } }, /issuer is required/],
    [{ commonLabels: { 'app.kubernetes.io/instance': 'x' } }, /commonLabels has .* which the chart sets/],
    [{ extraVolumes: [{ name: 'data', emptyDir: {} }] }, /extraVolumes has data/],
    [{ extraVolumeMounts: [{ name: 'x', mountPath: '/x' }] }, /mounts x, which is no volume/],
    [{ sync: { initContainers: [{ name: 'sync', image: 'x' }] } }, /sync.initContainers has sync/],
    [{ service: { loadBalancerSourceRanges: ['10.0.0.0/8'] } }, /set service.type to LoadBalancer/],
    [{ service: { nodePorts: { clients: 30_740 } } }, /service.nodePorts has no effect/],
    [{ service: { type: 'NodePort', nodePorts: { web: 30_740 } } }, /nodePorts has web, .* clients, https/],
    [{ backup: { labels: { a: 'b' } } }, /have no effect/],
    [{ tls: { certManager: { dnsNames: ['10.0.0.1'] } } }, /dnsNames/],
    [{ tls: { certManager: { ipAddresses: ['a.test'] } } }, /ipAddresses/],
    [{ tls: { source: 'secrets', certManager: { dnsNames: ['a.test'] } } }, /tls.certManager has no effect/],
    [{ storage: { size: '10GB' } }, /storage.size/],
    [{ auth: { oidc: { clientSecret: 'x' } } }, /clientSecret/],
    [{ auth: { oidc: { issuer: 'https://login.example.com', clientId: 'x' } } }, /existingSecret is required/],
    [{ config: { auth: {} } }, /config.auth is set by the chart: use the value auth/],
    [{ config: { listen: { web: ':80' } } }, /config.listen.web is set by the chart/],
    [{ readReplicas: [{ name: 'r1' }, { name: 'r1' }] }, /r1 twice/],
    [{ notifiers: [{ name: 'a' }] }, /notifier a has no target/],
    [{ notifiers: [everything.notifiers[0], everything.notifiers[0]] }, /shop twice/],
    [{ notifiers: [{ name: 'a', slack: ['https://chat.test/secret'] }] }, /slack.*object/],
    [{ notifiers: [{ ...everything.notifiers[0], services: ['shop/web'] }] }, /services/],
    [{ notifiers: [{ ...everything.notifiers[0], podLabels: { 'rollcall/notifier': 'x' } }] }, /which the chart sets/],
    [{ repair: { member: 'd' } }, /write one of a, b, c/],
    [{ ingress: { enabled: true } }, /ingress.host is required/],
    [{ gateway: { enabled: true } }, /gateway.config.services is required/],
    [{ tls: { certManager: { memberIssuer: { name: 'x' } } } }, /caSecret/],
    [{ tls: { source: 'secrets', certManager: { clients: ['web'] } } }, /tls.certManager has no effect/],
  ])('rejects %j', ([values, message]) => {
    expect(run(['template', 'rollcall', chart], values).stderr).toMatch(message);
  });
});
