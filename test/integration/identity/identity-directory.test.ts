import { statSync, utimesSync } from 'node:fs';
import { expect, it } from 'vitest';
import { IdentityDirectory } from '../../../src/identity-keeper/identity-directory.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

it('gives certificate, key and roots a new time together, as gRPC for Java needs', async () => {
  const scratch = new Scratch();
  const directory = new IdentityDirectory(scratch.path, 'default/web');
  const names = ['certificate.pem', 'identity.pem', 'roots.pem'];
  const changedBy = async (save: () => Promise<void>): Promise<string[]> => {
    for (const name of names) utimesSync(scratch.file(name), 0, 0);
    await save();
    return names.filter((name) => statSync(scratch.file(name)).mtimeMs > 0);
  };
  await directory.saveRoots(['a']);
  await directory.saveIdentity('chain', 'key');
  expect(await changedBy(() => directory.saveIdentity('new chain', 'new key'))).toEqual(names);
  expect(await changedBy(() => directory.saveRoots(['a', 'b']))).toEqual(names);
  expect(await changedBy(() => directory.saveRoots(['a', 'b']))).toEqual([]);
});
