// Each test passes its own environment, so none reads the kubeconfig or the variables of this machine.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import type { TLSSocket } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import * as z from 'zod';
import type { Environment } from '../../../src/daemon/config/data-directory.ts';
import { KubernetesConnection } from '../../../src/sync/registries/kubernetes/kubernetes-connection.ts';
import { RemoteHttp } from '../../../src/sync/registries/remote-http.ts';
import { registry, secretFile } from '../../kit/support/sync/helpers.ts';
import { serveTls } from '../../kit/support/sync/tls-server.ts';

const { signal } = new AbortController();
const configOf = (fields: object, environment: Environment) => ({
  ...registry({ kind: 'kubernetes', url: '', ...fields }),
  environment,
});

/** The server responds with the credentials that it got. */
async function cluster(more: object = {}) {
  const server = await serveTls('api.test', ({ headers: { authorization }, headersDistinct, socket }) => {
    const impersonation = Object.entries(headersDistinct).filter(([name]) => name.startsWith('impersonate-'));
    if (impersonation.length > 0) return JSON.stringify(Object.fromEntries(impersonation));
    if (authorization?.includes('revoked')) return undefined;
    return (socket as TLSSocket).authorized ? 'certificate' : (authorization ?? 'anonymous');
  });
  const fields = { server: server.url, 'certificate-authority-data': btoa(server.ca), 'tls-server-name': 'api.test' };
  const kubeconfig = (user: object, current: string = 'prod'): string =>
    JSON.stringify({
      'current-context': current,
      clusters: [{ name: 'one', cluster: { ...fields, ...more } }],
      contexts: ['prod', 'staging'].map((name) => ({ name, context: { cluster: 'one', user: name, namespace: name } })),
      users: [
        { name: 'prod', user },
        { name: 'staging', user: { token: 'staging' } },
      ],
    });
  return { ...server, kubeconfig };
}

async function identity(fields: object, environment: Environment = {}): Promise<string> {
  const http = new RemoteHttp(configOf(fields, environment));
  onTestFinished(() => http.close());
  return (await http.json({ path: '/', signal }, z.string())).value;
}

it('merges the files of KUBECONFIG, and uses the current or the named context', async () => {
  const { kubeconfig } = await cluster();
  const files = [`\ufeff${kubeconfig({ token: 'first' })}\r`, kubeconfig({ token: 'second' }, 'staging')].map(
    secretFile,
  );
  const environment = { KUBECONFIG: [`${files[0]}.absent`, ...files].join(delimiter) };
  expect(await identity({}, environment)).toBe('Bearer first');
  expect(await identity({ context: 'staging' }, environment)).toBe('Bearer staging');
  await expect(identity({ context: 'dev' }, environment)).rejects.toThrow('no context dev; write one of prod, staging');
});

it('reads ~/.kube/config, with files relative to it', async () => {
  const { cert, key, kubeconfig } = await cluster();
  const HOME = dirname(secretFile(key));
  mkdirSync(join(HOME, '.kube'));
  const file = join(HOME, '.kube/config');
  writeFileSync(file, kubeconfig({ 'client-certificate-data': btoa(cert), 'client-key': '../secret' }));
  expect(await identity({}, { HOME })).toBe('certificate');
  writeFileSync(file, kubeconfig({ tokenFile: secretFile('rotated') }));
  expect(await identity({}, { HOME })).toBe('Bearer rotated');
});

it('sends the credentials of a context only to its own server', async () => {
  const [own, other] = [await cluster(), await cluster()];
  const environment = { KUBECONFIG: secretFile(own.kubeconfig({ token: 'own' })) };
  expect(await identity({ url: own.url }, environment)).toBe('Bearer own');
  const fields = { url: other.url, ca: secretFile(other.ca), serverName: 'api.test' };
  expect(await identity(fields, environment)).toBe('anonymous');
});

it('keeps its context and namespace when the current one changes', async () => {
  const { kubeconfig } = await cluster();
  const config = configOf({ kubeconfig: secretFile(kubeconfig({ token: 'old' })) }, {});
  await new KubernetesConnection(config).load();
  writeFileSync(config.kubeconfig, kubeconfig({ token: 'new' }, 'staging'));
  const { headers, scope } = await new KubernetesConnection(config).load();
  expect([scope, headers]).toEqual(['prod', { authorization: 'Bearer new' }]);
});

it('runs an exec plugin, and again after its token was rejected', async () => {
  const { kubeconfig } = await cluster();
  const script = `cat; echo "$KUBERNETES_EXEC_INFO" | grep -q '"interactive":false'
    printf '{"status":{"token":"%s","expirationTimestamp":"2999-01-01T00:00:00Z"}}' $(cat $FILE); echo fresh > $FILE`;
  const exec = { command: '/bin/sh', args: ['-ec', script], env: [{ name: 'FILE', value: secretFile('revoked') }] };
  expect(await identity({ kubeconfig: secretFile(kubeconfig({ exec })) })).toBe('Bearer fresh');
});

it("gives a plugin the cluster's settings, and keeps a credential without expiry", async () => {
  const extensions = [{ name: 'client.authentication.k8s.io/exec', extension: { audience: 'shop' } }];
  const { kubeconfig } = await cluster({ extensions });
  const log = secretFile('');
  const script = `echo "$KUBERNETES_EXEC_INFO" >> ${log}; echo '{"status":{"token":"issued"}}'`;
  const exec = { command: '/bin/sh', args: ['-ec', script], provideClusterInfo: true };
  const connection = new KubernetesConnection(configOf({ kubeconfig: secretFile(kubeconfig({ exec })) }, {}));
  await connection.load();
  expect((await connection.load()).headers).toEqual({ authorization: 'Bearer issued' });
  const runs = readFileSync(log, 'utf8').trim().split('\n');
  expect(runs.map((line): unknown => JSON.parse(line))).toMatchObject([
    { spec: { cluster: { config: { audience: 'shop' }, 'tls-server-name': 'api.test' } } },
  ]);
});

it('prefers a token or a certificate to a plugin', async () => {
  const { cert, key, kubeconfig } = await cluster();
  const identityOf = (user: object): Promise<string> =>
    identity({ kubeconfig: secretFile(kubeconfig({ exec: { command: './absent' }, ...user })) });
  expect(await identityOf({ token: 'own' })).toBe('Bearer own');
  expect(await identityOf({ 'client-certificate-data': btoa(cert), 'client-key-data': btoa(key) })).toBe('certificate');
});

it('impersonates a user with its uid, groups and extra fields', async () => {
  const user = { as: 'me', 'as-uid': '7', 'as-groups': ['a', 'b'], 'as-user-extra': { 'acme.com/team': ['c'] } };
  expect(JSON.parse(await identity({ kubeconfig: secretFile((await cluster()).kubeconfig(user)) }))).toEqual({
    'impersonate-user': ['me'],
    'impersonate-uid': ['7'],
    'impersonate-group': ['a', 'b'],
    'impersonate-extra-acme.com%2fteam': ['c'],
  });
});

it.each([
  [{ exec: { command: './absent', args: null, env: null } }, /plugin \.\/absent has failed: .*ENOENT/],
  [{ exec: { command: '/bin/sh', args: ['-c', 'echo log in >&2; exit 1'] } }, /has failed: log in/],
  [{ exec: { command: '/bin/sh', args: ['-c', 'echo hunter2'] } }, /has failed: it has printed no ExecCredential;/],
  [{ 'auth-provider': { name: 'gcp' } }, /use an `exec` plugin/],
])('explains why the user %j cannot log in', async (user, message) => {
  await expect(identity({ kubeconfig: secretFile((await cluster()).kubeconfig(user)) })).rejects.toThrow(message);
});

it('does not quote a malformed kubeconfig', async () => {
  const kubeconfig = secretFile('token: [hunter2');
  await expect(identity({ kubeconfig })).rejects.toThrow(/^(?!.*hunter2).*is not a valid kubeconfig/s);
});

it('finds the API server of its pod without DNS', async () => {
  const { ca, url } = await cluster();
  const fields = { tokenFile: secretFile('pod'), ca: secretFile(ca), serverName: 'api.test' };
  const environment = { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: new URL(url).port };
  expect(await identity(fields, environment)).toBe('Bearer pod');
  const { servers } = await new KubernetesConnection(configOf(fields, {})).load();
  expect(servers).toEqual(['https://kubernetes.default.svc']);
});

it('checks an address in tls-server-name against the certificate', async () => {
  const { kubeconfig } = await cluster({ 'tls-server-name': '10.0.0.1' });
  const environment = { KUBECONFIG: secretFile(kubeconfig({ token: 'first' })) };
  await expect(identity({}, environment)).rejects.toThrow("IP: 10.0.0.1 is not in the cert's list");
});
