// The `config` commands together with other programs.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { text as textOf } from 'node:stream/consumers';
import { describe, expect, it, vi } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { launcher } from '../../kit/processes/launcher.ts';
import { isInstalled } from '../../kit/support/docs/terminal.ts';

const cluster = await startCluster();
const { scratch } = cluster;
cleanUp(() => vi.unstubAllEnvs());

describe('rollcall config edit', () => {
  it('saves the edited value without adding a trailing newline', async () => {
    await cluster.must('config set a -', 'one two');
    vi.stubEnv('VISUAL', "sed -i -e 's/two/three/' -e '$a\\'");
    expect((await cluster.cli('config edit a')).stderr).toContain('a is set: version 2');
    expect(await cluster.must('config get a')).toBe('one three');
    expect((await cluster.cli('config edit a')).stderr).toContain('nothing was changed');
    vi.stubEnv('VISUAL', 'false');
    expect((await cluster.cli('config edit a')).exitCode).toBe(exitCodes.other);
    expect(await cluster.must('config history a')).not.toContain('\n3 ');
  });

  it('writes nothing and keeps the text if somebody else has changed the key', async () => {
    await cluster.must('config set b one');
    const other = `"${process.execPath}" "${launcher}" --server ${cluster.servers} config set b theirs > /dev/null 2>&1`;
    vi.stubEnv('VISUAL', `sh ${scratch.write('editor.sh', `echo mine > "$1"\n${other}\n`)}`);
    const { exitCode, stderr } = await cluster.cli('config edit b');
    expect([exitCode, await cluster.must('config get b')]).toEqual([exitCodes.conflict, 'theirs']);
    const [, kept = ''] = /your text is in (\S+)/.exec(stderr) ?? [];
    expect(readFileSync(kept, 'utf8')).toBe('mine\n');
    rmSync(kept);
  });
});

it('rollcall config export writes a file that `docker run --env-file` reads back unchanged', async (context) => {
  if (!isInstalled('docker')) context.skip('needs the command docker');
  const values = [`it's "$5" # \\t`, '"a"', "'b'", ' c ', '', 'grün', 'x'.repeat(65_532)];
  for (const [i, value] of values.entries()) await cluster.must(`config set web/K${i} -`, value);
  const { stdout, stderr } = await cluster.cli('config export --prefix web/ --format docker');
  expect(stderr).toBe('');
  // `docker create` reads the file, and sends its content to the daemon.
  let variables: unknown;
  const daemon = await serveHttp((request, response) => {
    void textOf(request).then((body) => {
      if (request.url?.includes('/containers/create') === true) {
        variables = (JSON.parse(body) as { readonly Env: unknown }).Env;
        response.statusCode = 400;
      }
      response.setHeader('Api-Version', '1.41').end('{"message":"starts no container"}');
    });
  });
  const env = { ...process.env, DOCKER_HOST: `tcp://127.0.0.1:${daemon}` };
  await once(execFile('docker', ['create', '--env-file', scratch.write('web.list', stdout), 'web'], { env }), 'close');
  expect(variables).toEqual(values.map((value, i) => `K${i}=${value}`));
});
