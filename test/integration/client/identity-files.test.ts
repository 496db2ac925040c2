import { createPrivateKey } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { IdentityFiles, identityPollMs } from '../../../src/client/mutual-tls/identity-files.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { certificateOf, IdentityDirectory, idOf, newRoot } from '../../kit/support/client/identities.ts';

const root = await newRoot('root');
const [web, shop] = [await certificateOf(root, 'web'), await certificateOf(root, 'shop')];

function open(store: IdentityDirectory, paths = store.paths) {
  const [clock, warn, changed] = [new ManualClock(), vi.fn<(message: string) => void>(), vi.fn<() => void>()];
  const files = new IdentityFiles({ paths, clock, warn });
  files.onChange(changed);
  return { files, clock, warn, changed };
}

it('reports each new version once, and stops when closed', () => {
  const store = new IdentityDirectory().write(web, root);
  const { changed, clock, files } = open(store);
  const first = files.current;
  expect(first?.id).toBe(idOf('web'));
  store.write(web, root);
  clock.advance(identityPollMs);
  expect(files.current).toBe(first);
  store.write(shop, root);
  clock.advance(3 * identityPollMs);
  expect([files.current?.id, changed.mock.calls.length]).toEqual([idOf('shop'), 1]);
  files.close();
  expect(clock.pendingCount).toBe(0);
});

it.each([
  ['certificate', shop.certificate + web.key, 'does not match the certificate'],
  ['certificate', shop.certificate, 'holds no unencrypted private key'],
  ['certificate', shop.key, 'holds no PEM certificate'],
  ['roots', '', 'holds no PEM certificate'],
  ['roots', root.certificate + root.certificate.slice(0, 200), 'holds an invalid certificate'],
  ['roots', undefined, 'cannot be read (ENOENT)'],
] as const)('keeps the last valid set, and warns once: %s, case %#', (file, text, problem) => {
  const store = new IdentityDirectory().write(web, root);
  const { changed, clock, files, warn } = open(store);
  const first = files.current;
  if (text === undefined) rmSync(store.paths[file]);
  else store.replace(store.paths[file], text);
  clock.advance(3 * identityPollMs);
  expect(files.current).toBe(first);
  expect(changed).not.toHaveBeenCalled();
  expect(warn.mock.calls).toEqual([[expect.stringContaining(problem)]]);
  expect(files.problem).toContain(store.paths[file]);
});

it('waits for files that do not exist yet, and accepts a separate SEC1 key', () => {
  const store = new IdentityDirectory();
  const key = join(store.directory, 'key.pem');
  const { changed, clock, files } = open(store, { ...store.paths, key });
  expect([files.current, files.problem]).toEqual([undefined, `${store.paths.certificate} cannot be read (ENOENT)`]);
  store.write({ certificate: web.certificate, key: '' }, root);
  store.replace(key, createPrivateKey(web.key).export({ type: 'sec1', format: 'pem' }).toString());
  clock.advance(identityPollMs);
  expect([files.current?.id, files.problem, changed.mock.calls.length]).toEqual([idOf('web'), '', 1]);
});
