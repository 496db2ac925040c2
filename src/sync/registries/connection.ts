import { readFile } from 'node:fs/promises';
import { type RegistryConfig, serversIn } from '../config.ts';
import { SyncError } from '../connector.ts';

/** The addresses of a registry, and the current credentials for it. */
export interface Connection {
  readonly servers: readonly string[];
  readonly headers: Readonly<Record<string, string | string[]>>;
  readonly tls: {
    readonly ca?: string;
    readonly cert?: string;
    readonly key?: string;
    readonly servername?: string;
    readonly rejectUnauthorized?: boolean;
  };
  /** The `proxy` setting. */
  readonly proxy: string;
  readonly scope: string;
}

/** Reads the files that the configuration names. */
export async function configuredConnection(config: RegistryConfig): Promise<Connection> {
  const { ca, certificate, key, proxy, scope, serverName, url } = config;
  const tls = {
    ...(ca !== '' && { ca: await textIn(ca) }),
    ...(certificate !== '' && { cert: await textIn(certificate), key: await textIn(key) }),
    ...(serverName !== '' && { servername: serverName }),
  };
  return { servers: serversIn(url), headers: await headersOf(config), tls, proxy, scope };
}

/** The etcd and Nacos modules exchange the password for a token themselves. */
async function headersOf({ kind, passwordFile, tokenFile, user }: RegistryConfig): Promise<Connection['headers']> {
  const headers: Record<string, string> = {};
  if (user !== '' && kind !== 'etcd' && kind !== 'nacos') {
    headers['authorization'] = `Basic ${Buffer.from(`${user}:${await secretIn(passwordFile)}`).toString('base64')}`;
  }
  if (tokenFile === '') return headers;
  const token = await secretIn(tokenFile);
  return { ...headers, ...(kind === 'consul' ? { 'x-consul-token': token } : { authorization: `Bearer ${token}` }) };
}

/** Do not keep the result for long: programs such as Kubernetes rotate secrets. */
export async function secretIn(file: string): Promise<string> {
  return (await textIn(file)).trim();
}

function textIn(file: string): Promise<string> {
  return readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) => {
    throw new SyncError(`${file} cannot be read (${error.code}); correct its path or its permissions`);
  });
}
