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
import * as z from 'zod';
import type { Environment } from '../../../daemon/config/data-directory.ts';
import { SyncError } from '../../connector.ts';
import { type Connection, secretIn } from '../connection.ts';
import { maybeList, maybeText } from '../fields.ts';

const pluginMsMax = 60_000;
const pluginExtension = 'client.authentication.k8s.io/exec';

/** The fields of a user that the library's parser drops. */
const moreOfUser = z.object({
  tokenFile: maybeText,
  'as-uid': z.coerce.string().nullish(),
  'as-groups': maybeList(z.coerce.string()),
  'as-user-extra': z.record(z.string(), maybeList(z.coerce.string())).nullish(),
});

/** Paths are relative to the file of their entry. */
type Located<Entry> = Entry & { readonly folder: string };

export interface KubeContext {
  readonly name: string;
  readonly isCurrent: boolean;
  readonly namespace: string;
  readonly cluster: Located<Cluster & { readonly pluginConfig: unknown }>;
  readonly user: Located<User & z.output<typeof moreOfUser>> | undefined;
}

interface KubeconfigFile {
  readonly 'current-context'?: string;
  readonly clusters?: readonly {
    readonly name?: string;
    readonly cluster?: { readonly extensions?: readonly { readonly name?: string; readonly extension?: unknown }[] };
  }[];
  readonly contexts?: unknown;
  readonly users?: readonly { readonly user?: unknown }[];
}

type Credentials = Readonly<Partial<Record<'authorization' | 'cert' | 'key', string | undefined>>>;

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
    const file = (parse(text, { prettyErrors: false, logLevel: 'error' }) ?? {}) as KubeconfigFile;
    const pluginConfigOf = (cluster: Cluster): unknown => {
      const extensions = file.clusters?.find(({ name }) => name === cluster.name)?.cluster?.extensions;
      return extensions?.find(({ name }) => name === pluginExtension)?.extension;
    };
    return {
      current: file['current-context'],
      contexts: newContexts(file.contexts, options),
      clusters: newClusters(file.clusters, options).map((each) => ({
        ...each,
        folder,
        pluginConfig: pluginConfigOf(each),
      })),
      users: newUsers(file.users).map((each, i) => ({
        ...each,
        folder,
        ...moreOfUser.parse(file.users?.[i]?.user ?? {}),
      })),
    };
  } catch {
    // The parser's error may quote the file, which has secrets.
    throw new SyncError(`${path} is not a valid kubeconfig; \`kubectl config view\` shows the mistake`);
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
    const own = await credentialsOf(context);
    // As in kubectl, a plugin runs only for a user without other credentials.
    const { authorization, cert, key } =
      own.authorization || (own.cert && own.key) ? own : await this.#runPlugin(context, ca);
    return {
      servers: [cluster.server.includes('://') ? cluster.server : `https://${cluster.server}`],
      headers: {
        ...(authorization && { authorization }),
        ...impersonationOf(context),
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

  async #runPlugin({ cluster, user }: KubeContext, ca: string): Promise<Credentials> {
    const issued: { cert?: string; key?: string; headers?: Record<string, string> } = {};
    if (!user?.exec) return {};
    const { apiVersion, command = '', env: variables, provideClusterInfo } = user.exec as Plugin;
    const info = {
      server: cluster.server,
      'tls-server-name': cluster.tlsServerName,
      'insecure-skip-tls-verify': cluster.skipTLSVerify,
      'proxy-url': cluster.proxyUrl,
      config: cluster.pluginConfig,
      'certificate-authority-data': Buffer.from(ca).toString('base64'),
    };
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
    const cache = this.#plugins['tokenCache'] as Record<string, { status: { expirationTimestamp?: string } } | null>;
    await this.#plugins.applyAuthentication(user, issued).catch((error: Error) => {
      // The library also caches invalid output.
      cache[user.name] = null;
      const isOfOutput = error instanceof SyntaxError || error instanceof TypeError;
      const detail = isOfOutput ? 'it has printed no ExecCredential' : error.message.trim().slice(0, 200);
      throw new SyncError(`the kubeconfig's plugin ${command} has failed: ${detail}; check that kubectl can log in`);
    });
    // A credential without expiry is valid until the server rejects it, but the library treats it as expired.
    const cached = cache[user.name];
    if (cached) cached.status.expirationTimestamp ??= '9999-01-01T00:00:00Z';
    return { authorization: issued.headers?.['Authorization'], cert: issued.cert, key: issued.key };
  }
}

function impersonationOf({ user }: KubeContext): Connection['headers'] {
  if (!user?.impersonateUser) return {};
  const extras = Object.entries(user['as-user-extra'] ?? {});
  return {
    'impersonate-user': user.impersonateUser,
    'impersonate-group': user['as-groups'],
    ...(user['as-uid'] && { 'impersonate-uid': user['as-uid'] }),
    ...Object.fromEntries(extras.map(([name, values]) => [`impersonate-extra-${encodeURIComponent(name)}`, values])),
  };
}

async function credentialsOf(context: KubeContext): Promise<Credentials> {
  const { user } = context;
  return {
    authorization: await authorizationOf(context),
    cert: user && (await pemOf(user.certData, user.certFile, user.folder)),
    key: user && (await pemOf(user.keyData, user.keyFile, user.folder)),
  };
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
