// Kubernetes inside a sandbox: its servers, CoreDNS, and nodes that run pods with containerd.
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { bridgeAddress, quoted, type Sandbox } from './sandbox.ts';
import { isInstalled, type TerminalCommand } from '../../kit/support/docs/terminal.ts';

const servers = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'coredns'];
const programs = [...servers, 'kubectl', 'kubelet', 'kube-proxy', 'containerd', 'ctr'];
const plugins = '/usr/lib/cni';
export const hasKubernetes = programs.every(isInstalled) && existsSync(join(plugins, 'bridge'));
export const needsKubernetes = `needs ${programs.join(', ')}, and the plugins of CNI in ${plugins}`;

const services = '10.96.0.0/24';
const alone = '--kubeconfig .kube/config --leader-elect=false --secure-port 0';

/** Afterwards, `kubectl` in the sandbox calls these servers. */
export async function startKubernetes(sandbox: Sandbox): Promise<void> {
  const controllers = 'serviceaccount,root-ca-cert-publisher,persistentvolume-binder,endpointslice,nodelifecycle';
  const workloads = 'deployment,replicaset,statefulset,job,garbagecollector,disruption,pvc-protection';
  const flags = '--authorization-mode RBAC --service-account-issuer https://kubernetes.default.svc.cluster.local';
  await startControlPlane(sandbox, `${workloads},${controllers}`, flags);
  sandbox.start(`exec kube-scheduler ${alone}`);
  sandbox.start('exec coredns');
}

/** Lets pods and the sandbox reach the addresses of Services. The sandbox is their router. Needs node 1. */
export async function routeServices(sandbox: Sandbox): Promise<void> {
  await sandbox.outputOf(`ip route add ${services} dev hosts; echo 1 > /proc/sys/net/ipv4/ip_forward`);
  // By default, it would resize the connection table of the whole machine.
  const harmless = '--conntrack-max-per-core 0 --oom-score-adj 0 --iptables-localhost-nodeports=false';
  const proxy = sandbox.start(
    `exec kube-proxy --kubeconfig .kube/config --hostname-override node-1 --masquerade-all ${harmless}`,
  );
  await sandbox.untilSucceeds('kubectl get --server https://10.96.0.1 --request-timeout 2s --raw /readyz', proxy);
}

/** Starts etcd, the API server with these further flags, and these controllers. Resolves with the API server. */
export async function startControlPlane(sandbox: Sandbox, controllers: string, flags = ''): Promise<TerminalCommand> {
  const token = randomUUID();
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const authority = join(sandbox.directory, 'certificates/apiserver.crt');
  const config = {
    clusters: [
      { name: 'test', cluster: { server: `https://${bridgeAddress}:6443`, 'certificate-authority': authority } },
    ],
    users: [{ name: 'test', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    'current-context': 'test',
  };
  await sandbox.outputOf(`
    mkdir -p .kube
    ${writing('.kube/config', config)}
    echo ${quoted(String(privateKey.export({ type: 'sec1', format: 'pem' })))} > accounts.key
    echo ${token},operator,1,system:masters > tokens.csv
    printf '. {\\n kubernetes cluster.local {\\n kubeconfig .kube/config test\\n }\\n}\\n' > Corefile`);
  sandbox.start('exec etcd');
  const server = await startApiServer(sandbox, flags);
  sandbox.start(`exec kube-controller-manager ${alone} --root-ca-file ${authority} --controllers ${controllers}`);
  return server;
}

export async function startApiServer(sandbox: Sandbox, flags = ''): Promise<TerminalCommand> {
  const server = sandbox.start(`exec kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certificates \\
    --advertise-address ${bridgeAddress} --service-cluster-ip-range ${services} --token-auth-file tokens.csv \\
    ${flags} --service-account-issuer test --service-account-key-file accounts.key \\
    --service-account-signing-key-file accounts.key --kubelet-preferred-address-types InternalIP`);
  await sandbox.untilSucceeds('kubectl get --raw /readyz && kubectl get namespace default', server);
  return server;
}

/**
 * Adds a node with one volume. Its address is 10.0.0.NUMBER.
 *
 * @param images Files as `docker save` writes them, with gzip.
 * @returns The start of a command that manages the node's images.
 */
export async function addNode(sandbox: Sandbox, number: number, images: readonly string[]): Promise<string> {
  const [name, address] = [`node-${number}`, `10.0.0.${number}`];
  const folder = join(sandbox.directory, name);
  const onNode = await sandbox.addHost(name, address);
  await sandbox.outputOf(`
    mkdir -p ${folder}/cni ${folder}/volume
    cd ${folder}
    ${writing('cni/pods.conflist', podNetwork(number))}
    ${writing('kubelet.json', kubeletConfig(folder, await sandbox.addControlGroup(name)))}
    ${writing('volume.json', volumeOf(name, name, join(folder, 'volume')))}
    echo ${quoted(containerdConfig(folder))} > containerd.toml
    ${pauseImage}`);
  const ctr = `ctr --address ${folder}/containerd.sock --namespace k8s.io images`;
  // The kubelet insists on changing settings of the kernel, so it gets copies of them.
  const node = sandbox.start(
    onNode(`
      for path in /proc/sys/kernel /proc/sys/vm; do mount --bind -o ro $path $path; done
      for path in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys \\
        kernel/keys/root_maxbytes; do
        copy=$(mktemp -p ${folder})
        cat /proc/sys/$path > $copy
        mount --bind $copy /proc/sys/$path
      done
      for path in /run /var/lib /var/log; do mount -t tmpfs none $path; done
      mount --make-rshared /
      ip link add pods type bridge
      ip address flush eth0
      ip link set eth0 master pods
      ip address add ${address}/24 dev pods
      ip link set pods up
      cd ${folder}
      containerd --config containerd.toml --log-level warn &
      for image in pause.tar.gz ${images.join(' ')}; do ${retrying(`gzip -dc $image | ${ctr} import -`)}; done
      ${retrying(`kubelet --config kubelet.json --kubeconfig ../.kube/config --node-ip ${address}`)}`),
  );
  await sandbox.untilSucceeds(`kubectl wait --for=condition=Ready node/${name}`, node);
  await sandbox.outputOf(`kubectl create -f ${folder}/volume.json`);
  return ctr;
}

/** ctr and the kubelet give up if containerd is late. On a real node, systemd starts the kubelet again too. */
function retrying(command: string): string {
  return `tries=0; until ${command}; do [ $((tries += 1)) -lt 10 ] || exit 1; sleep 1; done`;
}

export function writing(file: string, value: unknown): string {
  return `printf %s ${quoted(JSON.stringify(value))} > ${file}`;
}

/**
 * A script that makes an image of this machine's programs, since the sandbox reaches no registry. It sleeps.
 *
 * @param guests Programs of which it has only the libraries.
 */
export const makingImage = (file: string, tag: string, programs: string, guests = ''): string => `
  tar -chf layer.tar /etc/ld.so.cache ${programs} $(for program in ${programs} ${guests}; do ldd $program; done | grep -o '/[^ ]*' | sort -u)
  printf '{"architecture":"amd64","os":"linux","config":{"Entrypoint":["/usr/bin/sleep","infinity"]},
    "rootfs":{"type":"layers","diff_ids":["sha256:%.64s"]}}' "$(sha256sum layer.tar)" > config.json
  echo '[{"Config":"config.json","RepoTags":["${tag}"],"Layers":["layer.tar"]}]' > manifest.json
  tar -cf - config.json layer.tar manifest.json | gzip -1 > ${file}`;

/** Each pod has a container that only holds its namespaces. */
const pauseImage = makingImage('pause.tar.gz', 'pause:test', '/usr/bin/sleep');

function containerdConfig(folder: string): string {
  return `version = 2
    grpc.address = "${folder}/containerd.sock"
    disabled_plugins = ["io.containerd.internal.v1.opt"]
    [plugins."io.containerd.grpc.v1.cri"]
    sandbox_image = "pause:test"
    restrict_oom_score_adj = true
    cni = { bin_dir = "${plugins}", conf_dir = "${folder}/cni" }`;
}

function podNetwork(number: number): unknown {
  const range = { subnet: '10.0.0.0/24', rangeStart: `10.0.0.${number}0`, rangeEnd: `10.0.0.${number}9` };
  const routes = [{ dst: services, gw: bridgeAddress }];
  const bridge = { type: 'bridge', bridge: 'pods', ipam: { type: 'host-local', ranges: [[range]], routes } };
  return { cniVersion: '1.0.0', name: 'pods', plugins: [bridge] };
}

function kubeletConfig(folder: string, cgroupRoot: string): unknown {
  return {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    containerRuntimeEndpoint: `unix://${folder}/containerd.sock`,
    authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
    authorization: { mode: 'AlwaysAllow' },
    clusterDNS: [bridgeAddress],
    clusterDomain: 'cluster.local',
    resolvConf: '',
    cgroupRoot,
    failSwapOn: false,
    localStorageCapacityIsolation: false,
    makeIPTablesUtilChains: false,
    nodeStatusUpdateFrequency: '2s',
    // It then goes on without the rights that a machine in a container lacks.
    featureGates: { KubeletInUserNamespace: true },
  };
}

/** Adds a default storage class whose claims are bound where their pod goes, and volumes for it on these nodes. */
export async function addStorage(sandbox: Sandbox, nodes: readonly number[], volumesEach: number): Promise<void> {
  const storageClass = {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name: 'local', annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
    provisioner: 'kubernetes.io/no-provisioner',
    volumeBindingMode: 'WaitForFirstConsumer',
  };
  const volumes = nodes.flatMap((number) =>
    Array.from({ length: volumesEach }, (_, index) => [`node-${number}-${index}`, `node-${number}`] as const),
  );
  const items = volumes.map(([name, node]) => volumeOf(name, node, join(sandbox.directory, name), 'local'));
  await sandbox.outputOf(`mkdir ${volumes.map(([name]) => name).join(' ')}
    ${writing('storage.json', { apiVersion: 'v1', kind: 'List', items: [storageClass, ...items] })}
    kubectl create -f storage.json`);
}

function volumeOf(name: string, node: string, path: string, storageClassName = ''): unknown {
  const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node] }];
  const spec = {
    storageClassName,
    capacity: { storage: '10Gi' },
    accessModes: ['ReadWriteOnce'],
    local: { path },
    nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
  };
  return { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name }, spec };
}
