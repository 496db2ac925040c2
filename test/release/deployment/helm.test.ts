// Follows helm.md with real Helm, Kubernetes and cert-manager. Each step continues where the one before has ended.
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { makeImage } from '../../../scripts/release/archives.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { eventually } from '../../kit/fixtures/waiting.ts';
import { block, canRunHelm, HelmSite, type Writer } from './helm-site.ts';
import { writing } from './kubernetes-cluster.ts';
import { makeRelease, version } from './release-files.ts';

const timeout = 900_000;
const release = new Scratch();
const image = { repository: 'rollcall', tag: version };
/** A node has the processors of this machine, which may be two. */
const resources = { requests: { cpu: '50m', memory: '256Mi' } };
const valuesIn = (text: string): Record<string, object> => parse(block(text)) as Record<string, object>;
const uids = '{.metadata.name} {.metadata.uid}';
const certifying = (id: string): string =>
  `rollcall certs member ${id}=rollcall-${id}-0.rollcall-members.registry.svc --join rollcall:7400\n`;
let site: HelmSite;
let writer: Writer;

beforeAll(async () => {
  if (canRunHelm) await makeRelease(release, [makeImage]);
}, timeout);

let hasFailed = false;
beforeEach(({ onTestFailed, skip }) => {
  if (hasFailed) skip('an earlier step has failed');
  onTestFailed(() => void (hasFailed = true));
});

describe.skipIf(!canRunHelm)('Helm 4 with `rollcall init`, in three zones', { timeout }, () => {
  beforeAll(async () => {
    hasFailed = false;
    site = await HelmSite.open(release.path, [1, 2, 3], 'helm');
    return () => site.sandbox.close();
  }, timeout);

  it('installs members that are spread, have a budget, and get only their own keys', async () => {
    const { gateway, sync, ...parts } = valuesIn('gateway:');
    await site.change({
      ...valuesIn('spread:'),
      ...valuesIn('  jwt:'),
      ...parts,
      image,
      resources,
      tls: { source: 'secrets' },
      gateway: { ...gateway, replicas: 1 },
      sync: { ...sync, replicas: 1 },
      readReplicas: [{ name: 'r1', zone: 'zone-2' }],
      notifiers: [{ name: 'shop', namespace: 'shop', slack: [{ secret: 'shop-slack' }] }],
    });
    const [install = '', status = ''] = block('helm install').split('\n');
    await site.addSchemas();
    await site.run(block('rollcall init') + certifying('r1') + block('for crt in'));
    await site.run(`for n in 1 2 3; do kubectl label node node-$n topology.kubernetes.io/zone=zone-$n; done
      kubectl create namespace shop
      echo http://10.0.0.254:8090/hook > slack-url.txt
      ${block('shop-slack --from-file')}`);
    expect(await site.run(`${install} --wait`)).not.toMatch(/warning/i);
    expect(await site.run(status)).toMatch(/^The cluster is healthy: [^]*^1 read replica: r1$/m);

    const nodes = await site.pods('{.spec.nodeName}');
    expect([nodes.slice(0, 3).toSorted(), nodes[3]]).toEqual([['node-1', 'node-2', 'node-3'], 'node-2']);
    const members = await site.run('kubectl exec rollcall-b-0 -- rollcall cluster status --output json');
    expect(members.match(/(?<="memoryBudgetBytes": ?)\d+/g)).toEqual(Array(4).fill(String(2 ** 30)));
    const own = await site.pods('{.spec.volumes[?(@.name=="tls")].projected.sources[*].secret.name}');
    expect(own).toEqual(['rollcall-a', 'rollcall-b', 'rollcall-c', 'rollcall-r1']);
    await site.expectSoon(`kubectl get pdb rollcall --output 'jsonpath={.status.disruptionsAllowed}'`, /^1$/);
  });

  it('lets a service in with the token of its account', async () => {
    site.shell += `set -a; . rollcall-cluster/clients/operator/client.env; set +a
      export ROLLCALL_SERVER=${await site.addressOf('rollcall')}:7400\n`;
    await site.run('cp $ROLLCALL_CA .');
    const spec = parse(block('serviceAccountName')) as { containers: object[] };
    const args = ['register', 'web', '--persistent', '--id', 'one', '--endpoint', 'main=http://10.0.0.254:8080'];
    const containers = [{ ...spec.containers[0], image: `rollcall:${version}`, args }];
    const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'web', namespace: 'shop' } };
    await site.run(`kubectl create serviceaccount web --namespace shop
      kubectl create token web --namespace shop --audience rollcall > web.token`);
    expect(await site.run(`rollcall ${args.join(' ')} --token-file web.token`, 4)).toContain('has no right');
    await site.run(`${block('role set web')}
      ${writing('web.json', { ...pod, spec: { ...spec, containers, restartPolicy: 'Never' } })}
      kubectl create -f web.json`);
    await site.expectSoon('rollcall resolve web', /^10\.0\.0\.254:8080$/m);
  });

  it('has a gateway, a sync, metrics and a web port that work under permissions', async () => {
    site.sandbox.start(`exec node -e 'http.createServer((_, r) => r.end("hello")).listen(8080, "10.0.0.254")'`);
    await site.expectSoon(`curl --silent http://${await site.addressOf('rollcall-gateway')}:7404/web/`, /^hello$/);

    const metadata = { name: 'pay', namespace: 'shop', labels: { 'kubernetes.io/service-name': 'pay' } };
    const slice = { apiVersion: 'discovery.k8s.io/v1', kind: 'EndpointSlice', metadata, addressType: 'IPv4' };
    await site.run(`${writing('pay.json', { ...slice, ports: [{ port: 81 }], endpoints: [{ addresses: ['10.0.0.254'] }] })}
      kubectl create -f pay.json`);
    await site.expectSoon('rollcall resolve pay', /^10\.0\.0\.254:81$/m);
    await site.expectSoon('rollcall sync status', / current/);

    const connect = `--connect-to ::${await site.addressOf('rollcall')}:7403 --cacert ca.crt`;
    const curl = `curl --silent ${connect} --write-out ' %{http_code}' https://localhost`;
    const asPrometheus = await site.run(`cat rollcall-cluster/clients/rollcall-prometheus/client.[ck]* > prometheus.pem
      ${curl}/metrics/services --cert prometheus.pem
      rollcall config set no x --certificate prometheus.pem --key prometheus.pem || true`);
    expect(asPrometheus).toMatch(/^rollcall_service_instances{.*"web"} 1$[^]* 200.*has no right/m);
    expect(await site.run(`${curl}/metrics/services`)).toMatch(/ 401$/);
    const browser = (host: string): Promise<string> =>
      site.run(`${curl}/ui/ --header 'Host: ${host}' --header 'Origin: https://${host}' --header 'Sec-Fetch-Mode: cors'
        ${curl}/v1/status/leader --header 'Host: ${host}' --header 'Origin: https://${host}' --cert prometheus.pem`);
    expect(await browser('rollcall.example.com')).toMatch(/ 200.* 200$/s);
    expect(await browser('other.example.com')).not.toMatch(/ 200$/);
  });

  it('has a notifier that reports a service of its namespace', async () => {
    const chat = 'http.createServer((q, r) => q.on("end", () => r.end("ok")).pipe(fs.createWriteStream("chat")))';
    site.sandbox.start(`exec node -e '${chat}.listen(8090, "10.0.0.254")'`);
    await site.run('rollcall register cart --id one --namespace shop --endpoint main=http://10.0.0.254:81 --ttl 5s');
    await eventually(async () => expect(await site.run('cat chat || true')).toContain('shop/cart'), 180_000);
    await site.run('rollcall drain cart --namespace shop --all --force');
  });

  it('upgrades one pod at a time, and no write fails', async () => {
    writer = await site.startWriter();
    const before = await site.pods(uids);
    const off = { enabled: false };
    const values = { config: { clusterName: 'dc1' }, gateway: off, sync: off, notifiers: [] };
    expect(await site.mostMissingDuring(() => site.upgrade(values))).toBe(1);
    const after = await site.pods(uids);
    expect(after.filter((pod) => before.includes(pod))).toEqual([]);
    expect([await writer.lost(), writer.failures]).toEqual([[], []]);
    expect((await site.run('rollcall role list')).match(/^helm-\w+/gm)).toEqual(['helm-prometheus']);
    await site.upgrade({});
    expect(await site.pods(uids)).toEqual(after);
  });

  it('changes nothing for a missing image or an invalid configuration', async () => {
    const state = `kubectl get statefulsets --output 'jsonpath={.items[*].metadata.generation}'`;
    const before = await site.run(state);
    await site.run(`${block('helm upgrade').trim()} --set image.tag=absent,image.pullPolicy=Never --timeout 10s`, 1);
    expect(await site.failedUpgrade({ config: { log: { levle: 'debug' } } }, 'check')).toContain('log.levle');
    expect(await site.run(state)).toBe(before);
  });

  it('stops after one pod that fails, and a rollback repairs it', async () => {
    const before = await site.pods(uids);
    // Only a start reveals that this port is taken.
    const log = await site.failedUpgrade({ config: { listen: { dns: '0.0.0.0:7402' } } }, 'rollout');
    expect(log).toMatch(/pod rollcall-[abc]-0 keeps failing: [^]*7402/);
    await site.run('helm rollback rollcall 3 --timeout 5m');
    expect((await site.pods(uids)).filter((pod) => !before.includes(pod))).toHaveLength(1);
    await site.expectHealthy(4);
    expect([await writer.lost(), writer.failures]).toEqual([[], []]);
  });

  it('drops a read replica only after its removal', async () => {
    expect(await site.failedUpgrade({ readReplicas: [] }, 'check')).toContain('rollcall cluster remove r1');
    await site.run('rollcall cluster remove r1');
    await site.upgrade({ readReplicas: [] });
    await site.expectHealthy(3);
  });

  it('grows from three to five, and refuses three again', async () => {
    await site.run(certifying('d') + certifying('e') + block('for crt in'));
    const values = { members: 5, spread: { zones: 'required' } };
    expect(await site.mostMissingDuring(() => site.upgrade(values))).toBe(1);
    await site.expectHealthy(5);
    expect((await site.run('rollcall cluster members')).match(/ voter /g)).toHaveLength(5);
    const before = await site.pods(uids);
    expect(await site.failedUpgrade({ members: 3 }, 'check')).toContain('the values leave out d, e');
    await site.run('helm rollback rollcall 3 --timeout 5m', 1);
    await site.run(block('status=pending-rollback'));
    await site.upgrade({ members: 5 });
    expect(await site.pods(uids)).toEqual(before);
    expect([await writer.lost(), writer.failures]).toEqual([[], []]);
  });

  it('replaces a member that has lost its volume', async () => {
    await site.run(block('kubectl delete pvc/data'));
    await site.expectSoon('rollcall cluster members', /^b +voter .*\nc\.[0-9a-f]{8} +voter /m);
    await site.expectHealthy(5);
    expect([await writer.lost(), writer.failures]).toEqual([[], []]);
  });

  it('restores a backup, and loses only later writes', async () => {
    const saved = writer.acknowledged;
    await site.run(block('snapshot save'));
    await writer.progress();
    await site.run(block('repair.member=a'));
    const stopped = writer.acknowledged;
    expect(await site.run('kubectl exec rollcall-repair-a -- ls /var/backups/rollcall')).toMatch(/^a-.*\.rollcall$/m);
    await site.run(block('snapshot restore') + block('rollcall/volume=data'));
    await site.expectHealthy(5);
    const lost = await writer.lost();
    expect(lost).toContain(stopped.at(-1));
    expect(lost.filter((key) => saved.includes(key) || !stopped.includes(key))).toEqual([]);
  });

  it('shrinks after the removal, and never uses the removed ids again', async () => {
    const [lost, failures] = [await writer.lost(), writer.failures];
    await site.run(block('cluster remove e'));
    expect(await site.failedUpgrade({}, 'check')).toContain('the values have d, e, which the cluster has removed');
    await site.upgrade({ members: 3 });
    await site.expectHealthy(3);
    expect([await writer.lost(), writer.failures]).toEqual([lost, failures]);
  });
});

describe.skipIf(!canRunHelm)('Helm 3 with cert-manager, on one node, with any user id', { timeout }, () => {
  beforeAll(async () => {
    hasFailed = false;
    site = await HelmSite.open(release.path, [1], 'helm3');
    return () => site.sandbox.close();
  }, timeout);

  it('installs one member', async () => {
    const podSecurityContext = { runAsUser: 1_000_680_000, runAsGroup: 0, fsGroup: 1_000_680_000 };
    await site.change({ image, resources, podSecurityContext, members: 1, prometheus: { enabled: true } });
    const [install = '', status = ''] = block('helm install').split('\n');
    expect(await site.run(install, 1)).toContain('this cluster has no cert-manager');
    await site.addSchemas();
    site.startCertManager();
    expect(await site.run(`${install} --wait\n${status}`)).toContain('its only member answers');
    const keys = await site.pods('{.spec.volumes[*].projected.sources[*].secret.items[*].key}');
    expect(keys).toEqual(['tls.crt tls.key ca.crt ca.crt issuer.pem']);
  });

  it('lets the administrator in, and grows to three', async () => {
    const forward = site.sandbox.start('exec kubectl port-forward service/rollcall 7400 7403');
    await forward.until('it to listen', () => forward.output.includes('7403'));
    expect(await site.run(block('umask'))).toContain('cert:operator');
    await forward.end();
    site.shell += `${block('umask')
      .match(/^export .*\n/gm)
      ?.join('')}`;
    site.shell += `export ROLLCALL_SERVER=${await site.addressOf('rollcall')}:7400\n`;

    writer = await site.startWriter();
    await site.upgrade({ members: 3 }, '--atomic');
    await site.expectHealthy(3);
    expect([await writer.lost(), writer.failures]).toEqual([[], []]);
  });

  it('uses renewed certificates without a restart', async () => {
    const state = `${uids} {.status.containerStatuses[0].restartCount}`;
    const [before, failures] = [await site.pods(state), writer.failures];
    await site.upgrade({ tls: { certManager: { duration: '1000h' } } });
    for (const id of ['a', 'b', 'c']) {
      // A change of the pod makes the kubelet read its Secrets sooner.
      const touch = `kubectl annotate --overwrite pod rollcall-${id}-0 test=$(date +%s)`;
      await site.expectSoon(`${touch}; kubectl logs rollcall-${id}-0`, /uses renewed certificates/);
    }
    await site.expectHealthy(3);
    await writer.progress();
    expect([await site.pods(state), writer.failures]).toEqual([before, failures]);
  });

  it('goes back by itself with --atomic', async () => {
    const before = await site.pods(uids);
    const output = await site.run(`${block('helm upgrade').trim()} --atomic --set config.listen.dns=0.0.0.0:7402`, 1);
    expect(output).toContain('has been rolled back');
    expect((await site.pods(uids)).filter((pod) => !before.includes(pod))).toHaveLength(1);
    await site.expectHealthy(3);
  });

  it('adds volumes for backups once the StatefulSets are deleted', async () => {
    const backup = { enabled: true };
    expect(await site.failedUpgrade({ backup }, 'check')).toContain('--cascade=orphan rollcall-a rollcall-b');
    await site.run(block('--cascade=orphan'));
    expect(await site.mostMissingDuring(() => site.upgrade({ backup }))).toBe(1);
    await site.expectSoon('ls node-1-*', /^c-.*\.rollcall$/m);
    expect([await writer.lost(), writer.failures]).toEqual([[], []]);
  });

  it('keeps the data when it is uninstalled and installed again', async () => {
    await site.run(`helm uninstall rollcall\n${block('helm install')}`);
    await site.expectHealthy(3);
    site.shell += `export ROLLCALL_SERVER=${await site.addressOf('rollcall')}:7400\n`;
    expect(await writer.missing(writer.acknowledged)).toEqual([]);
  });
});
