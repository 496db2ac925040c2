// Linux under another name: these tests reach our code for macOS and Windows, but not those systems.
import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { fakePlatform } from '../../kit/fixtures/platform.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { root } from '../../kit/project/project.ts';
import { devDocument, RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

const scratch = new Scratch();
const dev = new RollcallProcess(['dev', '--port', '0', '--output', 'json'], fakePlatform('darwin'));
await dev.says(devDocument);
const { server } = JSON.parse(devDocument.exec(dev.stdout)?.[0] ?? '') as { server: string };

function environmentOf(platform: string): NodeJS.ProcessEnv {
  return { ...fakePlatform(platform), ROLLCALL_SERVER: server, XDG_CONFIG_HOME: scratch.file(platform) };
}

function start(platform: string, line: string, ...rest: string[]): RollcallProcess {
  return new RollcallProcess([...line.split(' '), ...rest], environmentOf(platform));
}

async function must(platform: string, line: string): Promise<string> {
  const command = start(platform, line);
  if ((await command.exitCode) !== 0) throw new Error(`rollcall ${line}: ${command.stderr}`);
  return command.stdout;
}

async function node(platform: string, code: string): Promise<{ stdout: string; stderr: string }> {
  const env = { ...process.env, ...environmentOf(platform) };
  return promisify(execFile)(process.execPath, ['--input-type=module', '--eval', code], { cwd: root, env });
}

describe('as macOS', () => {
  const program = [process.execPath, '--eval', "http.createServer().listen(process.env.PORT, '127.0.0.1')"];
  const endpoint = '--port-env PORT --endpoint main=http://127.0.0.1:{port}';

  it('has no /proc, also in a thread', async () => {
    const look = "console.log(process.platform, require('fs').existsSync('/proc/self'))";
    const thread = `new Worker(${JSON.stringify(look)}, { eval: true, execArgv: [] })`;
    const { stdout } = await node('darwin', `import { Worker } from 'node:worker_threads'; ${thread}`);
    expect(stdout).toBe('darwin false\n');
  });

  it('registers a script, and ends its children with it', async () => {
    const run = start('darwin', `run web ${endpoint} -- sh -c`, '"$@" & wait', 'sh', ...program);
    await run.says('rollcall: registered');
    expect(await must('darwin', 'resolve web')).toMatch(/^127\.0\.0\.1:\d+\n$/);
    run.signal('SIGINT');
    // The child holds the output open for as long as it lives.
    await run.exitCode;
    expect(await must('darwin', 'discover web')).not.toContain('127.0.0.1');
    expect(run.stderr).not.toContain('only Linux');
  });

  it('says that it cannot see handlers, and sends the reload signal', async () => {
    await must('darwin', 'config set app/colour red');
    const settings = `--with-config app/ --config-files ${scratch.file('settings')} --on-config-change SIGHUP`;
    const code = `process.on('SIGHUP', () => console.log('reloaded')); ${program[2]}`;
    const run = start('darwin', `run app ${endpoint} ${settings} --`, process.execPath, '--eval', code);
    await run.says('rollcall: registered');
    expect(run.stderr).toContain('only Linux shows whether the command handles SIGHUP');
    await must('darwin', 'config set app/colour blue');
    await run.says('reloaded');
  });

  it('says which guards a relay lacks', async () => {
    const relay = `--identity ${scratch.file('identity')} --relay {port}`;
    const run = start('darwin', `run pay --port-env PORT --endpoint main=http://127.0.0.1:1 ${relay} --`, ...program);
    // The warning comes before the identity, which `dev` does not issue.
    await run.exitCode;
    expect(run.stderr).toContain("only Linux shows another service's relay to the same port");
  });
});

describe('as Windows', () => {
  it.each([
    ['dev', 'dev'],
    ['run web -- node', 'run'],
    ['config edit colour', 'config edit'],
    ['watch web -- node', 'watch with a command after --'],
    ['rollout web 2 --check true', 'rollout --check'],
  ])('`%s` points to WSL 2', async (line, what) => {
    const command = start('win32', line);
    expect(await command.exitCode).toBe(exitCodes.usage);
    expect(command.stderr).toContain(`error: ${what} does not run on Windows\nnext: run it in WSL 2`);
  });

  it('the test kit points to WSL 2', async () => {
    const code = "import { startRegistry } from 'rollcall/testkit'; await startRegistry();";
    await expect(node('win32', code)).rejects.toThrow('WSL 2');
  });

  it('saves a snapshot, although no directory can be synced', async () => {
    await must('win32', `snapshot save ${scratch.file('saved')}`);
    expect(await start('win32', `snapshot verify ${scratch.file('saved')}`).exitCode).toBe(0);
    await must('win32', `snapshot restore ${scratch.file('saved')} --into-running --dry-run`);
  });

  it('the library writes its cache', async () => {
    await must('win32', 'register shop --id a --persistent --endpoint main=http://127.0.0.1:80');
    const cacheDirectory = scratch.file('cache');
    const program = `
      import { RollcallClient } from 'rollcall';
      const client = new RollcallClient({ servers: '${server}', cacheDirectory: ${JSON.stringify(cacheDirectory)} });
      await client.resolver('shop').ready();
      client.close();`;
    expect((await node('win32', program)).stderr).toBe('');
    expect(readdirSync(cacheDirectory)).toEqual([expect.stringMatching(/^instances-\w+\.json$/)]);
  });
});
