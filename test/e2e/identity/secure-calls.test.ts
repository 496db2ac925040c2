// One service goes through the steps of the guide, while a caller never stops calling it. The tests run in order.
// Time is virtual, and is not skipped while a relay runs as a process.
import { X509Certificate } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import { pause } from '../../../src/client/connection/backoff.ts';
import { identityPathsIn } from '../../../src/identity-keeper/identity-directory.ts';
import { closedPort } from '../../kit/fixtures/free-ports.ts';
import type { CliResult, CliRun } from '../../kit/fixtures/run-cli.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { waitTimeoutMs } from '../../kit/fixtures/waiting.ts';
import { runCommand } from '../../kit/processes/command.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';
import { SecureCluster } from '../../kit/support/identity/secure-cluster.ts';

const program = `require('node:http').createServer((request, response) => {
  request.resume().on('end', () => response.writeHead(request.url === '/sick' ? 500 : 200).end('paid'));
}).listen(process.env.PORT, '127.0.0.1')`;

const cluster = await SecureCluster.start(1, false);
const { members, scratch } = cluster;
const { clock } = members;
for (const name of ['pay', 'web', 'spy']) await cluster.environmentOf(name);
const instances = await Promise.all(
  ['pay-0', 'pay-1'].map(async (id) => ({
    id,
    port: await closedPort(),
    inner: await serveHttp((request, response) => request.resume().on('end', () => response.end('paid'))),
  })),
);
const vatPort = await closedPort();
let relays: CliRun[];
let keeper: CliRun;
let web: RollcallClient;
let root: string;
const failures: string[] = [];
let calls = 0;
let stopCalls = async (): Promise<void> => {};

afterAll(async () => {
  await stopCalls();
  web?.close();
});

const directoryOf = (name: string): string => scratch.file(`identity-${name}`);
const certificateOf = (name: string): string => scratch.read(`identity-${name}/certificate.pem`);
const admin = (line: string): Promise<string> => cluster.admin(...line.split(' '));
const attempt = (line: string): Promise<CliResult> => cluster.attempt(...line.split(' '));
const attemptAs = (name: string, line: string): Promise<CliResult> => cluster.runAs(name, line).result;
/** For a command that waits for the programs' next reports. */
const change = (line: string): Promise<string> => clock.advanceDuring(admin(line), 1_000);
const failure = (exitCode: number, text: string) => ({ exitCode, stderr: expect.stringContaining(text) as string });

function expectOutput(line: string, text: string | RegExp): Promise<void> {
  return clock.advanceUntil(async () => expect((await attempt(line)).stdout).toMatch(text));
}

function clientOf(name: string): RollcallClient {
  const { certificate: identity, roots: identityRoots } = identityPathsIn(directoryOf(name));
  return new RollcallClient({
    servers: members.servers,
    serviceName: name,
    tls: { ca: members.tls.ca },
    tokenFile: scratch.file(`${name}.token`),
    cacheDirectory: scratch.file(`cache-${name}`),
    onWarning: () => undefined,
    identity,
    identityRoots,
    clock,
  });
}

function startRelays(flags: string = ''): CliRun[] {
  return instances.map(({ id, inner, port }) => {
    const relay = `--identity ${directoryOf(id)} --relay ${inner}${flags}`;
    return cluster.runAs('pay', `run pay --id ${id} --endpoint main=http://127.0.0.1:${port} ${relay} -- sleep 600`);
  });
}

function startKeeper(name: string): CliRun {
  return cluster.runAs(name, `identity ${name} --directory ${directoryOf(name)}`);
}

/** `rollcall run` as a process, with a relay in front of a script. */
async function spawnRelay(service: string, port: number, flags: string, script = program): Promise<RollcallProcess> {
  const relay = `--identity ${directoryOf(service)} --port-env PORT --relay {port}`;
  const args = `run ${service} --endpoint main=http://127.0.0.1:${port} ${relay} ${flags}`.split(' ');
  return new RollcallProcess([...args, '--', process.execPath, '-e', script], await cluster.environmentOf(service));
}

/** A POST is not retried once it was sent. */
async function pay(client: RollcallClient): Promise<string> {
  const response = await client.fetch('pay', '/', { method: 'POST', body: 'card' });
  return `${response.status} ${await response.text()}`;
}

function startCalls(): void {
  web = clientOf('web');
  const stop = new AbortController();
  const call = async (): Promise<void> => {
    const result = await pay(web).catch((error: Error) => `${error.message}: ${String(error.cause)}`);
    if (result !== '200 paid') failures.push(result);
    calls++;
  };
  const ended = (async () => {
    while (!stop.signal.aborted) await Promise.all([call(), pause(clock, 200, stop.signal)]);
  })();
  stopCalls = () => (stop.abort(), ended);
}

async function expectNoFailure(): Promise<void> {
  const before = calls;
  await clock.advanceUntil(() => expect(calls).toBeGreaterThanOrEqual(before + 20));
  expect(failures).toEqual([]);
}

async function once(name: string): Promise<string> {
  const client = clientOf(name);
  return pay(client).finally(() => client.close());
}

async function expectPlaintextRejected(): Promise<void> {
  for (const { port } of instances)
    expect((await fetch(`http://127.0.0.1:${port}/`, { headers: { connection: 'close' } })).status).toBe(403);
}

it('issues nothing without a root or the permission, and starts no relay without a rule', async () => {
  expect(await startKeeper('web').result).toMatchObject(failure(exitCodes.conflict, 'has no root'));
  root = await cluster.addRoot();
  await admin(`snapshot save ${scratch.file('before-rules')}`);
  await expectOutput('roots', /signs +\S+ +a /);

  await cluster.environmentOf('shop', 'register');
  expect(await startKeeper('shop').result).toMatchObject(
    failure(exitCodes.denied, 'no right to identify default/shop'),
  );
  for (const unruled of startRelays())
    expect(await unruled.result).toMatchObject(failure(exitCodes.conflict, 'callers pay --mode open'));
});

it('goes from open to enforced without a failed call', async () => {
  await change('callers pay --mode open');
  relays = startRelays(' --health http:/ --health-interval 1s');
  keeper = startKeeper('web');
  startKeeper('spy');
  for (const relay of relays) await expect.poll(() => relay.stderr()).toContain('registered pay');
  await expect.poll(() => keeper.stderr()).toContain('has the identity');
  startCalls();
  await expectOutput('map pay', /pay .* plaintext/);
  expect(await attempt('callers pay --mode enforce')).toMatchObject(
    failure(exitCodes.conflict, '127.0.0.1 (plaintext)'),
  );

  await change('callers pay --mode report');
  const proposal = await clock.advanceUntil(() => admin('callers pay --propose'));
  expect(proposal).toBe('rollcall callers pay --mode enforce --allow web\n');
  await change('callers pay --mode enforce --allow web --wait 2m');
  await expectNoFailure();
  await expectOutput('map pay', /web +pay .* encrypted/);
  expect(scratch.read('audit.jsonl')).toMatch(/token:web.*IssueIdentity|IssueIdentity.*token:web/);
});

it('rejects other callers, says why, and still passes the checks of the members', async () => {
  expect(await once('spy')).toMatch(/^403 pay does not allow spiffe:\/\/rollcall\/ns\/default\/sa\/spy/);
  await expectPlaintextRejected();
  const { certificate, roots } = identityPathsIn(directoryOf('spy'));
  const trace = new RollcallProcess(['trace', 'pay'], {
    ...(await cluster.environmentOf('spy')),
    ROLLCALL_IDENTITY: certificate,
    ROLLCALL_IDENTITY_ROOTS: roots,
  });
  await trace.says('rollcall callers pay --allow');
  await expectOutput('problems', 'spy (not on the list)');
  expect(await admin('explain pay')).toContain('spy (not on the list): if it may call, run');
  expect(await admin('map pay')).toMatch(/spy +pay .* rejected/);
  const { instances: reports } = await web.explain('pay');
  expect(reports.flatMap(({ checks }) => checks.map((check) => check.failure))).toEqual([undefined, undefined]);
  expect(reports.map(({ instance }) => instance.check?.path)).toEqual(['/.rollcall/health', '/.rollcall/health']);
});

it('stops a program that would serve without a relay', async () => {
  const port = await closedPort();
  const script = `require('node:net').createServer().listen(${port}, '127.0.0.1')`;
  const words = ['run', 'pay', '--endpoint', `main=http://127.0.0.1:${port}`, '--', process.execPath, '-e', script];
  const run = new RollcallProcess(words, await cluster.environmentOf('pay'));
  expect([await run.exitCode, run.stderr]).toEqual([exitCodes.usage, expect.stringContaining('it has no relay')]);
  await expect(fetch(`http://127.0.0.1:${port}/`)).rejects.toMatchObject({ cause: { code: 'ECONNREFUSED' } });
});

it('shows a mere reader no caller that it may not read, unless the rule lists it', async () => {
  await cluster.environmentOf('reader');
  const shownWith = async (...rules: string[]): Promise<string[]> => {
    await admin(`role set reader --for token:reader --allow ${rules.join(' --allow ')}`);
    const { exitCode, stdout } = await attemptAs('reader', 'callers pay');
    expect(exitCode).toBe(0);
    return ['web', 'spy'].filter((name) => stdout.includes(name));
  };
  expect(await shownWith('read=pay')).toEqual(['web']);
  const listed = await attemptAs('reader', 'problems pay');
  expect(listed.stdout).toContain('1 service (not on the list)');
  expect(listed.stdout).not.toContain('spy');
  expect(await shownWith('read=pay', 'read=spy')).toEqual(['web', 'spy']);
  expect(await shownWith('read=pay', 'admin=pay')).toEqual(['web', 'spy']);
});

it('lets only an administrator weaken the rule or the TLS policy', async () => {
  await admin('secure pay --trust roots --client-certificate own');
  for (const flags of ['--trust roots', '--remove']) {
    const { stderr } = await attempt(`secure pay ${flags}`);
    expect(stderr).toContain('would reject its xDS callers');
    expect(stderr).not.toContain('--force');
  }
  expect((await attempt('callers pay --mode open')).stderr).toContain('or accept the risk with --force');
  await admin('role set operators --for token:spy --allow operate=*');
  for (const line of ['callers pay --mode report', 'callers pay --allow spy', 'secure pay --remove'])
    expect((await attemptAs('spy', line)).stderr).toContain('no right to admin default/pay');
  expect((await attemptAs('spy', 'secure web --trust ca')).exitCode).toBe(0);
});

it('names a failing check and an unprotected port, and takes an instance down while its relay is closed', async () => {
  const [port, spare] = [await closedPort(), await closedPort()];
  await admin('callers tax --mode open');
  const misled = await spawnRelay('tax', port, `--check http://127.0.0.1:${port}/`);
  expect([await misled.exitCode, misled.stderr]).toEqual([exitCodes.usage, expect.stringContaining('calls the relay')]);

  const more = '--endpoint api=http://127.0.0.1:2 --endpoint metrics=http://127.0.0.1:3 --relay metrics=none';
  const script = `${program}; require('node:net').createServer().listen(${spare})`;
  const run = await spawnRelay('tax', port, `--check-interval 200ms ${more} --health http:/sick`, script);
  const explanation = async (): Promise<string> => (await attempt('explain tax')).stdout;
  await run.says(`no relay protects port ${spare},`);
  await run.says('/sick answers 500');
  expect(run.stderr.match(/the endpoint \w+ has no relay/g)).toEqual(['the endpoint api has no relay']);
  expect((await attempt('callers tax')).stderr).toContain('which anybody can call: api\n');
  const inner = /127\.0\.0\.1:(\d+)\/sick/.exec(run.stderr)?.[1] ?? '';
  const second = `run web --identity ${directoryOf('web')} --endpoint main=http://127.0.0.1:1 --relay ${inner} -- true`;
  expect((await attemptAs('web', second)).stderr).toContain('the relay of "default/tax" already passes');
  await expect.poll(explanation, { interval: 200 }).toContain('from its relay; the log of `rollcall run` says why');
  await admin('callers tax --remove --force');
  await expect.poll(explanation, { interval: 200 }).toContain('its relay is closed');
});

it("needs both services' administrator for a rule with another service's identity", async () => {
  await admin('role set owners --for token:spy --allow admin=till');
  const foreign = await attemptAs('spy', 'callers till --mode open --identity spiffe://rollcall/ns/default/sa/pay');
  expect(foreign.stderr).toContain('no right to admin default/pay');
  expect((await attemptAs('spy', 'callers till --mode open')).exitCode).toBe(0);
  await admin('callers till --remove');
});

it('names an expired instance whose relay may still admit a withdrawn caller', async () => {
  await admin('callers vat --mode enforce --allow web,spy');
  const run = await spawnRelay('vat', vatPort, '--id vat-1 --ttl 3s');
  await run.says('registered vat');
  run.signal('SIGSTOP');
  await clock.advanceUntil(async () => expect((await attempt('discover vat')).stdout).not.toContain('vat-1'));
  const withdrawal = await clock.advanceDuring(attempt('callers vat --withdraw spy --timeout 5s'));
  expect(withdrawal).toMatchObject(failure(exitCodes.timeout, 'callers: vat-1'));
  const file = scratch.write('vat.yaml', 'policies: [{ service: vat, callers: { mode: enforce, allow: [] } }]');
  expect((await clock.advanceDuring(attempt(`apply -f ${file} --timeout 5s`))).stderr).toContain('callers: vat-1');
  run.signal('SIGCONT');
  await admin('callers vat --mode enforce');
  run.signal('SIGTERM');
  await run.exitCode;
  await admin('callers vat --mode enforce --allow web');
  await admin('callers vat --withdraw web');
});

it('keeps every call through ten renewals and two changes of root', async () => {
  await change('roots lifetime 15s');
  for (let changes = 0; changes < 2; changes++) {
    const next = await cluster.addRoot();
    await change(`roots use ${next} --wait 1m`);
    await change(`roots remove ${root} --wait 1m`);
    for (const ending of ['crt', 'key']) rmSync(join(cluster.folder, `authority/services/${root}.${ending}`));
    root = next;
  }
  const seen = new Set<string>();
  await clock.advanceUntil(() => expect(seen.add(certificateOf('web')).size).toBeGreaterThan(10), 2_000);
  await change('roots lifetime 72h');
  const leftMs = (name: string) => Date.parse(new X509Certificate(certificateOf(name)).validTo) - clock.wallMs();
  for (const name of ['web', 'spy', 'pay-0', 'pay-1'])
    await clock.advanceUntil(() => expect(leftMs(name)).toBeGreaterThan(86_400_000));
  await expectNoFailure();
});

it('lists a renewal that fails, with the time that is left', async () => {
  await cluster.environmentOf('spy', 'read');
  await expectOutput('problems', /a certificate of spy is not renewed, and it expires in [23]d/);
});

it('restarts a relay and a caller while the members are down', async () => {
  await stopCalls();
  web.close();
  await members.kill('a', 'SIGTERM');
  await cluster.stop(keeper, ...relays);
  // The members know of this one's stop, so it may have missed a withdrawal.
  const relay = `--identity ${directoryOf('vat')} --relay ${instances[0]?.inner}`;
  const stopped = cluster.runAs('vat', `run vat --endpoint main=http://127.0.0.1:${vatPort} ${relay} -- sleep 600`);
  await clock.advanceUntil(() => expect(stopped.stderr()).toContain('its rule may be outdated'));
  await expect(fetch(`http://127.0.0.1:${vatPort}/`)).rejects.toThrow('fetch failed');
  await cluster.stop(stopped);
  relays = startRelays();
  keeper = startKeeper('web');
  await clock.advanceUntil(expectPlaintextRejected);
  startCalls();
  await expectNoFailure();
});

it('keeps rule and roots after a restore from before them, also for callers without a cache', async () => {
  rmSync(members.dataDirectoryOf('a'), { recursive: true });
  const backup = scratch.file('before-rules');
  expect(readFileSync(backup, 'latin1')).not.toContain('PRIVATE KEY');
  const roots = scratch.read('identity-web/roots.pem');
  await runCommand(['snapshot', 'restore', backup, '--config', members.configurationFileOf('a')], waitTimeoutMs);
  members.startAll();
  await members.ready();
  await expectOutput('policy pay', /tls +trust roots[^]*callers +enforce, 1 listed/);
  await expectOutput('problems', 'callers of pay comes from before a restore');
  await clock.advanceUntil(async () => expect((await web.resolve('pay')).callable).toBe(2));
  rmSync(scratch.file('cache-web'), { recursive: true });
  expect(await once('web')).toBe('200 paid');
  expect(await once('spy')).toMatch(/^403 /);
  await expectNoFailure();
  expect(readFileSync(identityPathsIn(directoryOf('web')).roots, 'utf8')).toBe(roots);
  const files = ['certificate.pem', 'identity.pem', 'own.json', 'roots.json', 'roots.pem', 'rules.json'];
  expect(readdirSync(directoryOf('web')).sort()).toEqual(files);

  // The backup has only a root that was removed since.
  const [, removed = ''] = /^(\w+) +signs/m.exec(await admin('roots')) ?? [];
  expect((await attempt(`roots use ${removed}`)).stderr).toContain(`they use ${root};`);
  const newcomer = await attemptAs('web', `identity web --directory ${directoryOf('new')} --once`);
  expect(newcomer.stderr).toContain('running programs do not trust it');
  await change(`roots add ${join(cluster.folder, `authority/services/${root}.crt`)} --replace --wait 1m`);
  await expectNoFailure();
  expect(readFileSync(identityPathsIn(directoryOf('web')).roots, 'utf8')).toBe(roots);

  expect((await attempt('callers pay --withdraw mail')).stderr).toContain('relays keep their own');

  // An administrator's rule counts again.
  await stopCalls();
  await change('callers pay --withdraw web --allow spy');
  expect([await once('web'), await once('spy')]).toEqual([expect.stringMatching(/^403 /), '200 paid']);
  expect(existsSync(directoryOf('shop') + '/identity.pem')).toBe(false);
});
