// One service goes through the steps of the guide, while a caller never stops calling it. The tests run in order.
import { X509Certificate } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import { identityPathsIn } from '../../../src/identity/identity-directory.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { sleep } from '../../kit/fixtures/waiting.ts';
import type { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';
import { SecureCluster, waiting } from '../../kit/support/identity/secure-cluster.ts';

const program = `require('node:http').createServer((request, response) => {
  request.resume().on('end', () => response.writeHead(request.url === '/sick' ? 500 : 200).end('paid'));
}).listen(process.env.PORT, '127.0.0.1')`;
const longMs = 240_000;

let cluster: SecureCluster;
const variables: Record<string, Record<string, string>> = {};
const instances: { port: number; process: RollcallProcess }[] = [];
let keeper: RollcallProcess;
let web: RollcallClient;
let root: string;
const failures: string[] = [];
let calls = 0;
let calling: { stop: boolean; ended: Promise<void> } | undefined;

const directoryOf = (name: string): string => cluster.scratch.file(`identity-${name}`);
const certificateOf = (name: string): string => readFileSync(join(directoryOf(name), 'certificate.pem'), 'utf8');

function clientOf(name: string, withIdentity = true): RollcallClient {
  const { ROLLCALL_CA: ca, ROLLCALL_TOKEN_FILE: tokenFile } = variables[name] ?? {};
  const { certificate: identity, roots: identityRoots } = identityPathsIn(directoryOf(name));
  const own = {
    tls: { ca },
    tokenFile,
    cacheDirectory: cluster.scratch.file(`cache-${name}`),
    onWarning: () => undefined,
  };
  return new RollcallClient({
    servers: [...cluster.servers],
    serviceName: name,
    ...own,
    ...(withIdentity && { identity, identityRoots }),
  });
}

function startPay(id: string, port: number, ...more: string[]): RollcallProcess {
  const relay = ['--identity', directoryOf(id), '--port-env', 'PORT', '--relay', '{port}', ...more];
  const args = ['run', 'pay', '--id', id, '--endpoint', `main=http://127.0.0.1:${port}`, ...relay];
  return cluster.spawn([...args, '--', process.execPath, '-e', program], variables['pay'] ?? {});
}

function startKeeper(name: string): RollcallProcess {
  return cluster.spawn(['identity', name, '--directory', directoryOf(name)], variables[name] ?? {});
}

/** A POST is not retried once it was sent. */
async function pay(client: RollcallClient): Promise<string> {
  const response = await client.fetch('pay', '/', { method: 'POST', body: 'card' });
  return `${response.status} ${await response.text()}`;
}

function startCalls(): void {
  const own = { stop: false, ended: Promise.resolve() };
  const call = async (): Promise<void> => {
    const result = await pay(web).catch((error: Error) => `${error.message}: ${String(error.cause)}`);
    if (result !== '200 paid') failures.push(result);
    calls++;
  };
  own.ended = (async () => {
    while (!own.stop) await Promise.all([call(), sleep(25)]);
  })();
  calling = own;
}

async function stopCalls(): Promise<void> {
  if (calling !== undefined) calling.stop = true;
  await calling?.ended;
}

async function expectNoFailure(): Promise<void> {
  const before = calls;
  await vi.waitUntil(() => calls >= before + 20, waiting);
  expect(failures).toEqual([]);
}

async function once(name: string): Promise<string> {
  const client = clientOf(name);
  return pay(client).finally(() => client.close());
}

async function plaintext(port: number): Promise<number> {
  return (await fetch(`http://127.0.0.1:${port}/`, { headers: { connection: 'close' } })).status;
}

beforeAll(async () => {
  cluster = await SecureCluster.start(1);
  for (const name of ['pay', 'web', 'spy']) variables[name] = await cluster.environmentOf(name);
}, longMs);

afterAll(async () => {
  await stopCalls();
  web?.close();
  await cluster.close();
}, longMs);

it('issues nothing without a root or the permission, and starts no relay without a rule', async () => {
  const early = startKeeper('web');
  expect([await early.exitCode, early.stderr]).toEqual([exitCodes.conflict, expect.stringContaining('has no root')]);
  root = await cluster.addRoot();
  await cluster.admin('snapshot', 'save', cluster.scratch.file('before-rules'));
  await vi.waitFor(async () => expect(await cluster.admin('roots')).toMatch(/signs +\S+ +a /), waiting);

  const denied = cluster.spawn(
    ['identity', 'shop', '--directory', directoryOf('shop')],
    await cluster.environmentOf('shop', 'register'),
  );
  expect(await denied.exitCode).not.toBe(0);
  expect(denied.stderr).toContain('no right to identify default/shop');
  const unruled = startPay('pay-0', (await freePorts(1))[0] ?? 0);
  expect([await unruled.exitCode, unruled.stderr]).toEqual([
    exitCodes.conflict,
    expect.stringContaining('callers pay --mode open'),
  ]);
});

it('goes from open to enforced without a failed call', { timeout: longMs }, async () => {
  await cluster.admin('callers', 'pay', '--mode', 'open');
  for (const [i, port] of (await freePorts(2)).entries()) {
    instances.push({ port, process: startPay(`pay-${i}`, port, '--health', 'http:/', '--health-interval', '1s') });
  }
  keeper = startKeeper('web');
  startKeeper('spy');
  await Promise.all([
    ...instances.map(({ process }) => process.says('registered pay')),
    keeper.says('has the identity'),
  ]);
  web = clientOf('web');
  startCalls();
  await vi.waitFor(async () => expect(await cluster.admin('map', 'pay')).toMatch(/pay .* plaintext/), waiting);
  const early = await cluster.attempt('callers', 'pay', '--mode', 'enforce');
  expect([early.exitCode, early.stderr]).toEqual([
    exitCodes.conflict,
    expect.stringContaining('127.0.0.1 (plaintext)'),
  ]);

  await cluster.admin('callers', 'pay', '--mode', 'report');
  const proposal = await vi.waitFor(() => cluster.admin('callers', 'pay', '--propose'), waiting);
  expect(proposal).toBe('rollcall callers pay --mode enforce --allow web\n');
  await cluster.admin(...proposal.trim().split(' ').slice(1), '--wait', '2m');
  await expectNoFailure();
  await vi.waitFor(async () => expect(await cluster.admin('map', 'pay')).toMatch(/web +pay .* encrypted/), waiting);
  const audit = readFileSync(join(cluster.folder, 'a/audit.jsonl'), 'utf8');
  expect(audit).toMatch(/token:web.*IssueIdentity|IssueIdentity.*token:web/);
});

it('rejects other callers, says why, and still passes the checks of the members', async () => {
  expect(await once('spy')).toMatch(/^403 pay does not allow spiffe:\/\/rollcall\/ns\/default\/sa\/spy/);
  expect(await plaintext(instances[0]?.port ?? 0)).toBe(403);
  const { certificate, roots } = identityPathsIn(directoryOf('spy'));
  const trace = cluster.spawn(['trace', 'pay'], {
    ...variables['spy'],
    ROLLCALL_IDENTITY: certificate,
    ROLLCALL_IDENTITY_ROOTS: roots,
  });
  await trace.says('rollcall callers pay --allow');
  await vi.waitFor(
    async () => expect((await cluster.attempt('problems')).stdout).toMatch(/spy \(not on the list\)/),
    waiting,
  );
  expect(await cluster.admin('explain', 'pay')).toContain('spy (not on the list): if it may call, run');
  expect(await cluster.admin('map', 'pay')).toMatch(/spy +pay .* rejected/);
  const { instances: reports } = await web.explain('pay');
  expect(reports.flatMap(({ checks }) => checks.map(({ failure }) => failure))).toEqual([undefined, undefined]);
  expect(reports.map(({ instance }) => instance.check?.path)).toEqual(['/.rollcall/health', '/.rollcall/health']);
});

it('shows a mere reader no caller that it may not read, unless the rule lists it', async () => {
  const reader = await cluster.environmentOf('reader');
  const shownWith = async (...rules: string[]): Promise<string[]> => {
    await cluster.admin(
      'role',
      'set',
      'reader',
      '--for',
      'token:reader',
      ...rules.flatMap((rule) => ['--allow', rule]),
    );
    const command = cluster.spawn(['callers', 'pay'], reader);
    expect(await command.exitCode).toBe(0);
    return ['web', 'spy'].filter((name) => command.stdout.includes(name));
  };
  expect(await shownWith('read=pay')).toEqual(['web']);
  const listed = cluster.spawn(['problems', 'pay'], reader);
  await listed.exitCode;
  expect(listed.stdout).toContain('1 service (not on the list)');
  expect(listed.stdout).not.toContain('spy');
  expect(await shownWith('read=pay', 'read=spy')).toEqual(['web', 'spy']);
  expect(await shownWith('read=pay', 'admin=pay')).toEqual(['web', 'spy']);
});

it('lets only an administrator weaken the rule or the TLS policy', async () => {
  await cluster.admin('secure', 'pay', '--trust', 'roots', '--client-certificate', 'own');
  for (const args of [['--trust', 'roots'], ['--remove']])
    expect((await cluster.attempt('secure', 'pay', ...args)).stderr).toContain('would reject its xDS callers');
  await cluster.admin('role', 'set', 'operators', '--for', 'token:spy', '--allow', 'operate=*');
  for (const args of ['callers pay --mode report', 'callers pay --allow spy', 'secure pay --remove']) {
    const attempt = cluster.spawn(args.split(' '), variables['spy'] ?? {});
    await attempt.exitCode;
    expect(attempt.stderr).toContain('no right to admin default/pay');
  }
  const other = cluster.spawn(['secure', 'web', '--trust', 'ca'], variables['spy'] ?? {});
  expect(await other.exitCode).toBe(0);
});

it('names a failing check and an unprotected port, and takes an instance down while its relay is closed', async () => {
  const [port = 0, spare = 0] = await freePorts(2);
  await cluster.admin('callers', 'tax', '--mode', 'open');
  const endpoint = ['--endpoint', `main=http://127.0.0.1:${port}`, '--port-env', 'PORT', '--relay', '{port}'];
  const args = ['run', 'tax', '--identity', directoryOf('tax'), ...endpoint, '--check-interval', '200ms'];
  const command = ['--', process.execPath, '-e', `${program}; require('node:net').createServer().listen(${spare})`];
  const own = await cluster.environmentOf('tax');
  const misled = cluster.spawn([...args, '--check', `http://127.0.0.1:${port}/`, ...command], own);
  expect([await misled.exitCode, misled.stderr]).toEqual([exitCodes.usage, expect.stringContaining('calls the relay')]);

  const more = [
    '--endpoint',
    'api=http://127.0.0.1:2',
    '--endpoint',
    'metrics=http://127.0.0.1:3',
    '--relay',
    'metrics=none',
  ];
  const run = cluster.spawn([...args, ...more, '--health', 'http:/sick', ...command], own);
  const explains = (text: string) =>
    vi.waitFor(async () => expect((await cluster.attempt('explain', 'tax')).stdout).toContain(text), waiting);
  await run.says(`no relay protects port ${spare},`);
  await run.says('/sick answers 500');
  expect(run.stderr.match(/the endpoint \w+ has no relay/g)).toEqual(['the endpoint api has no relay']);
  expect((await cluster.attempt('callers', 'tax')).stderr).toContain('which anybody can call: api\n');
  const inner = /127\.0\.0\.1:(\d+)\/sick/.exec(run.stderr)?.[1] ?? '';
  const second = cluster.spawn(
    [
      'run',
      'web',
      '--identity',
      directoryOf('web'),
      '--endpoint',
      'main=http://127.0.0.1:1',
      '--relay',
      inner,
      '--',
      'true',
    ],
    variables['web'] ?? {},
  );
  await second.says('the relay of "default/tax" already passes');
  await explains('from its relay; the log of `rollcall run` says why');
  await cluster.admin('callers', 'tax', '--remove', '--force');
  await explains('its relay is closed');
  run.signal('SIGTERM');
  await run.exitCode;
});

it("needs both services' administrator for a rule with another service's identity", async () => {
  await cluster.admin('role', 'set', 'owners', '--for', 'token:spy', '--allow', 'admin=till');
  const args = ['callers', 'till', '--mode', 'open', '--identity', 'spiffe://rollcall/ns/default/sa/pay'];
  const attempt = cluster.spawn(args, variables['spy'] ?? {});
  await attempt.exitCode;
  expect(attempt.stderr).toContain('no right to admin default/pay');
  expect(await cluster.spawn(args.slice(0, 4), variables['spy'] ?? {}).exitCode).toBe(0);
  await cluster.admin('callers', 'till', '--remove');
});

it('names an expired instance whose relay may still admit a withdrawn caller', async () => {
  await cluster.admin('callers', 'vat', '--mode', 'enforce', '--allow', 'web,spy');
  const [port = 0] = await freePorts(1);
  const endpoint = ['--endpoint', `main=http://127.0.0.1:${port}`, '--port-env', 'PORT', '--relay', '{port}'];
  const args = ['run', 'vat', '--id', 'vat-1', '--ttl', '3s', '--identity', directoryOf('vat'), ...endpoint];
  const run = cluster.spawn([...args, '--', process.execPath, '-e', program], await cluster.environmentOf('vat'));
  await run.says('registered vat');
  run.signal('SIGSTOP');
  await vi.waitFor(
    async () => expect((await cluster.attempt('callers', 'vat')).stderr).toContain('rule: vat-1'),
    waiting,
  );
  const withdrawal = await cluster.attempt('callers', 'vat', '--withdraw', 'spy', '--timeout', '3s');
  expect([withdrawal.exitCode, withdrawal.stderr]).toEqual([
    exitCodes.timeout,
    expect.stringContaining('callers: vat-1'),
  ]);
  const file = cluster.scratch.file('vat.yaml');
  writeFileSync(file, 'policies: [{ service: vat, callers: { mode: enforce, allow: [] } }]');
  expect((await cluster.attempt('apply', '-f', file, '--timeout', '3s')).stderr).toContain('callers: vat-1');
  run.signal('SIGCONT');
  await cluster.admin('callers', 'vat', '--mode', 'enforce');
  run.signal('SIGTERM');
  await run.exitCode;
});

it('keeps every call through ten renewals and two changes of root', { timeout: longMs }, async () => {
  await cluster.admin('roots', 'lifetime', '15s');
  const seen = new Set<string>();
  const renewals = vi.waitUntil(() => seen.add(certificateOf('web')).size > 10, { ...waiting, timeout: longMs });
  for (let change = 0; change < 2; change++) {
    const next = await cluster.addRoot();
    await cluster.admin('roots', 'use', next, '--wait', '1m');
    await cluster.admin('roots', 'remove', root, '--wait', '1m');
    for (const ending of ['crt', 'key']) rmSync(join(cluster.folder, `authority/services/${root}.${ending}`));
    root = next;
  }
  await renewals;
  await cluster.admin('roots', 'lifetime', '72h');
  const names = ['web', 'spy', 'pay-0', 'pay-1'];
  const lastsDays = (name: string) =>
    Date.parse(new X509Certificate(certificateOf(name)).validTo) > Date.now() + 86_400_000;
  await vi.waitUntil(() => names.every(lastsDays), waiting);
  await expectNoFailure();
});

it('lists a renewal that fails, with the time that is left', async () => {
  await cluster.environmentOf('spy', 'read');
  const listed = /a certificate of spy is not renewed, and it expires in [23]d/;
  await vi.waitFor(async () => expect((await cluster.attempt('problems')).stdout).toMatch(listed), waiting);
});

it('restarts a relay and a caller while the members are down', { timeout: longMs }, async () => {
  await stopCalls();
  web.close();
  await cluster.stopMembers();
  await Promise.all([keeper.kill(), ...instances.map(({ process }) => process.kill())]);
  for (const [i, instance] of instances.entries()) instance.process = startPay(`pay-${i}`, instance.port);
  keeper = startKeeper('web');
  for (const { port } of instances) await vi.waitFor(async () => expect(await plaintext(port)).toBe(403), waiting);
  web = clientOf('web');
  startCalls();
  await expectNoFailure();
});

it('keeps rule and roots after a restore from before them, also for callers without a cache', {
  timeout: longMs,
}, async () => {
  rmSync(cluster.data('a'), { recursive: true });
  const backup = cluster.scratch.file('before-rules');
  expect(readFileSync(backup, 'latin1')).not.toContain('PRIVATE KEY');
  const roots = readFileSync(identityPathsIn(directoryOf('web')).roots, 'utf8');
  await cluster.admin('snapshot', 'restore', backup, '--config', cluster.config('a'));
  await cluster.startMembers();
  await vi.waitFor(
    async () => expect(await cluster.admin('policy', 'pay')).toMatch(/tls +trust roots[^]*callers +enforce, 1 listed/),
    waiting,
  );
  await vi.waitFor(
    async () =>
      expect((await cluster.attempt('problems')).stdout).toContain('callers of pay comes from before a restore'),
    waiting,
  );
  await vi.waitFor(async () => expect((await web.resolve('pay')).callable).toBe(2), waiting);
  rmSync(cluster.scratch.file('cache-web'), { recursive: true });
  expect(await once('web')).toBe('200 paid');
  expect(await once('spy')).toMatch(/^403 /);
  await expectNoFailure();
  expect(readFileSync(identityPathsIn(directoryOf('web')).roots, 'utf8')).toBe(roots);
  expect(readdirSync(directoryOf('web')).sort()).toEqual([
    'certificate.pem',
    'identity.pem',
    'own.json',
    'roots.json',
    'roots.pem',
    'rules.json',
  ]);

  // The backup has only a root that was removed since.
  const [, removed = ''] = /^(\w+) +signs/m.exec(await cluster.admin('roots')) ?? [];
  expect((await cluster.attempt('roots', 'use', removed)).stderr).toContain(`they use ${root};`);
  const newcomer = cluster.spawn(
    ['identity', 'web', '--directory', directoryOf('new'), '--once'],
    variables['web'] ?? {},
  );
  await newcomer.says('running programs do not trust it');
  await cluster.admin(
    'roots',
    'add',
    join(cluster.folder, `authority/services/${root}.crt`),
    '--replace',
    '--wait',
    '1m',
  );
  await expectNoFailure();
  expect(readFileSync(identityPathsIn(directoryOf('web')).roots, 'utf8')).toBe(roots);

  expect((await cluster.attempt('callers', 'pay', '--withdraw', 'mail')).stderr).toContain('relays keep their own');

  // An administrator's rule counts again.
  await stopCalls();
  await cluster.admin('callers', 'pay', '--withdraw', 'web', '--allow', 'spy');
  expect([await once('web'), await once('spy')]).toEqual([expect.stringMatching(/^403 /), '200 paid']);
  expect(existsSync(directoryOf('shop') + '/identity.pem')).toBe(false);
});
