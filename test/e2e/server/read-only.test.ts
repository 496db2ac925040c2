import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { launcher } from '../../kit/processes/launcher.ts';

const directory = new Scratch().path;
const configuration = join(directory, 'configuration');
const data = join(directory, 'data');
mkdirSync(configuration);

/** Runs a script with a network of its own, in which the folder of the configuration is read-only. */
function runReadOnly(script: string) {
  const mounts = `mount --bind ${configuration} ${configuration} && mount -o remount,ro,bind ${configuration}`;
  const args = ['-rmn', 'sh', '-c', `ip link set lo up && ${mounts} && ${script}`];
  return spawnSync('unshare', args, { encoding: 'utf8', timeout: 60_000 });
}

/** Writes the configuration of a member. */
function configure(dataDirectory: string): string {
  const file = join(configuration, 'member.yaml');
  const listen = 'listen: {client: "127.0.0.1:7400", peer: "127.0.0.1:7401", http: "127.0.0.1:7402"}';
  const members = 'initialMembers: [{id: a, peer: "127.0.0.1:7401", client: "127.0.0.1:7400"}]';
  writeFileSync(
    file,
    `memberId: a\ndataDirectory: ${dataDirectory}\n${members}\n${listen}\naudit: {file: audit.jsonl}\n`,
  );
  return file;
}

beforeEach((context) => {
  if (runReadOnly('true').status !== 0) {
    context.skip('needs unshare, ip and mount, and the right to make a user namespace');
  }
});

it('a member whose configuration is read-only opens its audit log in the data directory when it starts', () => {
  const file = configure(data);
  const audit = join(data, 'audit.jsonl');
  const member = `'${process.execPath}' '${launcher}' serve --config ${file} > ${directory}/log & member=$!`;
  const wait = `for i in $(seq 300); do test -e ${audit} && break; sleep 0.1; done`;
  const run = runReadOnly(`{ ${member}; ${wait}; kill $member; wait $member; test -e ${audit}; }`);
  expect([run.status, run.stderr]).toEqual([0, '']);
});

it('a member with a read-only data directory exits with advice, and `check` warns about it', () => {
  const file = configure(configuration);
  const rollcall = `'${process.execPath}' '${launcher}'`;
  const { status, stdout } = runReadOnly(`${rollcall} check ${file} && ${rollcall} serve --config ${file}`);
  expect(status).toBe(1);
  expect(stdout).toContain('dataDirectory: you cannot write there: EROFS');
  expect(stdout).toContain(`${configuration}: the member may not write to its data directory (EROFS: `);
  expect(stdout).toContain('Let its user write there, or give this member another directory');
});
