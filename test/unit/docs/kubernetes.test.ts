// Checks that the objects in cluster-configs/kubernetes.yaml are consistent with each other and with the members.
// release-pages.test.ts runs them.
import { describe, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { must } from '../../../src/base/assert.ts';
import { memberConfigOf } from '../../../src/server/config/config.ts';
import { readText } from '../../kit/project/project.ts';

type Labels = Readonly<Record<string, string>>;
interface Port {
  readonly name: string;
  readonly port: number | string;
  readonly containerPort: number;
  readonly targetPort?: string;
}
interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string; readonly scheme: string };
}
interface Container {
  readonly ports: readonly Port[];
  readonly startupProbe: Probe;
  readonly livenessProbe: Probe;
  readonly readinessProbe: Probe;
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
  readonly env: readonly { readonly name: string; readonly value: string }[];
}
interface Volume {
  readonly name: string;
  readonly projected?: {
    readonly sources: readonly {
      readonly serviceAccountToken?: { readonly path: string };
      readonly configMap?: { readonly items: readonly { readonly path: string }[] };
    }[];
  };
  readonly secret?: { readonly secretName: string };
}
interface Pod {
  readonly terminationGracePeriodSeconds: number;
  readonly containers: readonly Container[];
  readonly volumes: readonly Volume[];
}
interface KubernetesObject {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly data: Labels;
  readonly items?: readonly KubernetesObject[];
  readonly spec: {
    readonly serviceName: string;
    readonly selector: Labels & { readonly matchLabels: Labels };
    readonly podSelector: { readonly matchLabels: Labels };
    readonly ingress: readonly { readonly from?: unknown; readonly ports: readonly Port[] }[];
    readonly ports: readonly Port[];
    readonly template: { readonly metadata: { readonly labels: Labels }; readonly spec: Pod };
    readonly volumeClaimTemplates: readonly { readonly metadata: { readonly name: string } }[];
  };
}

const objectsIn = (file: string): KubernetesObject[] =>
  parseAllDocuments(readText(`cluster-configs/${file}`), { merge: true })
    .map((document) => document.toJS() as KubernetesObject)
    .flatMap((object) => object.items ?? [object]);
const objects = objectsIn('kubernetes.yaml');
const ofKind = (kind: string): KubernetesObject[] => objects.filter((object) => object.kind === kind);
const text = must(ofKind('ConfigMap')[0]?.data['member.yaml'], 'a configuration');
const sets = ofKind('StatefulSet').map(({ metadata, spec }) => {
  const { labels } = spec.template.metadata;
  const container = must(spec.template.spec.containers[0], 'a container');
  return { name: metadata.name, spec, labels, container, pod: spec.template.spec, id: `${metadata.name}-0` };
});

const isIn = (part: Labels, all: Labels): boolean => Object.entries(part).every(([key, value]) => all[key] === value);

it('Prometheus scrapes each member by a name that outlives its pod', () => {
  const targets = readText('docs/operating/kubernetes.md').match(/[\w.-]+:7402/g);
  const { serviceName } = must(sets[0], 'a set').spec;
  expect(targets).toEqual(sets.map(({ id }) => `${id}.${serviceName}.default.svc:7402`));
});

describe.each(sets)('member $id of kubernetes.yaml', ({ name, spec, labels, container, pod, id }) => {
  const config = memberConfigOf(text, '/etc/rollcall/member.yaml', '/', { HOSTNAME: id });
  const mounts = new Map(container.volumeMounts.map((mount) => [mount.name, mount.mountPath]));

  it('has a configuration with its name and address, and time to stop', () => {
    expect(config).toMatchObject({ memberId: id, insecure: false, warnings: [] });
    expect(config.initialMembers.map((member) => member.id)).toEqual(sets.map((set) => set.id));
    expect(config.peerAddress).toBe(`${id}.${spec.serviceName}:${config.listen.peer.port}`);
    const servers = container.env.find((each) => each.name === 'ROLLCALL_SERVER')?.value;
    expect(servers).toBe(config.initialMembers.map(({ clientAddress }) => clientAddress).join(','));
    expect(pod.terminationGracePeriodSeconds * 1_000).toBeGreaterThan(config.stopGraceMs);
  });

  it('gets its volumes, and no Secret of another member', () => {
    const claims = spec.volumeClaimTemplates.map(({ metadata }) => metadata.name);
    expect([...mounts.keys()].toSorted()).toEqual([...claims, ...pod.volumes.map((each) => each.name)].toSorted());
    expect(config.dataDirectory.startsWith(`${mounts.get('data')}/`)).toBe(true);
    expect(config.tls?.key).toBe(`${mounts.get('tls')}/member.key`);
    expect(pod.volumes.flatMap(({ secret }) => secret?.secretName ?? [])).toEqual([name]);
  });

  it('has the files that access.md names for the tokens of Kubernetes', () => {
    const named = [...readText('docs/operating/access.md').matchAll(/^ +(?:ca|tokenFile): (.+)$/gm)].map(
      ([, it]) => it,
    );
    const files = pod.volumes.flatMap(({ name: volume, projected }) =>
      (projected?.sources ?? [])
        .flatMap(({ configMap, serviceAccountToken }) => configMap?.items ?? serviceAccountToken ?? [])
        .map(({ path }) => `${mounts.get(volume)}/${path}`),
    );
    expect(files.toSorted()).toEqual(named);
  });

  it('is probed on its listening ports, and passes the liveness probe without a leader', () => {
    const { client, peer, http } = config.listen;
    const ports = Object.fromEntries(container.ports.map((port) => [port.name, port.containerPort]));
    expect(ports).toEqual({ clients: client.port, members: peer.port, http: http.port });
    const { startupProbe, livenessProbe, readinessProbe } = container;
    const asked = [startupProbe, livenessProbe, readinessProbe].map(({ httpGet }) => Object.values(httpGet).join(' '));
    expect(asked).toEqual(['/livez http HTTPS', '/livez http HTTPS', '/readyz http HTTPS']);
  });

  it('matches the selector of its own set and all shared selectors', () => {
    expect(sets.filter((set) => isIn(spec.selector.matchLabels, set.labels)).map((set) => set.id)).toEqual([id]);
    const selectors = [
      ...ofKind('Service').map((service) => service.spec.selector),
      ...ofKind('PodDisruptionBudget').map((budget) => budget.spec.selector.matchLabels),
      ...ofKind('NetworkPolicy').map((policy) => policy.spec.podSelector.matchLabels),
    ];
    expect(selectors.map((selector) => isIn(selector, labels))).toEqual([true, true, true, true]);
  });
});

it('services and the network policy use existing ports, and only members may reach the peer port', () => {
  const names = sets[0]?.container.ports.map((port) => port.name);
  const services = ofKind('Service').flatMap((service) => service.spec.ports);
  const rules = ofKind('NetworkPolicy').flatMap((policy) => policy.spec.ingress);
  const named = [...services.map((port) => port.targetPort ?? port.name), ...rules.flatMap(portsOf)];
  expect(named.filter((name) => !names?.includes(name))).toEqual([]);
  expect(rules.filter((rule) => rule.from === undefined).flatMap(portsOf)).toEqual(['clients', 'http']);
});

it('a read replica joins the voters with their settings, and stays out of their disruption budget', () => {
  const [service, , map, set] = objectsIn('kubernetes-replicas.yaml');
  const voter = must(sets[0], 'a voter');
  const { administrators, initialMembers, listen, tls } = memberConfigOf(text, '/member.yaml', '/', {
    HOSTNAME: voter.id,
  });
  const id = `${set?.metadata.name}-0`;
  const config = memberConfigOf(map?.data['member.yaml'] ?? '', '/member.yaml', '/', { HOSTNAME: id });
  expect(config).toMatchObject({ administrators, listen, tls, learner: true, rejoin: true, warnings: [] });
  expect(config.join).toEqual(initialMembers.map(({ clientAddress }) => clientAddress));
  expect(config.peerAddress).toBe(`${id}.${service?.metadata.name}:${listen.peer.port}`);
  const { metadata, spec } = must(set, 'a set').spec.template;
  expect(voter.container).toMatchObject(must(spec.containers[0], 'a container'));
  const selectors = [service?.spec.selector, ofKind('PodDisruptionBudget')[0]?.spec.selector.matchLabels];
  expect(selectors.map((selector) => isIn(must(selector, 'a selector'), metadata.labels))).toEqual([true, false]);
});

it('the Helm chart has the alerts and the version of this release', () => {
  expect(readText('cluster-configs/helm/rollcall/files/alerts.yaml')).toBe(readText('cluster-configs/alerts.yaml'));
  const version = (JSON.parse(readText('package.json')) as { version: string }).version.replace(/-dev$/, '');
  expect(parse(readText('cluster-configs/helm/rollcall/Chart.yaml'))).toMatchObject({ version, appVersion: version });
});

function portsOf({ ports }: { readonly ports: readonly Port[] }): string[] {
  return ports.map((port) => String(port.port));
}
