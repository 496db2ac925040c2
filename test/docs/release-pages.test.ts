// Follows the pages that install the files of a release. It makes these files with the Node.js of this test, and runs
// the commands as root in a sandbox.
import { chmodSync, cpSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { makeArchive, makeDebianPackage, makeImage } from '../../scripts/release/archives.ts';
import { canHoldProgram, makeExecutable } from '../../scripts/release/executable.ts';
import { must } from '../../src/base/assert.ts';
import { Scratch } from '../cli/rollcall-process.ts';
import { readText, root } from '../kit/project/project.ts';
import { prepareEngines, startEngine } from './docker-engine.ts';
import { blockStarting, commandsOf } from './page-blocks.ts';
import { quoted, Sandbox } from './sandbox.ts';
import { isInstalled } from './terminal.ts';

const members = ['a', 'b', 'c'];
const patiently = { timeout: 60_000, interval: 300 };
const well = /^The cluster is well: [abc] leads, all 3 members answer\n/;

const isPossible =
  process.arch === 'x64' && isInstalled('apt') && canHoldProgram(process.execPath) && Sandbox.isPossible();
/** The tests run as root already. */
const asRoot = (script: string): string => script.replaceAll('sudo ', '');

const release = new Scratch();
/** Begins a script on the operator's own computer, which has the executable. */
const computer = `PATH=${release.path}:$PATH\n`;
let sandbox: Sandbox;

beforeAll(async () => {
  if (!isPossible) return;
  const [executable, documents, node] = [release.file('rollcall'), release.file('documents'), process.execPath];
  await makeExecutable({ out: executable, architecture: 'x64', node, maker: node });
  cpSync(join(root, 'cluster-configs'), join(documents, 'cluster-configs'), { recursive: true });
  chmodSync(release.path, 0o755);
  // The pages name a release, while package.json has a version between two.
  const version = must(/rollcall-([\d.]+)-linux/.exec(readText('docs/install.md'))?.[1], 'a version in install.md');
  const given = { version, executable, documents, homepage: 'https://code.example/rollcall' };
  // The usual levels would take three times as long.
  vi.stubEnv('GZIP', '-1');
  vi.stubEnv('DPKG_DEB_COMPRESSOR_LEVEL', '1');
  for (const make of [makeArchive, makeDebianPackage, makeImage]) {
    make({ ...given, architecture: 'x64', out: release.path, work: release.path });
  }
  vi.unstubAllEnvs();
}, 240_000);
afterAll(() => release.remove());

beforeEach(async (context) => {
  if (!isPossible) context.skip('needs root on Debian for x64, unshare, ip, overlayfs, and a Node.js of nodejs.org');
  sandbox = await Sandbox.open();
  return () => sandbox.close();
});

/** A machine with the downloaded files in its root folder, where commands begin. */
async function machineWith(name: string, files: string): Promise<string> {
  const machine = await sandbox.addMachine(name, release.path);
  await sandbox.outputOf(`ln -s ${release.path}/${files} .`, machine);
  return machine;
}

function expectSoon(script: string, pattern: RegExp, machine?: string): Promise<void> {
  return vi.waitFor(async () => expect(await sandbox.outputOf(script, machine)).toMatch(pattern), patiently);
}

it('the README installs the archive, and its recipe makes nginx call what is registered', async (context) => {
  if (!isInstalled('nginx')) context.skip('needs nginx');
  const machine = await machineWith('laptop', '*-linux-x64.tar.gz');
  await sandbox.outputOf(asRoot(blockStarting('README.md', 'tar -xzf')), machine);
  expect(await sandbox.outputOf('command -v rollcall', machine)).toBe('/usr/local/bin/rollcall\n');

  // nginx is also the two instances, which answer with their ports.
  const config = `pid /run/nginx.pid; events {} http {
    upstream hello { include /upstream.conf; }
    server { listen 127.0.0.1:8000; location / { proxy_pass http://hello; } }
    server { listen 127.0.0.1:8081; listen 127.0.0.1:8082; return 200 $server_port; }
  }`;
  await sandbox.outputOf(
    `mkdir -p /etc/nginx /var/log/nginx /var/lib/nginx
    printf %s ${quoted(config)} > /etc/nginx/nginx.conf
    echo 'server 127.0.0.1:1;' > upstream.conf
    printf %s ${quoted(blockStarting('README.md', '#!/bin/sh'))} > reload.sh
    chmod +x reload.sh
    nginx > nginx.log 2>&1 || { cat nginx.log; false; }`,
    machine,
  );
  const member = sandbox.start('exec rollcall dev', machine);
  await member.until('it to serve', () => member.output.includes('Press Ctrl-C'));
  const [, watch = ''] = must(/`(rollcall watch [^`]+)`/.exec(readText('README.md')), 'a watch in README.md');
  sandbox.start(watch, machine);
  for (const port of [8_081, 8_082]) {
    const register = `rollcall register hello --id one --persistent --endpoint main=http://127.0.0.1:${port}`;
    await sandbox.outputOf(register, machine);
    await expectSoon('curl --silent http://127.0.0.1:8000/', new RegExp(`^${port}$`), machine);
  }
});

/** Without a running systemd, `systemctl` enables the unit but cannot start it. This starts what the unit names. */
async function startUnit(machine: string): Promise<void> {
  const unit = await sandbox.outputOf('cat /etc/systemd/system/multi-user.target.wants/rollcall.service', machine);
  const valueOf = (key: string): string => must(new RegExp(`^${key}=(.+)$`, 'm').exec(unit)?.[1], key);
  const user = valueOf('User');
  sandbox.start(
    `install -d -o ${user} -m ${valueOf('StateDirectoryMode')} /var/lib/${valueOf('StateDirectory')}
    cd ${valueOf('WorkingDirectory')}
    exec setpriv --reuid ${user} --regid ${user} --clear-groups --reset-env ${valueOf('ExecStart')}`,
    machine,
  );
}

it('cluster.md installs the Debian package on three machines, whose members form a cluster', async () => {
  const page = 'docs/operating/cluster.md';
  const [install = '', ...configure] = commandsOf(blockStarting(page, 'sudo apt install'));
  for (const other of ['docs/install.md', 'docs/operating/upgrades.md']) expect(readText(other)).toContain(install);
  // The machines share one address.
  const init = blockStarting(page, 'rollcall init').replace(/10\.0\.0\.(\d)/g, '127.0.0.1:74$10');
  await sandbox.outputOf(computer + init);

  const follow = async (id: string): Promise<void> => {
    const machine = await machineWith(id, '*.deb');
    // apt would take seconds to read the lists of all packages.
    await sandbox.outputOf(
      `mount -t tmpfs none ${machine}/var/lib/apt/lists; cp -r rollcall-cluster/${id} ${machine}/a`,
    );
    await sandbox.outputOf(asRoot(install), machine);
    const state = 'systemctl is-enabled rollcall || true';
    expect(await sandbox.outputOf(state, machine)).toBe('disabled\n');
    await sandbox.outputOf(asRoot(configure.join('\n')).replace('enable --now', 'enable'), machine);
    expect(await sandbox.outputOf(state, machine)).toBe('enabled\n');
    await startUnit(machine);
  };
  await Promise.all(members.map(follow));
  await expectSoon(computer + blockStarting(page, 'set -a; '), well);
});

const containersPage = 'docs/operating/containers.md';
const hasDocker = ['dockerd', 'docker', 'docker-compose', 'iptables'].every(isInstalled);
const needsDocker = 'needs dockerd, docker, docker-compose and iptables';

it('containers.md runs members with Compose, whose health check tells whether each serves', async (context) => {
  if (!hasDocker) context.skip(needsDocker);
  await prepareEngines(sandbox);
  const docker = await startEngine(sandbox, 'engine');
  await sandbox.outputOf(`cp -r ${release.path}/documents/cluster-configs ${release.path}/*-image-* .`);
  const [load = '', variables = ''] = commandsOf(blockStarting(containersPage, 'docker load'));
  const shell = `${computer}${docker}${variables}\n`;
  const compose = 'docker compose -f cluster-configs/compose.yaml';
  await sandbox.outputOf(shell + load);

  const [up = '', ...ask] = commandsOf(blockStarting(containersPage, 'docker compose'));
  await sandbox.outputOf(shell + up);
  await expectSoon(shell + ask.join('\n'), well);
  await expectSoon(`${shell}${compose} ps --format '{{.Health}}'`, /^(?:healthy\n){3}$/);
  await sandbox.outputOf(`${shell}rollcall config set kept yes`);

  const [chown = '', upWithTls = '', ...askWithTls] = commandsOf(blockStarting(containersPage, 'sudo chown'));
  await sandbox.outputOf(`${shell}${compose} down\n${blockStarting(containersPage, 'rollcall init')}${asRoot(chown)}`);
  await sandbox.outputOf(shell + upWithTls);
  const operator = `${shell}${askWithTls.slice(0, -1).join('\n')}\n`;
  await expectSoon(shell + askWithTls.join('\n'), well);
  expect(await sandbox.outputOf(`${operator}rollcall config get kept`)).toMatch(/^yes\n?$/);
  await sandbox.outputOf(`${operator}rollcall role enforce on`);

  // Docker would take three intervals to call a container unhealthy, so this runs the check itself.
  const words = '{{join (slice .Config.Healthcheck.Test 1) " "}}';
  const check = await sandbox.outputOf(`${shell}docker inspect --format '${words}' $(${compose} ps --quiet a)`);
  const checkIn = (id: string) => sandbox.start(`${shell}${compose} exec -T ${id} ${check}`).exitCode();
  await sandbox.outputOf(`${shell}${compose} stop a`);
  await vi.waitFor(async () => expect([await checkIn('b'), await checkIn('c')]).toEqual([0, 0]), patiently);
  await sandbox.outputOf(`${shell}${compose} stop b`);
  // The exit codes for "no quorum" and "timeout".
  expect([5, 7]).toContain(await checkIn('c'));
  await sandbox.outputOf(`${shell}${compose} down --volumes`);
  expect(await sandbox.outputOf(`${shell}docker volume ls --quiet`)).toBe('');
}, 240_000);

it('containers.md runs a member on each of three machines of a swarm', async (context) => {
  if (!hasDocker) context.skip(needsDocker);
  const help = await sandbox.outputOf('docker stack deploy --help');
  if (!help.includes('--detach')) context.skip('needs the command docker, 26 or newer');
  await prepareEngines(sandbox);
  await sandbox.outputOf(`cp -r ${release.path}/documents/cluster-configs ${release.path}/*-image-* .`);
  const load = blockStarting(containersPage, 'docker load');
  // The addresses of cluster.md, on a bridge that exists only in the sandbox.
  await sandbox.outputOf(`${computer}${blockStarting('docs/operating/cluster.md', 'rollcall init')}`);
  const [manager = '', ...workers] = await Promise.all(
    [1, 2, 3].map(async (number) => {
      const docker = await startEngine(sandbox, `NODE-${number}`, `10.0.0.${number}`);
      await sandbox.outputOf(docker + load);
      return docker;
    }),
  );
  // Its default networks would take the addresses of the machines.
  await sandbox.outputOf(`${manager}docker swarm init --advertise-addr 10.0.0.1 --default-addr-pool 10.99.0.0/16`);
  const token = await sandbox.outputOf(`${manager}docker swarm join-token --quiet worker`);
  for (const worker of workers) await sandbox.outputOf(`${worker}docker swarm join 10.0.0.1 --token ${token}`);

  await sandbox.outputOf(`${manager}${commandsOf(load)[1]}\n${blockStarting(containersPage, 'docker node update')}`);
  await expectSoon(computer + blockStarting('docs/operating/cluster.md', 'set -a; '), well);
  for (const [index, docker] of [manager, ...workers].entries()) {
    const names = await sandbox.outputOf(`${docker}docker ps --format '{{.Names}}'`);
    expect(names).toMatch(new RegExp(`^rollcall-${members[index]}_member\\S+\\n$`));
  }
}, 240_000);
