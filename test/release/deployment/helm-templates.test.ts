// Renders the chart with Helm 3 and 4, without a cluster.
import { spawnSync } from 'node:child_process';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { must } from '../../../src/base/assert.ts';
import { type Plan, parsePlan } from '../../../src/cli/cluster/kubernetes/plan.ts';
import { checkFile } from '../../../src/cli/registry/check-files.ts';
import { type MemberConfig, memberConfigOf } from '../../../src/server/config.ts';
import { root } from '../../kit/project/project.ts';
import { Scratch } from '../../kit/support/cli/rollcall-process.ts';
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
  readonly spec?: { readonly template?: Pod };
}

const chart = join(root, 'cluster-configs/helm/rollcall');
const programs = ['helm', 'helm3'];
const surroundings = { workingDirectory: '/', environment: {}, namespace: '' };
const scratch = new Scratch();
afterAll(() => scratch.remove());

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

  it("does not make Helm copy the Jobs' logs, which crashes Flux's controller", () => {
    expect(JSON.stringify(render(everything))).not.toContain('hook-output-log-policy');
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
    [{ storage: { size: '10GB' } }, /storage.size/],
    [{ auth: { oidc: { clientSecret: 'x' } } }, /clientSecret/],
    [{ auth: { oidc: { issuer: 'https://login.example.com', clientId: 'x' } } }, /existingSecret is required/],
    [{ config: { auth: {} } }, /config.auth is set by the chart: use the value auth/],
    [{ config: { listen: { web: ':80' } } }, /config.listen.web is set by the chart/],
    [{ readReplicas: [{ name: 'r1' }, { name: 'r1' }] }, /r1 twice/],
    [{ repair: { member: 'd' } }, /write one of a, b, c/],
    [{ ingress: { enabled: true } }, /ingress.host is required/],
    [{ gateway: { enabled: true } }, /gateway.config.services is required/],
    [{ tls: { certManager: { memberIssuer: { name: 'x' } } } }, /caSecret/],
    [{ tls: { source: 'secrets', certManager: { clients: ['web'] } } }, /tls.certManager has no effect/],
  ])('rejects %j', ([values, message]) => {
    expect(run(['template', 'rollcall', chart], values).stderr).toMatch(message);
  });
});
