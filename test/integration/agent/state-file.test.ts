import { mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { StateFile } from '../../../src/agent/node/state-file.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

const empty = { services: [], checks: [], maintenance: [] };
let directory: string;
let path: string;
let warnings: string[];
const warn = (message: unknown): void => void warnings.push(String(message));
const open = (): Promise<StateFile> => StateFile.open(directory, { info: () => undefined, warn, error: warn });

beforeEach(() => {
  directory = new Scratch().path;
  path = join(directory, 'agent.json');
  warnings = [];
});

/** Resolves with the secret of the lease. */
async function runOnce(name = 'one'): Promise<string> {
  const file = await open();
  const key = await file.keyFor(name, '10.0.0.1');
  await file.save(empty);
  return key;
}

it('keeps its state in private files', async () => {
  writeFileSync(`${path}.new`, 'left by a crash');
  const key = await runOnce();
  for (const name of ['agent.json', 'lease.json']) expect(statSync(join(directory, name)).mode & 0o777).toBe(0o600);
  expect(await runOnce('renamed')).toBe(key);
});

it.each(['', '{"format":1,', JSON.stringify({ format: 1, key: 'k', ...empty, checks: [{ id: 'c' }] })])(
  'sets the corrupt state %j aside, and keeps its lease',
  async (text) => {
    const key = await runOnce();
    writeFileSync(path, text);
    const file = await open();
    expect([file.saved, await file.keyFor('one', '10.0.0.1')]).toEqual([empty, key]);
    expect(file.importedTokens).toBeUndefined();
    expect([readFileSync(`${path}.corrupt`, 'utf8'), warnings]).toEqual([
      text,
      [expect.stringContaining('is corrupt')],
    ]);
  },
);

it('keeps its lease after the state is removed, unless it is another node', async () => {
  const key = await runOnce();
  rmSync(path);
  expect(await runOnce()).toBe(key);
  rmSync(path);
  expect(await runOnce('copy')).not.toBe(key);
});

it('rejects the state of a newer version, and a path that is no file', async () => {
  writeFileSync(path, '{"format":2}');
  await expect(open()).rejects.toThrow('newer version');
  rmSync(path);
  mkdirSync(path);
  await expect(open()).rejects.toThrow('give --data-dir a writable directory');
});

it('opens a state from before scoped ids', async () => {
  const source = { token: 't', isFromFile: false };
  const check = (id: string, serviceId: string): object => ({
    id,
    serviceId,
    body: { ttl: '1m' },
    isAccepted: true,
    ...source,
  });
  const state = {
    services: [{ id: 'web-1', body: { name: 'Web' }, digest: 'd', ...source }],
    checks: [check('alive', 'web-1'), check('disk', ''), check('other', 'adopted')],
    maintenance: ['web-1', ''].map((id) => ({ id, isEnabled: true, reason: '', token: 't' })),
  };
  writeFileSync(path, JSON.stringify({ format: 1, key: 'k', ...state }));
  const file = await open();
  expect(await file.keyFor('one', '10.0.0.1')).toBe('k');
  expect(file.saved).toMatchObject(state);
  expect(file.saved).toMatchObject({
    services: [{ service: 'web' }],
    checks: [{ service: 'web' }, { service: 'consul-nodes' }, { service: '' }],
    maintenance: [{ service: 'web' }, { service: 'consul-nodes' }],
  });
});
