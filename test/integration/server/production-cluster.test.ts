// Follows docs/operating/cluster.md on loopback addresses, and then calls the cluster without permissions.
import { existsSync, readFileSync } from 'node:fs';
import { type ChannelCredentials, Client, credentials } from '@grpc/grpc-js';
import { describe, expect, it } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { allMethods } from '../../../src/registry/api/methods/all.ts';
import { memberConfigOf } from '../../../src/server/config/config.ts';
import { planCluster } from '../../kit/cluster/test-cluster.ts';
import { freePortRange } from '../../kit/fixtures/free-ports.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { eventually } from '../../kit/fixtures/waiting.ts';
import { readText } from '../../kit/project/project.ts';
import { outcome } from '../../kit/support/api/outcome.ts';
import { blockStarting } from '../../kit/support/docs/page-blocks.ts';

const scratch = new Scratch();
const directory = ['--directory', scratch.file('cluster')];
const first = await freePortRange(12);
const members = ['a', 'b', 'c'].map((id, i) => {
  const [client, configuration] = [first + 4 * i, scratch.file(`cluster/${id}/member.yaml`)];
  return { id, client, peer: client + 1, http: client + 2, web: client + 3, configuration };
});

function commandOfGuide(start: string): string[] {
  return blockStarting('docs/operating/cluster.md', start)
    .replace(/10\.0\.0\.(\d)/g, (_, number: string) => `127.0.0.1:${members[Number(number) - 1]?.client}`)
    .replaceAll("'", '')
    .trim()
    .split(' ')
    .slice(1);
}

await cli(...commandOfGuide('rollcall init'), ...directory);
for (const { id } of members) {
  scratch.write(`cluster/${id}/member.yaml`, scratch.read(`cluster/${id}/member.yaml`).replace('# web:', 'web:'));
}
const cluster = await planCluster({ members });
cluster.startAll();

const filesOf = (name: string) => {
  const at = (file: string): string => scratch.file(`cluster/clients/${name}/${file}`);
  return { ca: at('ca.crt'), certificate: at('client.crt'), key: at('client.key') };
};
const flagsOf = (name: string): string =>
  Object.entries(filesOf(name))
    .map(([flag, file]) => `--${flag} ${file}`)
    .join(' ');
const asOperator = (command: string) => cluster.cli(`--timeout 2m ${flagsOf('operator')} ${command}`);
await eventually(async () => {
  await cluster.clock.advance(250);
  await cluster.must(`--timeout 2m ${flagsOf('operator')} config set password hunter2 --secret`);
});
await asOperator('register db --id db-1 --endpoint main=tcp://127.0.0.1:1 --persistent');

/** The methods that are not rejected for a lack of permissions. */
async function acceptedWith(channel: ChannelCredentials): Promise<string[]> {
  const grpc = new Client(`localhost:${first}`, channel, { 'grpc.enable_retries': 0 });
  const accepted: string[] = [];
  for (const method of allMethods) {
    const ended = await outcome(grpc, method, undefined);
    if (ended !== 'UNAUTHENTICATED' && ended !== 'PERMISSION_DENIED') accepted.push(method.name);
  }
  grpc.close();
  return accepted.toSorted();
}

const logins = ['WhoAmI', 'GetLoginProvider', 'StartLogin', 'FinishLogin', 'RenewLogin', 'EndLogin'];

describe("a stranger on a member's machine", () => {
  it('can call only the methods for logging in', async () => {
    await cluster.client({ servers: `127.0.0.1:${first}`, tls: filesOf('operator') }).listServices();
    expect(await acceptedWith(credentials.createInsecure())).toEqual(logins.toSorted());
  });

  it.each(['v1/kv/password?raw', 'v1/kv/?recurse', 'v1/catalog/services', 'v1/health/service/db', 'metrics/services'])(
    'reads nothing at /%s',
    async (path) => {
      const response = await fetch(`${cluster.webOf('a')}/${path}`);
      expect(await response.text()).not.toMatch(/hunter2|aHVudGVyMg|db-1|"db"/);
    },
  );
});

it('a client without a role can only log in, and use leases that it cannot get', async () => {
  await cli('certs', 'client', 'idle', ...directory);
  const { ca, certificate, key } = filesOf('idle');
  const accepted = await acceptedWith(
    credentials.createSsl(readFileSync(ca), readFileSync(key), readFileSync(certificate)),
  );
  expect(accepted).toEqual([...logins, 'RevokeLease', 'KeepAlive', 'RenewLease', 'GetLease'].toSorted());
});

describe('a new client', () => {
  const register = 'register web --id web-1 --endpoint main=http://127.0.0.1:1 --persistent';

  it('gets its certificate and its role in one command', async () => {
    expect(await cli(...commandOfGuide('rollcall certs client'), ...directory)).toMatchObject({ exitCode: 0 });
    await cluster.must(`${flagsOf('web')} ${register}`);
    expect(await cluster.cli(`${flagsOf('web')} config get password`)).toMatchObject({ exitCode: exitCodes.denied });
  });

  it('gets its token and its role in one command, and shares a role that allows the same', async () => {
    await asOperator('role set ci --allow read,register=web --for cert:ci');
    scratch.write('token', (await asOperator('token create ci --allow register=web --allow read=default/web')).stdout);
    await cluster.must(`--ca ${filesOf('operator').ca} --token-file ${scratch.file('token')} ${register}`);
    expect((await asOperator('role list')).stdout).toContain('cert:ci token:ci');
  });

  it('is not created if that would change the permissions of others', async () => {
    await asOperator('role set taken --allow read=db --for cert:other');
    await asOperator('token create old');
    const before = await asOperator('role list');
    for (const command of [`certs client taken ${directory.join(' ')}`, 'token create taken', 'token create old']) {
      expect(await asOperator(`${command} --allow admin=*`)).toMatchObject({ exitCode: exitCodes.conflict });
    }
    expect(existsSync(filesOf('taken').key)).toBe(false);
    expect((await asOperator('role list')).stdout).toBe(before.stdout);
    expect((await asOperator('token list')).stdout).not.toContain('taken');
  });
});

it.each(['--allow read=web', '--for cert:kept'])('`role set` with only %s leaves the role as it is', async (flag) => {
  await asOperator('role set kept --allow read=db --for cert:kept');
  expect(await asOperator(`role set kept ${flag}`)).toMatchObject({ exitCode: exitCodes.usage });
  expect((await asOperator('role list')).stdout).toMatch(/^kept +read=default\/db +cert:kept$/m);
});

it.each(['containers/tls.yaml', 'kubernetes.yaml', 'kubernetes-replicas.yaml'])('%s enforces permissions', (name) => {
  const file = readText(`cluster-configs/${name}`);
  const text = /^ {2}member\.yaml: \|\n((?: {4}.*\n)+)/m.exec(file)?.[1] ?? file;
  const environment = { HOSTNAME: text === file ? 'a' : 'rollcall-a-0' };
  expect(memberConfigOf(text, '/etc/rollcall/member.yaml', '/', environment).alwaysEnforces).toBe(true);
});
