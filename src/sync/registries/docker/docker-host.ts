// Finds the engine as the `docker` command does, except that it reads no contexts.
import { createHash } from 'node:crypto';
import { homedir } from 'node:os';
import { join } from 'node:path';
import type { Environment } from '../../../daemon/config/data-directory.ts';

interface EngineKeys {
  readonly url: string;
  readonly ca: string;
  readonly certificate: string;
  readonly key: string;
}

/** Fills the keys from DOCKER_HOST, DOCKER_TLS_VERIFY and DOCKER_CERT_PATH, unless `url` is set. */
export function engineKeys({ ca, certificate, key, url }: EngineKeys, environment: Environment): EngineKeys {
  const host = url || environment['DOCKER_HOST'] || 'unix:///var/run/docker.sock';
  if (!host.startsWith('tcp://')) return { url: host, ca, certificate, key };
  const folder = environment['DOCKER_CERT_PATH'] || join(environment['HOME'] ?? homedir(), '.docker');
  const usual = (name: string): string => (url === '' && environment['DOCKER_TLS_VERIFY'] ? join(folder, name) : '');
  const files = {
    ca: ca || usual('ca.pem'),
    certificate: certificate || usual('cert.pem'),
    key: key || usual('key.pem'),
  };
  const [scheme, port] = files.ca === '' && files.certificate === '' ? ['http', 2375] : ['https', 2376];
  const server = host.slice('tcp://'.length).replace(/\/$/, '');
  return { url: `${scheme}://${/:\d+(?:\/|$)/.test(server) ? server : `${server}:${port}`}`, ...files };
}

/** Undefined: the URL names no Unix socket. */
export function socketPathIn(url: string): string | undefined {
  return /^unix:\/\/(\/.+)$/.exec(url)?.[1];
}

/** A registry name for the host with this name or address. The prefix keeps it apart from other registries. */
export function syncNameOf(host: string): string {
  const name = `docker-${host.toLowerCase().replace(/[^a-z0-9]+/g, '-')}`.replace(/-$/, '');
  // Long names often differ only at their end.
  return name.length <= 40
    ? name
    : `${name.slice(0, 31)}-${createHash('sha256').update(host).digest('hex').slice(0, 8)}`;
}
