// Follows the pages that install the files of a release. It makes these files with the Node.js of this test, and runs
// the commands as root in a sandbox.
import { chmodSync, cpSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { makeArchive, makeDebianPackage, makeImage } from '../../scripts/release/archives.ts';
import { canHoldProgram, makeExecutable } from '../../scripts/release/executable.ts';
import { must } from '../../src/base/assert.ts';
import { Scratch } from '../cli/rollcall-process.ts';
import { launcher } from '../kit/processes/process-cluster.ts';
import { readText, root } from '../kit/project/project.ts';
import { type ComposeService, type Image, ImageContainers, unpackImage } from './image-containers.ts';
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

/** Compose reads the files and options of a command `up`, for which the containers are then made without Docker. */
async function containersOf(up: string, variables: string, image: Image, name: string): Promise<ImageContainers> {
  const compose = `${variables}\n${up.replace('docker compose', 'docker-compose')}`;
  // Compose refuses an unknown option before it prints its help.
  expect(await sandbox.outputOf(`${compose} --help`)).toMatch(/^Usage: +docker compose up /m);
  const project = await sandbox.outputOf(compose.replace(/ up .*/, ' config --format json'));
  const { services } = JSON.parse(project) as { services: Record<string, ComposeService> };
  expect(Object.values(services).map((service) => [service.image])).toEqual(members.map(() => image.tags));
  const containers = new ImageContainers(sandbox, image, services, name);
  for (const id of members) await containers.create(id);
  return containers;
}

function expectHealthy(containers: ImageContainers, ids: readonly string[]): Promise<void> {
  return vi.waitFor(async () => {
    for (const id of ids) await containers.check(id).outputAtEnd();
  }, patiently);
}

it('containers.md runs members in the image, whose health check tells whether each serves', async (context) => {
  if (!isInstalled('docker-compose')) context.skip('needs docker-compose');
  const page = 'docs/operating/containers.md';
  const [load = '', variables = ''] = commandsOf(blockStarting(page, 'docker load'));
  const image = await unpackImage(sandbox, release.file(load.replace('docker load --input ', '')));
  await sandbox.outputOf(`cp -r ${release.path}/documents/cluster-configs .`);

  const [up = '', ...ask] = commandsOf(blockStarting(page, 'docker compose'));
  const plain = await containersOf(up, variables, image, 'plain');
  const running = members.map((id) => plain.start(id));
  await expectHealthy(plain, members);
  await expectSoon(computer + ask.join('\n'), well);
  // In the image of the Dockerfile, `rollcall` is the launcher.
  await sandbox.outputOf([launcher, ...plain.checkOf('a').slice(1)].map(quoted).join(' '));
  await Promise.all(running.map((member) => member.interrupt('SIGTERM')));

  const [chown = '', upWithTls = '', ...askWithTls] = commandsOf(blockStarting(page, 'sudo chown'));
  await sandbox.outputOf(computer + blockStarting(page, 'rollcall init') + asRoot(chown));
  const secure = await containersOf(upWithTls, variables, image, 'tls');
  const [a, b] = members.map((id) => secure.start(id));
  await expectSoon(computer + askWithTls.join('\n'), well);
  await sandbox.outputOf(`${computer}${askWithTls.join('\n')}\nrollcall role enforce on`);
  await expectHealthy(secure, members);

  // The exit codes for "no quorum" and "timeout".
  const unhealthy = [5, 7];
  await a?.interrupt('SIGTERM');
  await expectHealthy(secure, ['b', 'c']);
  expect(unhealthy).toContain(await secure.check('a').exitCode());
  await b?.interrupt('SIGTERM');
  expect(unhealthy).toContain(await secure.check('c').exitCode());
}, 240_000);
