// Reads kubeconfig files with the parsers and the plugin runner of the official client. Its `KubeConfig` would bundle
// the whole generated API, and rejects files that kubectl merges.
import { spawn } from 'node:child_process';
import { dirname, resolve } from 'node:path';
import {
  type Cluster,
  newClusters,
  newContexts,
  newUsers,
  type User,
} from '@kubernetes/client-node/dist/config_types.js';
import { ExecAuth } from '@kubernetes/client-node/dist/exec_auth.js';
import { parse } from 'yaml';
import type { Environment } from '../../daemon/config/data-directory.ts';
import { SyncError } from '../connector.ts';
import { type Connection, secretIn } from './connection.ts';

const pluginMsMax = 60_000;

/** Paths are relative to the file of their entry. */
type Located<Entry> = Entry & { readonly folder: string };

export interface KubeContext {
  readonly name: string;
  readonly isCurrent: boolean;
  readonly namespace: string;
  readonly cluster: Located<Cluster>;
  readonly user: Located<User & { readonly tokenFile: string | undefined }> | undefined;
}

interface KubeconfigFile {
  readonly 'current-context'?: string;
  readonly clusters?: unknown;
  readonly contexts?: unknown;
  readonly users?: readonly { readonly user?: { readonly tokenFile?: string } }[];
}

interface Plugin {
  readonly command?: string;
  readonly apiVersion?: string;
  readonly env?: readonly { readonly name: string; readonly value: string }[];
  readonly provideClusterInfo?: boolean;
}

/** As in kubectl, the first file that defines a name decides. */
export async function contextsIn(paths: readonly string[]): Promise<readonly KubeContext[]> {
  const files = await Promise.all(paths.map(entriesIn));
  const current = files.find((file) => file.current)?.current;
  const [clusters, users] = [files.flatMap((file) => file.clusters), files.flatMap((file) => file.users)];
  return files
    .flatMap((file) => file.contexts)
    .flatMap((context) => {
      const { name, namespace = '' } = context;
      const cluster = clusters.find((each) => each.name === context.cluster);
      const user = users.find((each) => each.name === context.user);
      return cluster === undefined ? [] : { name, isCurrent: name === current, namespace, cluster, user };
    });
}

async function entriesIn(path: string) {
  const text = await secretIn(path);
  const folder = dirname(resolve(path));
  const options = { onInvalidEntry: 'filter' } as const;
  try {
    // Detailed errors would quote the file, which has secrets.
    const file = (parse(text, { prettyErrors: false, logLevel: 'error' }) ?? {}) as KubeconfigFile;
    return {
      current: file['current-context'],
      contexts: newContexts(file.contexts, options),
      clusters: newClusters(file.clusters, options).map((each) => ({ ...each, folder })),
      users: newUsers(file.users).map((each, i) => ({ ...each, folder, tokenFile: file.users?.[i]?.user?.tokenFile })),
    };
  } catch (cause) {
    throw new SyncError(`${path} is not a valid kubeconfig; \`kubectl config view\` shows the mistake`, { cause });
  }
}

/** Obtains the credentials of a context. Keeps those of a plugin until they expire. */
export class KubeLogin {
  readonly #environment: Environment;
  readonly #plugins = new ExecAuth();

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  async connection(context: KubeContext): Promise<Connection> {
    const { cluster, namespace, user } = context;
    if (user?.authProvider) {
      throw new SyncError(`the user ${user.name} of the kubeconfig has an \`auth-provider\`; use an \`exec\` plugin`);
    }
    const ca = await pemOf(cluster.caData, cluster.caFile, cluster.folder);
    const issued = await this.#runPlugin(context, ca);
    const cert = issued.cert ?? (user && (await pemOf(user.certData, user.certFile, user.folder)));
    const key = issued.key ?? (user && (await pemOf(user.keyData, user.keyFile, user.folder)));
    const authorization = issued.headers?.['Authorization'] ?? (await authorizationOf(context));
    return {
      servers: [cluster.server.includes('://') ? cluster.server : `https://${cluster.server}`],
      headers: {
        ...(authorization && { authorization }),
        ...(user?.impersonateUser && { 'impersonate-user': user.impersonateUser }),
      },
      tls: {
        ...(ca && { ca }),
        ...(cert && key && { cert, key }),
        ...(cluster.tlsServerName && { servername: cluster.tlsServerName }),
        ...(cluster.skipTLSVerify && { rejectUnauthorized: false }),
      },
      proxy: cluster.proxyUrl ?? '',
      scope: namespace,
    };
  }

  async #runPlugin({ cluster, user }: KubeContext, ca: string) {
    const issued: { cert?: string; key?: string; headers?: Record<string, string> } = {};
    if (!user?.exec) return issued;
    const { apiVersion, command = '', env: variables, provideClusterInfo } = user.exec as Plugin;
    const info = { server: cluster.server, 'certificate-authority-data': Buffer.from(ca).toString('base64') };
    const spec = { interactive: false, ...(provideClusterInfo && { cluster: info }) };
    const env = {
      ...this.#environment,
      ...Object.fromEntries((variables ?? []).map(({ name, value }) => [name, value])),
      KUBERNETES_EXEC_INFO: JSON.stringify({ apiVersion, kind: 'ExecCredential', spec }),
    };
    const program = command.includes('/') ? resolve(user.folder, command) : command;
    // By itself, the library would wait for ever for a plugin that prompts.
    this.#plugins['execFn'] = (_: string, args: readonly string[] | null) =>
      spawn(program, args ?? [], { env, stdio: ['ignore', 'pipe', 'pipe'], signal: AbortSignal.timeout(pluginMsMax) });
    await this.#plugins.applyAuthentication(user, issued).catch((error: Error) => {
      const isOfOutput = error instanceof SyntaxError || error instanceof TypeError;
      const detail = isOfOutput ? 'it has printed no ExecCredential' : error.message.trim().slice(0, 200);
      throw new SyncError(`the kubeconfig's plugin ${command} has failed: ${detail}; check that kubectl can log in`);
    });
    return issued;
  }
}

async function authorizationOf({ user }: KubeContext): Promise<string> {
  const token = user?.tokenFile ? await secretIn(resolve(user.folder, user.tokenFile)) : user?.token;
  if (token) return `Bearer ${token}`;
  return user?.username ? `Basic ${Buffer.from(`${user.username}:${user.password}`).toString('base64')}` : '';
}

async function pemOf(data: string | undefined, file: string | undefined, folder: string): Promise<string> {
  if (data) return Buffer.from(data, 'base64').toString();
  return file ? secretIn(resolve(folder, file)) : '';
}
