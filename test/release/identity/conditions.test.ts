// Secure calls on three members, with wrong clocks, a flood, another issuer, and requests at their limits.
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { beforeAll, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import { seenLimits } from '../../../src/core/state-machine/tables/seen-table.ts';
import { identityLimits } from '../../../src/domain/limits/identity-limits.ts';
import { relayLimits } from '../../../src/relay/limits.ts';
import { buildShim } from '../../kit/chaos/shim/build-shim.ts';
import { ShimControl } from '../../kit/chaos/shim/control.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { eventually, sleep } from '../../kit/fixtures/waiting.ts';
import { root } from '../../kit/project/project.ts';
import { Backend } from '../../kit/scenarios/rig/backend.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';
import { newClient } from '../../kit/support/client/new-client.ts';
import { SecureCluster } from '../../kit/support/identity/secure-cluster.ts';

const timeout = 240_000;
let cluster: SecureCluster;

beforeAll(async () => {
  cluster = await SecureCluster.start(3);
  await cluster.addRoot();
}, timeout);

/** Resolves with the relay's port. */
async function serve(service: string, flags: readonly string[] = [], variables: object = {}): Promise<number> {
  const [port = 0, inner = 0] = await freePorts(2);
  const backend = new Backend(service, '127.0.0.1', inner, () => undefined);
  await backend.listen();
  cleanUp(() => backend.close());
  const relay = ['--identity', cluster.scratch.file(`identity-${service}`), '--relay', `${inner}`, ...flags];
  const args = ['run', service, '--endpoint', `main=http://127.0.0.1:${port}`, ...relay, '--', 'sleep', '600'];
  const run = new RollcallProcess(args, { ...(await cluster.environmentOf(service)), ...variables });
  await run.says(`registered ${service}`);
  return port;
}

/** One call of a program that `rollcall identity web` starts. Resolves with what they print. */
async function callAsWeb(service: string, variables: object = {}): Promise<string> {
  const program = `const client = require(${JSON.stringify(root)} + '/dist/client/index.cjs').RollcallClient.fromEnvironment();
    client.fetch('${service}', '/').then(({ status }) => console.log('status', status), console.log).finally(() => process.exit())`;
  const args = [
    'identity',
    'web',
    '--directory',
    cluster.scratch.file(`web-${service}`),
    '--',
    process.execPath,
    '-e',
    program,
  ];
  const caller = new RollcallProcess(args, { ...(await cluster.environmentOf('web')), ...variables });
  await caller.exitCode;
  return caller.stdout + caller.stderr;
}

function clientOf(servers: readonly string[], options: object = {}): RollcallClient {
  const own = (file: string): string => join(cluster.folder, 'clients/operator', file);
  const tls = { ca: own('ca.crt'), certificate: own('client.crt'), key: own('client.key') };
  return newClient({ servers: [...servers], tls, callTimeoutMs: 60_000, ...options });
}

function clockOffBy(minutes: number): Record<string, string> {
  const folder = cluster.scratch.file(`clock${minutes}`);
  mkdirSync(folder, { recursive: true });
  new ShimControl(join(folder, 'control')).set('clockOffsetMs', minutes * 60_000);
  const variables = {
    LD_PRELOAD: must(buildShim(), 'a C compiler'),
    ROLLCALL_FAULTS: folder,
    ROLLCALL_FAULTS_DATA: join(folder, 'none'),
  };
  const theirs = Number(execFileSync(process.execPath, ['-p', 'Date.now()'], { env: variables }));
  expect(Math.round((theirs - Date.now()) / 60_000)).toBe(minutes);
  return variables;
}

it.each([5, -5])(
  'calls pass while the relay is %i minutes off, and the caller the other way',
  { timeout },
  async (minutes) => {
    const service = `clock${minutes}`;
    await cluster.admin('callers', service, '--mode', 'enforce', '--allow', 'web');
    await serve(service, [], clockOffBy(minutes));
    expect(await callAsWeb(service, clockOffBy(-minutes))).toContain('status 200');
  },
);

it('a flood of handshakes stops neither the lease nor a permitted caller', { timeout }, async () => {
  await cluster.admin('callers', 'flooded', '--mode', 'enforce', '--allow', 'web');
  const port = await serve('flooded');
  const client = clientOf(cluster.servers);
  const before = (await client.discover({ service: 'flooded' })).instances;
  const ended = AbortSignal.timeout(30_000);
  const lane = async (isStalled: boolean): Promise<void> => {
    while (!ended.aborted) {
      const socket = connect({ host: '127.0.0.1', port, localAddress: '127.0.0.2' }).on('error', () => undefined);
      if (isStalled) socket.resume().write(Buffer.of(0x16, 3, 1));
      else connectTls({ socket, rejectUnauthorized: false }, () => socket.destroy()).on('error', () => undefined);
      await Promise.all([new Promise((resolve) => socket.once('close', resolve)), sleep(isStalled ? 1_000 : 0)]);
    }
  };
  const lanes = Array.from({ length: relayLimits.pendingMax + 500 }, (_, i) => lane(i >= 200));
  expect(await callAsWeb('flooded')).toContain('status 200');
  await Promise.all(lanes);
  expect((await client.discover({ service: 'flooded' })).instances).toEqual(before);
});

it('uses RSA certificates of another issuer, which Kubernetes replaces by a link', { timeout }, async () => {
  const folder = cluster.scratch.file('foreign');
  const make = (name: string, signer: string | undefined, extension: string): string => {
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    writeFileSync(join(folder, `${name}.key`), privateKey.export({ format: 'pem', type: 'pkcs1' }));
    const isCa = extension === '';
    const signed = signer === undefined ? '' : `-CA ${signer}.crt -CAkey ${signer}.key`;
    const extensions = isCa ? '' : `-addext basicConstraints=CA:false -addext subjectAltName=critical,${extension}`;
    const line = `req -x509 -key ${name}.key -out ${name}.crt -subj ${isCa ? `/CN=${name}` : '/'} ${signed} ${extensions}`;
    execFileSync('openssl', line.split(/ +/).filter(Boolean), { cwd: folder, stdio: 'pipe' });
    return readFileSync(join(folder, `${name}.crt`), 'utf8');
  };
  const mount = (generation: string): void => {
    mkdirSync(join(folder, generation), { recursive: true });
    writeFileSync(join(folder, generation, 'ca.crt'), make('root', undefined, ''));
    const intermediate = make('intermediate', 'root', '');
    for (const name of ['bank', 'teller']) {
      writeFileSync(
        join(folder, generation, `${name}.pem`),
        make(name, 'intermediate', `URI:spiffe://example.org/${name}`) + intermediate,
      );
      renameSync(join(folder, `${name}.key`), join(folder, generation, `${name}.key`));
    }
    symlinkSync(generation, join(folder, '..new'));
    renameSync(join(folder, '..new'), join(folder, '..data'));
  };
  const file = (name: string): string => join(folder, '..data', name);
  mount('first');
  const rule = ['--identity', 'spiffe://example.org/bank', '--allow', 'spiffe://example.org/teller'];
  await cluster.admin('callers', 'bank', '--mode', 'enforce', ...rule);
  await serve('bank', [
    '--identity-certificate',
    file('bank.pem'),
    '--identity-key',
    file('bank.key'),
    '--identity-roots',
    file('ca.crt'),
  ]);
  const own = { identity: file('teller.pem'), identityKey: file('teller.key'), identityRoots: file('ca.crt') };
  const call = async (client: RollcallClient): Promise<void> =>
    expect((await client.fetch('bank', '/')).status).toBe(200);
  await call(clientOf(cluster.servers, own));
  expect(await callAsWeb('bank')).toContain('its certificate is not from a trusted root');
  mount('second');
  const renewed = clientOf(cluster.servers, own);
  await eventually(() => call(renewed), 60_000);
});

it('takes rules and reports at their limits through every member', { timeout }, async () => {
  const callers = Array.from({ length: 501 }, (_, i) => `spiffe://example.org/${i}`.padEnd(400, 'x'));
  const { signal } = new AbortController();
  for (const [i, server] of cluster.servers.entries()) {
    const { identities } = clientOf([server]).access;
    const name = { namespace: 'default', service: `large-${i}`.padEnd(128, 'x') };
    const set = (count: number): Promise<void> =>
      identities.setCallers(
        name,
        { mode: 'report', identity: callers[0] ?? '', callers: callers.slice(0, count) },
        { ifRevision: 0, reason: '', force: false },
      );
    await expect(set(501)).rejects.toThrow(/callers.* 500/);
    await set(500);
    const seen = callers
      .slice(0, 500)
      .map((each) => ({ proof: 'identity', name: each, timeMs: 0, rejected: false, beforeReport: false }) as const);
    const report = {
      program: 'p'.repeat(128),
      expiryTimeMs: Number.MAX_SAFE_INTEGER,
      failure: 'f'.repeat(256),
      ownRoot: '',
      roots: [],
      connections: [],
    };
    const { rule } = await identities.sync(
      { ...name, ...report, callers: seen, keptRule: undefined, keptTls: undefined },
      signal,
    );
    expect(rule?.callers).toHaveLength(500);
    await eventually(
      async () =>
        expect((await identities.callers(name)).seen).toHaveLength(Math.floor(seenLimits.namesLengthMax / 400)),
      60_000,
    );
  }
  expect(await cluster.attempt('roots')).toMatchObject({ exitCode: 0 });
});

it('issues a burst of certificates only at its rate', { timeout }, async () => {
  const { identities } = clientOf(cluster.servers.slice(0, 1)).access;
  const key = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ format: 'der', type: 'spki' });
  const name = { namespace: 'default', service: 'burst' };
  const count = 10 * identityLimits.issuedPerIdentityPerSecond;
  const startMs = performance.now();
  await Promise.all(Array.from({ length: count }, () => identities.issue(name, key, new AbortController().signal)));
  // A slow machine only lowers the rate. The first second's worth passes at once.
  const rate = count / (2 + (performance.now() - startMs) / 1_000);
  expect(rate).toBeLessThanOrEqual(identityLimits.issuedPerIdentityPerSecond);
});
