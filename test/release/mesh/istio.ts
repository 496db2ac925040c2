// istiod and its callers inside a sandbox. `.ci/install mesh` builds it.
import { join } from 'node:path';
import { root } from '../../kit/project/project.ts';
import { startControlPlane } from '../deployment/kubernetes-cluster.ts';
import { bridgeAddress, quoted } from '../deployment/sandbox.ts';
import type { Site } from '../sync/site.ts';

const build = join(import.meta.dirname, 'istio/build');
const xdsPort = 15_010;

function nodeOf(name: string, metadata: object): object {
  const id = `sidecar~${bridgeAddress}~${name}.default~default.svc.cluster.local`;
  return { id, cluster: name, metadata: { NAMESPACE: 'default', ISTIO_VERSION: '1.31.0', ...metadata } };
}

export async function startIstio(site: Site): Promise<void> {
  const { sandbox } = site;
  await startControlPlane(sandbox, 'serviceaccount');
  // Without Istio's agent, callers have no certificates.
  await sandbox.outputOf(`
    kubectl create namespace istio-system
    kubectl create -f ${build}/schemas.yaml
    echo 'enableAutoMtls: false' > mesh.yaml`);
  // The first setting stops the probes for cloud metadata. Plain Envoy lacks the filters of the last two.
  const settings = `CLOUD_PLATFORM=none POD_NAMESPACE=istio-system INJECT_ENABLED=false VALIDATION_WEBHOOK_CONFIG_NAME= \\
    PILOT_ENABLE_METADATA_EXCHANGE=false PILOT_ENABLE_ALPN_FILTER=false`;
  const istiod = await site.start(
    `env ${settings} ${build}/pilot-discovery discovery --kubeconfig .kube/config --meshConfig mesh.yaml \\
      --httpAddr 127.0.0.1:15014 --grpcAddr 127.0.0.1:${xdsPort} --httpsAddr= --secureGRPCAddr= --monitoringAddr= \\
      --ctrlz_port 0`,
    'starting gRPC discovery service',
  );
  await sandbox.untilSucceeds('curl -sSf 127.0.0.1:15014/ready', istiod);
}

/**
 * Starts Envoy as a sidecar.
 *
 * @param mode With `NONE`, it listens on 127.0.0.1 at the services' ports. With `REDIRECT`, as in a pod, only its
 * configuration is of use, since its inbound listener waits for a certificate.
 */
export async function startSidecar(site: Site, mode: 'NONE' | 'REDIRECT', adminPort: number): Promise<void> {
  const at = (port: number): object => ({ address: { socket_address: { address: '127.0.0.1', port_value: port } } });
  const istiod = {
    name: 'istiod',
    http2_protocol_options: {},
    load_assignment: { cluster_name: 'istiod', endpoints: [{ lb_endpoints: [{ endpoint: at(xdsPort) }] }] },
  };
  const config = {
    node: nodeOf(`envoy-${adminPort}`, { INTERCEPTION_MODE: mode }),
    admin: at(adminPort),
    static_resources: { clusters: [istiod] },
    dynamic_resources: {
      ads_config: { api_type: 'GRPC', grpc_services: [{ envoy_grpc: { cluster_name: 'istiod' } }] },
      cds_config: { ads: {} },
      lds_config: { ads: {} },
    },
  };
  const command = `envoy --disable-hot-restart --concurrency 1 --config-yaml ${quoted(JSON.stringify(config))}`;
  await site.start(command, mode === 'NONE' ? 'starting workers' : 'lds: add');
}

/** The command of a caller behind the sidecar; see calls.ts. */
export function sidecarCaller(host: string): string {
  return `sh -c 'for turn in $(seq 10000); do name=$(curl -sSf -m 20 -H "Host: ${host}" 127.0.0.1 2>&1) &&
    echo "called $name" || echo "call failed: $name"; sleep 0.1; done'`;
}

const python = `${root}/clients/python/.venv/bin/python ${import.meta.dirname}/istio/names.py`;

/** The command of a gRPC server that responds with its name. */
export function grpcServer(name: string, port: number): string {
  return `${python} serve ${name} ${port}`;
}

/** The command of a gRPC caller, which is proxyless for a target with `xds:`. Other calls pass the sidecar. */
export function grpcCaller(target: string): string {
  const server = {
    server_uri: `127.0.0.1:${xdsPort}`,
    channel_creds: [{ type: 'insecure' }],
    server_features: ['xds_v3'],
  };
  const bootstrap = { xds_servers: [server], node: nodeOf('grpc', { GENERATOR: 'grpc' }) };
  return `env GRPC_XDS_BOOTSTRAP_CONFIG=${quoted(JSON.stringify(bootstrap))} ${python} call ${target}`;
}
