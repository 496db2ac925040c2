// Runs the packaged test kit from dist/ in user programs.
import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { root } from '../../kit/project/project.ts';

/** For the temporary files of the programs. */
const folder = new Scratch().path;

const program = `
  const registry = await startRegistry();
  const client = new RollcallClient({ servers: registry.address });
  const instance = { service: 'web', endpoints: [{ port: 8080 }] };
  const { id } = await client.register({ instance, lifetime: { ttlMs: 60_000 } });
  const found = async () => (await client.discover({ service: 'web' })).instances.map((each) => each.id);
  const before = await found();
  await registry.expire({ service: 'web', id });
  console.log(JSON.stringify([before, await found()]));
  client.close();
  await registry.stop();
`;
const programs = {
  module: `
    import { RollcallClient } from 'rollcall';
    import { startRegistry } from 'rollcall/testkit';
    ${program}`,
  commonjs: `
    const { RollcallClient } = require('rollcall');
    const { startRegistry } = require('rollcall/testkit');
    void (async () => { ${program} })();`,
};

function outcomeOf(type: keyof typeof programs, text: string): object {
  const { status, stdout, stderr } = spawnSync(process.execPath, [`--input-type=${type}`, '--eval', text], {
    cwd: root,
    env: { ...process.env, TMPDIR: folder },
    encoding: 'utf8',
    timeout: 60_000,
  });
  return { status, stdout, stderr };
}

it.each(['module', 'commonjs'] as const)('a %s program exits by itself and leaves no registry data', (type) => {
  const stdout = '[["127.0.0.1:8080"],[]]\n';
  expect(outcomeOf(type, programs[type])).toEqual({ status: 0, stdout, stderr: '' });
  expect(readdirSync(folder)).toEqual([]);
});

it('a program that exits without calling stop leaves no data', () => {
  const text = "import { startRegistry } from 'rollcall/testkit'; await startRegistry(); process.exit(3);";
  expect(outcomeOf('module', text)).toEqual({ status: 3, stdout: '', stderr: '' });
  expect(readdirSync(folder)).toEqual([]);
});

it('a registry that cannot write drops its connections, and stop reports why', () => {
  const text = `
    import { readdirSync, rmSync } from 'node:fs';
    import { RollcallClient } from 'rollcall';
    import { startRegistry } from 'rollcall/testkit';
    const registry = await startRegistry();
    const [data] = readdirSync(${JSON.stringify(folder)}).filter((name) => name.startsWith('rollcall-testkit-'));
    if (data === undefined) throw new Error('the registry has no data');
    rmSync(${JSON.stringify(folder)} + '/' + data + '/log', { recursive: true });
    // The writes before the failure must not time out on a busy machine.
    const client = new RollcallClient({ servers: registry.address, callTimeoutMs: 15_000, failFast: true });
    const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 8080 }];
    let code;
    // The log rolls over to its next file after 4 MiB.
    for (let i = 0; i < 20 && code === undefined; i++) {
      const metadata = { a: String(i).padEnd(8_000) };
      const instances = Array.from({ length: 100 }, (_, n) => ({ service: 'web', id: String(n), endpoints, metadata }));
      await client.batchRegister({ instances, lifetime: { persistent: true } }).catch((error) => (code = error.code));
    }
    client.close();
    const failure = await registry.stop().catch((error) => error);
    console.log(code, failure?.message.includes('could not open: ENOENT'));`;
  expect(outcomeOf('module', text)).toEqual({ status: 0, stdout: 'UNAVAILABLE true\n', stderr: '' });
});

it("a program that handles its listeners' exceptions gets later events", () => {
  const text = `
    import { setTimeout as sleep } from 'node:timers/promises';
    import { RollcallClient } from 'rollcall';
    import { startRegistry } from 'rollcall/testkit';
    const thrown = new Set();
    process.on('unhandledRejection', (name) => thrown.add(name));
    const failing = (name) => () => { throw name; };
    const registry = await startRegistry();
    const client = new RollcallClient({ servers: registry.address });
    const view = await client.config.view({ parse: ({ count }) => Number(count) });
    view.onChange(failing('view'));
    const set = client.watchSet({ service: 'web', onChange: failing('set') });
    const resolver = client.resolver('web', { onChange: failing('resolver') });
    const session = client.openSession({ onState: failing('session') });
    const onTrouble = ({ cause }) => { if (cause?.message === 'keeper') throw 'keeper'; };
    const keeper = client.keepAlive({ leaseIds: [998, 999], onLost: failing(new Error('keeper')), onTrouble });
    for (const count of [1, 2]) {
      await client.config.put('count', String(count));
      await session.register({ service: 'web', id: 'web-' + count, endpoints: [{ address: '127.0.0.1', port: count }] });
      while ([view.get(), set.instances.size, resolver.endpoints.length].some((n) => n !== count)) await sleep(10);
    }
    while (keeper.size > 0) await sleep(10);
    client.close();
    await registry.stop();
    console.log([...thrown].sort().join());`;
  expect(outcomeOf('module', text)).toEqual({ status: 0, stdout: 'keeper,resolver,session,set,view\n', stderr: '' });
});
