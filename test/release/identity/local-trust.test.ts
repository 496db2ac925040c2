import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { launcher } from '../../kit/processes/launcher.ts';
import { certificateOf, IdentityDirectory, newRoot } from '../../kit/support/client/identities.ts';

it('PostgreSQL and nginx grant a caller from another machine no more behind a relay than without it', async () => {
  const [root, files] = [await newRoot('ours'), new IdentityDirectory()];
  files.replace(files.paths.roots, root.certificate);
  for (const service of ['db', 'web']) {
    const { certificate, key } = await certificateOf(root, service);
    files.replace(join(files.directory, `${service}.pem`), certificate + key);
  }
  // The end of the PID namespace ends all that the script has started.
  const isolated = ['--net', '--mount', '--ipc', '--pid', '--mount-proc', '--kill-child'];
  const script = [join(import.meta.dirname, 'local-trust.sh'), process.execPath, launcher, files.directory];
  const { stderr, stdout } = spawnSync('unshare', [...isolated, ...script], { encoding: 'utf8', timeout: 240_000 });
  expect((stdout + stderr).trim().split('\n')).toEqual([
    'PostgreSQL, direct: no password supplied',
    'PostgreSQL, relay: no password supplied',
    'PostgreSQL, relay on IPv6: no password supplied',
    'PostgreSQL, relay, with the password: postgres',
    'PostgreSQL, relay from loopback: postgres',
    'nginx, direct: 403',
    'nginx, relay: 403',
    'nginx, relay on IPv6: 403',
    'web-6.log:the relay cannot connect from fd00::5',
  ]);
});
