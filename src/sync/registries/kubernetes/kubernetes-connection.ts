import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { formatHostPort } from '../../../daemon/config/config-fields.ts';
import type { RegistryConfig } from '../../config.ts';
import { SyncError } from '../../connector.ts';
import { configuredConnection, type Connection } from '../connection.ts';
import type { KubeContext, KubeLogin } from './kubeconfig.ts';

const account = '/var/run/secrets/kubernetes.io/serviceaccount';

/** The first choice holds for the life of the process, so that `kubectl config use-context` cannot redirect a sync. */
const chosen = new WeakMap<RegistryConfig, Pick<KubeContext, 'name' | 'namespace'>>();

/** Finds the API server and the credentials: in the configuration, in a kubeconfig, or in the pod. */
export class KubernetesConnection {
  readonly #config: RegistryConfig;
  #login: KubeLogin | undefined;

  constructor(config: RegistryConfig) {
    this.#config = config;
  }

  /** Drops the credentials after the server has rejected them. */
  logOut(): void {
    this.#login = undefined;
  }

  async load(): Promise<Connection> {
    const config = this.#config;
    const paths = kubeconfigPaths(config);
    if (paths.length === 0 && config.context === '' && !chosen.has(config))
      return configuredConnection(config.url === '' ? inPod(config) : config);
    const library = await import('./kubeconfig.ts');
    const context = contextFor(config, await library.contextsIn(paths));
    const own = await configuredConnection(config);
    if (context === undefined) return own;
    if (!chosen.has(config)) chosen.set(config, context);
    const found = await (this.#login ??= new library.KubeLogin(config.environment)).connection(context);
    return {
      servers: config.url === '' ? found.servers : own.servers,
      headers: { ...found.headers, ...own.headers },
      tls: { ...found.tls, ...own.tls, ...(config.ca !== '' && { rejectUnauthorized: true }) },
      proxy: own.proxy || found.proxy,
      scope: own.scope || (config.url === '' ? (chosen.get(config)?.namespace ?? '') : ''),
    };
  }
}

function kubeconfigPaths(config: RegistryConfig): readonly string[] {
  const { certificate, context, environment, kubeconfig, tokenFile, url } = config;
  if (kubeconfig !== '') return [kubeconfig];
  const { HOME, KUBECONFIG, KUBERNETES_SERVICE_HOST, USERPROFILE } = environment;
  // In released files, an empty `url` means the pod's cluster. KUBECONFIG must not redirect their copies.
  const isOwnPod = url === '' && Boolean(KUBERNETES_SERVICE_HOST);
  if (context === '' && (isOwnPod || tokenFile !== '' || certificate !== '' || url.startsWith('http:'))) return [];
  const home = HOME ?? USERPROFILE;
  const paths = KUBECONFIG ? KUBECONFIG.split(delimiter) : home ? [join(home, '.kube', 'config')] : [];
  return paths.filter((path) => existsSync(path));
}

/** Undefined: none belongs to `url`, which must not get the credentials of another server. */
function contextFor(config: RegistryConfig, all: readonly KubeContext[]): KubeContext | undefined {
  const name = chosen.get(config)?.name ?? config.context;
  const url = config.url.replace(/\/+$/, '');
  const matching = all.filter((each) => {
    if (name !== '') return each.name === name;
    return url === '' ? each.isCurrent : each.cluster.server === url;
  });
  const found = matching.find(({ isCurrent }) => isCurrent) ?? matching[0];
  if (found !== undefined || (url !== '' && name === '' && config.kubeconfig === '')) return found;
  const what = name !== '' ? `context ${name}` : url === '' ? 'current context' : `context for ${url}`;
  const names = all.slice(0, 10).map((each) => each.name);
  const advice = all.length === 0 ? 'name its file as `kubeconfig`' : `write one of ${names.join(', ')} as \`context\``;
  throw new SyncError(`the kubeconfig has no ${what}; ${advice}`);
}

function inPod(config: RegistryConfig): RegistryConfig {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = config.environment;
  const files = { tokenFile: config.tokenFile || `${account}/token`, ca: config.ca || `${account}/ca.crt` };
  if (!host && config.tokenFile === '' && !existsSync(files.tokenFile))
    throw new SyncError(
      'there is no kubeconfig, and this is not a pod; set KUBECONFIG, or write `kubeconfig` or `url`',
    );
  const server = host ? formatHostPort({ host, port: Number(port || 443) }) : 'kubernetes.default.svc';
  return { ...config, ...files, url: `https://${server}` };
}
