// Checks that Docker parses the Compose and swarm files as intended.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { memberConfigOf } from '../../../src/server/config/config.ts';
import { readText, root } from '../../kit/project/project.ts';
import { isInstalled } from '../../kit/support/docs/terminal.ts';

interface Project {
  readonly services: Readonly<
    Record<
      string,
      {
        readonly hostname?: string;
        readonly healthcheck: { readonly test: readonly string[] };
        readonly environment?: Readonly<Record<string, string>>;
        readonly volumes: readonly { readonly type: string; readonly source?: string; readonly target: string }[];
      }
    >
  >;
}

const folder = join(root, 'cluster-configs');
const members = ['a', 'b', 'c'];

/** What Docker Compose makes of these files together. */
function composeOf(...files: readonly string[]): Project {
  const args = [...files.flatMap((file) => ['--file', file]), 'config', '--no-path-resolution', '--format', 'json'];
  const { stdout, stderr, status } = spawnSync('docker-compose', args, { cwd: folder, encoding: 'utf8' });
  expect([status, stderr]).toEqual([0, '']);
  return JSON.parse(stdout) as Project;
}

const hasCompose = isInstalled('docker-compose');
const needsCompose = 'needs docker-compose';

it('Docker Compose gives each member its volume and its configuration', (context) => {
  if (!hasCompose) context.skip(needsCompose);
  const { services } = composeOf('compose.yaml');
  expect(Object.keys(services)).toEqual(members);
  for (const [id, { volumes }] of Object.entries(services)) {
    expect(volumes.map(({ type, source, target }) => [type, source, target])).toEqual([
      ['volume', `data-${id}`, '/var/lib/rollcall'],
      ['bind', `./containers/${id}.yaml`, '/etc/rollcall/member.yaml'],
    ]);
  }
});

// release-pages.test.ts runs the check in the image of a release.
it('the health check needs only the entry point of the image, and no shell', (context) => {
  if (!hasCompose) context.skip(needsCompose);
  const [, program] = /^ENTRYPOINT \["(\w+)"\]$/m.exec(readText('Dockerfile')) ?? [];
  const checks = Object.values(composeOf('compose.yaml').services).map(({ healthcheck }) => healthcheck.test);
  expect(checks.map((check) => check.slice(0, 2))).toEqual(members.map(() => ['CMD', program]));
});

describe('compose-tls.yaml', () => {
  const text = readText('cluster-configs/containers/tls.yaml');
  const configOf = (id: string) => memberConfigOf(text, '/etc/rollcall/member.yaml', '/', { HOSTNAME: id });

  it('gives each member its own certificate, and the data that it had without TLS', (context) => {
    if (!hasCompose) context.skip(needsCompose);
    const { services } = composeOf('compose.yaml', 'compose-tls.yaml');
    expect(Object.keys(services)).toEqual(members);
    for (const [id, { hostname, volumes, environment }] of Object.entries(services)) {
      const { tls, dataDirectory } = configOf(id);
      expect(hostname).toBe(id);
      expect(volumes.map(({ source, target }) => [source, target])).toEqual([
        [`data-${id}`, dataDirectory],
        ['./containers/tls.yaml', '/etc/rollcall/member.yaml'],
        [`../rollcall-cluster/${id}`, '/etc/rollcall/tls'],
      ]);
      expect(environment).toMatchObject({ ROLLCALL_CERTIFICATE: tls?.certificate, ROLLCALL_KEY: tls?.key });
    }
  });

  it.each(members)('has a TLS-only configuration for member %s', (id) => {
    const config = configOf(id);
    expect(config).toMatchObject({ memberId: id, clientAddress: `${id}:7400`, insecure: false, warnings: [] });
    expect(config.tls?.key).toBe('/etc/rollcall/tls/member.key');
  });
});

it('Docker accepts swarm.yaml, and each member gets only its own files', (context) => {
  const command = ['stack', 'config', '--compose-file', 'cluster-configs/swarm.yaml'];
  if (spawnSync('docker', ['stack', 'config', '--help']).status !== 0)
    context.skip('needs the command docker, 25 or newer');
  const env = { ...process.env, ROLLCALL_MEMBER: 'b', ROLLCALL_CLUSTER: '/cluster' };
  const { stdout, stderr, status } = spawnSync('docker', command, { cwd: root, encoding: 'utf8', env });
  expect([status, stderr]).toEqual([0, '']);
  expect(stdout).toContain('node.labels.rollcall == b');
  const files = [...stdout.matchAll(/file: (\S+)/g)].map(([, file]) => file);
  const names = ['member.crt', 'clients-ca.crt', 'member.key', 'members-ca.crt', 'member.yaml'];
  expect(new Set(files)).toEqual(new Set(names.map((name) => `/cluster/b/${name}`)));
});
