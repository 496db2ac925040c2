// A real OpenID Connect provider, three members with TLS, and a proxy that serves their web UI below a path.
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import type { RequestListener } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import { Provider } from 'oidc-provider';
import type { Page } from 'playwright-core';
import { ClusterFolder } from '../../../src/cli/serve/cluster-folder.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { tlsConfigurationOf } from '../../kit/cluster/tls-files.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';

/** Short, so that tests see several renewals. */
const idTokenSeconds = 8;

async function urlOf(listener: RequestListener): Promise<string> {
  return `http://127.0.0.1:${await serveHttp(listener)}`;
}

/** As nginx by default, it replaces the Host header and checks no certificate. Each request goes to the next member. */
function proxyTo(ports: () => readonly (number | undefined)[]): RequestListener {
  let count = 0;
  return (incoming, response) => {
    const { host: _, ...headers } = incoming.headers;
    const [path, port] = [incoming.url?.replace(/^\/rollcall/, ''), ports()[count++ % ports().length]];
    const outgoing = request(
      { host: '127.0.0.1', port, path, headers, method: incoming.method, rejectUnauthorized: false },
      (reply) => reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers)),
    );
    incoming.pipe(outgoing.on('error', () => response.destroy()));
    response.on('close', () => outgoing.destroy());
  };
}

export async function startCompany() {
  const scratch = new Scratch();
  const members = await planMembers(3, true);
  const [callbackPort = 0] = await freePorts(1);
  /** By account; absent: blocked. */
  const groups = new Map<string, string[]>();
  const outage = { isOn: false, onToken: (): void => undefined };
  const running = () => members.filter(({ id }) => cluster.isRunning(id));
  const proxyUrl = await urlOf(proxyTo(() => running().map(({ web }) => web)));
  const issuer = await urlOf((incoming, response) => {
    if (incoming.url === '/token') outage.onToken();
    return outage.isOn ? incoming.socket.destroy() : provider(incoming, response);
  });
  const ui = `${proxyUrl}/rollcall/ui/`;
  // By its default, name and groups are only in the user info.
  const provider = new Provider(issuer, {
    clients: [
      {
        client_id: 'rollcall',
        client_secret: 'a secret+',
        grant_types: ['authorization_code', 'refresh_token'],
        redirect_uris: [ui, `http://localhost:${callbackPort}/callback`],
      },
    ],
    claims: { email: ['email', 'email_verified'], groups: ['groups'] },
    findAccount: (_context: unknown, accountId: string) =>
      groups.has(accountId)
        ? {
            accountId,
            claims: () => ({
              sub: accountId,
              email: `${accountId}@example.com`,
              email_verified: true,
              groups: groups.get(accountId),
            }),
          }
        : undefined,
    rotateRefreshToken: true,
    ttl: { IdToken: idTokenSeconds },
  }).callback();

  writeFileSync(scratch.file('login.key'), `${randomBytes(32).toString('base64')}\n`);
  writeFileSync(scratch.file('client.secret'), 'a secret+\n');
  const oidc = { issuer, clientId: 'rollcall', clientSecretFile: 'client.secret', keyFile: 'login.key' };
  const auth = {
    enforce: true,
    administrators: ['cert:operator', 'group:platform'],
    oidc: { ...oidc, parameters: { prompt: 'consent' } },
  };
  const folder = new ClusterFolder(scratch.file('cluster'), Date.now());
  await folder.addAuthorities();
  const settings = new Map<string, string>();
  for (const member of members) {
    const rest = `  localPlaintext: false\nauth: ${JSON.stringify(auth)}\naudit: {file: audit-${member.id}.jsonl}\n`;
    settings.set(member.id, (await tlsConfigurationOf(folder, member)) + rest);
  }
  const cluster: Cluster = new Cluster({
    directory: scratch.path,
    members,
    configuration: (id) => settings.get(id) ?? '',
  });
  cleanUp(() => cluster.stop());
  cluster.startAll();
  const at = await folder.addClient('operator', []);
  const place = ['--server', cluster.clientAddresses.join(','), '--ca', join(at, 'ca.crt')];
  const certificate = ['--certificate', join(at, 'client.crt'), '--key', join(at, 'client.key')];
  const operator = (...args: string[]) => cli(...args, ...place, ...certificate, '--timeout', '60s');
  return { callbackPort, certificate, cluster, groups, issuer, operator, outage, place, scratch, ui };
}

/** Fills in the provider's own pages. */
export async function enter(page: Page, account: string): Promise<void> {
  await page.locator('[name=login]').fill(account);
  await page.locator('[name=password]').fill('any');
  await page.getByRole('button', { name: 'Sign-in' }).click();
  await page.getByRole('button', { name: 'Continue' }).click();
}
