// `rollcall apply` when only some of the declared instances can be applied.
import { beforeEach, expect, it, vi } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { jsonDocuments } from '../../../src/cli/output/json-documents.ts';
import * as memberRules from '../../../src/server/member-rules.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';

const cluster = await startCluster();
const cli = (...args: readonly string[]) => cluster.cli(args);

// A member of another version may reject what the command accepts.
beforeEach(() => void vi.spyOn(memberRules, 'specRejectionOf').mockReturnValue(undefined));

function declared(service: string, count: number, last: string = ''): string {
  const lines = Array.from({ length: count }, (_, i) => {
    const id = `i${String(i).padStart(4, '0')}`;
    const more = i === count - 1 ? last : '';
    return `- { service: ${service}, id: ${id}, endpoints: [main=http://10.0.0.8:80]${more} }\n`;
  });
  return cluster.scratch.write(`${service}.yaml`, `instances:\n${lines.join('')}`);
}

/** Exceeds the tag length limit. */
const refusedTag = `, tags: [${'t'.repeat(129)}]`;

it('applies nothing of a file whose last instance is invalid', async () => {
  vi.restoreAllMocks();
  const { exitCode, stderr, stdout } = await cli('apply', '-f', declared('invalid', 1_001, refusedTag));
  expect([exitCode, stdout]).toEqual([exitCodes.usage, '']);
  expect(stderr).toContain('instances[1000].tags[0]');
  expect(JSON.parse((await cli('discover', 'invalid', '--output', 'json')).stdout)).toMatchObject({ known: false });
});

it('reports partial progress after a failure, and resumes when run again', async () => {
  const file = declared('table', 1_002, refusedTag);
  const failed = await cli('apply', '-f', file);
  expect(failed.exitCode).toBe(exitCodes.usage);
  expect(failed.stdout.trimEnd().split('\n')).toHaveLength(1_000);
  expect(failed.stdout).toMatch(/^registered +table\/i0000: incarnation \d+$/m);
  expect(failed.stderr).toContain('1000 registered, 0 replaced, 0 unchanged, 2 instances not applied');
  // The error refers to the position in the file, not in the batch.
  expect(failed.stderr).toMatch(/table\.yaml:1003: instances\[1001\]\.tags\[0\]: /);
  declared('table', 1_002);
  const again = await cli('apply', '-f', file);
  expect([again.exitCode, again.stderr.trimEnd()]).toEqual([0, '2 registered, 0 replaced, 1000 unchanged']);
});

it('prints JSON for both the applied instances and the error', async () => {
  const { exitCode, stdout, stderr } = await cli(
    'apply',
    '-f',
    declared('json', 1_001, refusedTag),
    '--output',
    'json',
  );
  expect(exitCode).toBe(exitCodes.usage);
  const applied = jsonDocuments['rollcall.apply.v1'].parse(JSON.parse(stdout));
  expect([applied.registered, applied.instances.length]).toEqual([1_000, 1_000]);
  const error = jsonDocuments['rollcall.error.v1'].parse(JSON.parse(stderr));
  expect(error).toMatchObject({ reason: 'INVALID_FIELD', field: 'instances[1000].tags[0]', mayHaveApplied: false });
  // Nothing from a rejected batch is applied or reported as applied.
  const none = await cli('apply', '-f', declared('none', 3, refusedTag), '--output', 'json');
  expect([none.exitCode, none.stdout]).toEqual([exitCodes.usage, '']);
  const { stdout: found } = await cli('discover', 'none', '--output', 'json');
  expect(JSON.parse(found)).toMatchObject({ known: false, instances: [] });
});
