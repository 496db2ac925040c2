// The forms in which an executable is published: archive, Debian package and image.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { chmodSync, cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Architecture } from './executable.ts';

export interface Publishable {
  readonly version: string;
  readonly architecture: Architecture;
  readonly executable: string;
  /** The folder with licences, changelog and configurations. */
  readonly documents: string;
  /** The address of the repository. */
  readonly homepage: string;
  /** The output directory. */
  readonly out: string;
  /** A temporary directory, which the caller removes. */
  readonly work: string;
}

const systems = {
  x64: { name: 'amd64', triplet: 'x86_64-linux-gnu', loader: 'lib64/ld-linux-x86-64.so.2' },
  arm64: { name: 'arm64', triplet: 'aarch64-linux-gnu', loader: 'lib/ld-linux-aarch64.so.1' },
};
const libraries = ['libc.so.6', 'libdl.so.2', 'libgcc_s.so.1', 'libm.so.6', 'libpthread.so.0', 'libstdc++.so.6'];
const ofRoot = ['--owner=0', '--group=0', '--numeric-owner', '--sort=name'];

function copy(from: string, to: string): void {
  cpSync(from, to, { recursive: true, dereference: true });
}

function write(file: string, text: string, mode = 0o644): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text, { mode });
}

function stageIn(work: string): string {
  const stage = mkdtempSync(join(work, 'stage-'));
  chmodSync(stage, 0o755);
  return stage;
}

export function makeArchive({ architecture, documents, executable, out, version, work }: Publishable): void {
  const [name, stage] = [`rollcall-${version}-linux-${architecture}`, stageIn(work)];
  copy(documents, join(stage, name));
  copy(executable, join(stage, name, 'rollcall'));
  execFileSync('tar', ['-czf', join(out, `${name}.tar.gz`), ...ofRoot, '-C', stage, name]);
}

/** Nothing is started or restarted: an operator upgrades one member after the other. */
const afterInstall = `#!/bin/sh
set -e
[ "$1" = configure ] || exit 0
for name in rollcall rollcall-notify; do
  groupadd --system --force $name
  getent passwd $name >/dev/null || useradd --system --gid $name --home-dir /var/lib/$name --shell /usr/sbin/nologin $name
done
[ -d /etc/rollcall ] || install -d -o rollcall -g rollcall -m 0750 /etc/rollcall
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true
`;
const beforeRemoval = `#!/bin/sh
[ "$1" = remove ] && [ -d /run/systemd/system ] || exit 0
systemctl disable --now rollcall rollcall-agent || true
systemctl stop 'rollcall-notify@*' || true
systemctl disable rollcall-notify@.service || true
`;

export function makeDebianPackage(given: Publishable): void {
  const { architecture, documents, executable, homepage, out, version, work } = given;
  const stage = stageIn(work);
  copy(executable, join(stage, 'usr/bin/rollcall'));
  copy(documents, join(stage, 'usr/share/doc/rollcall'));
  for (const unit of ['rollcall.service', 'rollcall-agent.service', 'rollcall-notify@.service']) {
    copy(join(documents, 'cluster-configs', unit), join(stage, 'lib/systemd/system', unit));
  }
  const fields = {
    Package: 'rollcall',
    // With a tilde, a development build comes before its release.
    Version: version.replace('-', '~'),
    Architecture: systems[architecture].name,
    Maintainer: 'The maintainers of Rollcall',
    Homepage: homepage,
    Section: 'net',
    Priority: 'optional',
    Depends: 'libc6 (>= 2.28), libstdc++6, libgcc-s1 | libgcc1, passwd',
    'Installed-Size': Math.ceil(statSync(executable).size / 1_024),
    Description: 'service registry\n Tells services which instances they can call.',
  };
  const lines = Object.entries(fields).map(([name, value]) => `${name}: ${value}\n`);
  write(join(stage, 'DEBIAN/control'), lines.join(''));
  write(join(stage, 'DEBIAN/postinst'), afterInstall, 0o755);
  write(join(stage, 'DEBIAN/prerm'), beforeRemoval, 0o755);
  const file = join(out, `rollcall_${version}_${fields.Architecture}.deb`);
  execFileSync('dpkg-deb', ['--build', '--root-owner-group', '-Zgzip', stage, file], { stdio: 'pipe' });
}

/** Finds Debian's native or cross-compilation library folder for an architecture. */
export function libraryFolderOf(architecture: Architecture): string | undefined {
  const { triplet } = systems[architecture];
  const folders = [`/usr/lib/${triplet}`, `/usr/${triplet}/lib`];
  return folders.find((folder) => libraries.every((name) => existsSync(join(folder, name))));
}

/** Builds a minimal root file system: the executable and its shared libraries. */
export function fillRoot(root: string, { architecture, executable }: Pick<Publishable, 'architecture' | 'executable'>) {
  const { loader, triplet } = systems[architecture];
  const folder = libraryFolderOf(architecture);
  if (folder === undefined) throw new Error(`this machine has no libraries for ${architecture}`);
  for (const name of libraries) copy(join(folder, name), join(root, 'lib', triplet, name));
  copy(join(folder, loader.replace(/.*\//, '')), join(root, loader));
  copy(executable, join(root, 'usr/bin/rollcall'));
  write(join(root, 'etc/passwd'), 'rollcall:x:1000:1000::/var/lib/rollcall:\n');
  for (const empty of ['tmp', 'etc/rollcall', 'var/lib']) mkdirSync(join(root, empty), { recursive: true });
  chmodSync(join(root, 'tmp'), 0o1777);
}

/** A file for `docker load`, with one layer. It is made without Docker. */
export function makeImage(given: Publishable): void {
  const { architecture, documents, homepage, out, version, work } = given;
  const [root, stage] = [stageIn(work), stageIn(work)];
  fillRoot(root, given);
  copy(documents, join(root, 'usr/share/doc/rollcall'));
  for (const name of ['libc6', 'libstdc++6']) {
    copy(`/usr/share/doc/${name}/copyright`, join(root, 'usr/share/doc', name, 'copyright'));
  }
  const layer = join(stage, 'layer.tar');
  execFileSync('tar', ['-cf', layer, ...ofRoot, '-C', root, '.']);
  // A new volume that is mounted here gets this owner.
  mkdirSync(join(root, 'var/lib/rollcall'));
  execFileSync('tar', [
    '-rf',
    layer,
    '--owner=1000',
    '--group=1000',
    '--numeric-owner',
    '-C',
    root,
    './var/lib/rollcall',
  ]);
  const config = {
    User: '1000:1000',
    Env: ['PATH=/usr/bin'],
    WorkingDir: '/var/lib/rollcall',
    ExposedPorts: { '7400/tcp': {}, '7401/tcp': {}, '7402/tcp': {} },
    Entrypoint: ['rollcall'],
    Cmd: ['serve', '--config', '/etc/rollcall/member.yaml'],
    Labels: { 'org.opencontainers.image.source': homepage, 'org.opencontainers.image.version': version },
  };
  const rootfs = { type: 'layers', diff_ids: [`sha256:${sha256Of(layer)}`] };
  const about = { architecture: systems[architecture].name, os: 'linux', created: new Date(), config, rootfs };
  write(join(stage, 'config.json'), JSON.stringify(about));
  const manifest = [{ Config: 'config.json', RepoTags: [`rollcall:${version}`], Layers: ['layer.tar'] }];
  write(join(stage, 'manifest.json'), JSON.stringify(manifest));
  const file = join(out, `rollcall-${version}-image-${architecture}.tar.gz`);
  execFileSync('tar', ['-czf', file, ...ofRoot, '-C', stage, 'config.json', 'layer.tar', 'manifest.json']);
}

export function sha256Of(file: string): string {
  return createHash('sha256').update(readFileSync(file)).digest('hex');
}
