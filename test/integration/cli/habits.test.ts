import { beforeAll, describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { until } from '../../kit/fixtures/waiting.ts';

const [cluster, remote] = await Promise.all([startCluster(), startCluster()]);
const run = (line: string) => cluster.must(line);

/** The first cells of each line of the output. */
async function cells(line: string, count = 2): Promise<string[]> {
  const lines = (await run(line)).split('\n').filter((each) => each !== '');
  return lines.map((each) => each.split(/ {2,}/).slice(0, count).join(' '));
}

function register(namespace: string, service: string, id: string): Promise<string> {
  return run(`register ${service} -n ${namespace} --id ${id} --endpoint main=http://127.0.0.1:1 --persistent`);
}

beforeAll(async () => {
  await register('default', 'web', 'a');
  await register('shop', 'web', 'b');
  await register('shop', 'pay', 'c');
  await run('config set -nshop a 1');
  await run('config set -nsettings b 2');
  await run('route -n routed web v2=10');
});

it('reads a name of two parts as an instance if it can mean nothing else', async () => {
  const own = await startCluster();
  for (const name of ['default/my_db/Host:1', 'default/web/a', 'default/web/b', 'shop/web/b', 'default/shop/web'])
    await own.must(`register ${name} --endpoint main=http://127.0.0.1:1 --persistent`);
  expect(await own.must('drain my_db/Host:1')).toContain('drained default/my_db/Host:1: 1 instance');
  expect(await own.must('deregister web/a')).toContain('deregistered default/web/a');
  expect(await own.must('history web/a')).toContain('deregistered');
  expect((await own.cli('history web/a')).stderr).toContain('this is the instance default/web/a');
  await own.must('drain web --id next --force');
  expect(await own.must('drain web/next --undo')).toContain('ended the drain');
  expect((await own.cli('deregister web/b -n other')).stderr).toContain('nothing changed in namespace other');

  expect(await own.must('explain shop/web')).toMatch(/^b /m);
  for (const [name, text] of [
    ['web/b', 'default/web/b or shop/web/b'],
    ['shop/web', 'shop/web was read as NAMESPACE/SERVICE'],
    ['wbe/a', 'wbe/a was read as NAMESPACE/SERVICE'],
  ] as const)
    expect(await own.cli(`deregister ${name}`)).toMatchObject({ exitCode: 2, stderr: expect.stringContaining(text) });
  await own.must('deregister shop/web/b');
  expect(await own.must('history shop/web')).toContain('deregistered');
  await own.stop();
  expect(await own.cli('deregister web/b -o json')).toMatchObject({
    exitCode: 5,
    stderr: expect.stringMatching(/^\{/),
  });
});

it('prints names that mean the same when they are typed again', async () => {
  expect(await run('drain shop/web/next --force')).toContain('drained shop/web/next:');
  expect(await run('drain shop/web/next --undo')).toContain('the drain of shop/web/next:');
  expect(await cells('hosts 127.0.0.1 -n shop')).toEqual(expect.arrayContaining(['default/web a', 'shop/web b']));
});

it.each([
  'drains shop/web -A',
  'drains shop/web/b',
  'drains shop/web -n default',
  'deregister shop/web/b -n default',
  'deregister shop/web/b -n shop -n other',
])('rejects the name in `%s`', async (line) => {
  expect(await cluster.cli(line)).toMatchObject({ exitCode: 2, stderr: expect.stringContaining('does not fit') });
});

it('accepts SERVICE/ID without a leader, from a user of one namespace', async () => {
  const own = await startCluster({ size: 2 });
  await own.must('register web --id a --endpoint main=http://127.0.0.1:1 --persistent');
  const token = own.scratch.write('token', await own.must('token create reader'));
  await own.must(
    'apply -f -',
    'enforcement: on\nroles: [{ name: reader, allow: [read=default/*], for: [token:reader] }]',
  );
  await own.converged();
  await own.kill('b', 'SIGTERM');
  expect(await own.must(`explain web/a --stale --token-file ${token}`)).toMatch(/^a /m);
});

describe('--all-namespaces', () => {
  it('prints names of services that other commands accept', async () => {
    const names = (await run('services -A -o name')).trim().split('\n');
    expect(names).toEqual(['default/web', 'shop/pay', 'shop/web']);
    expect(await Promise.all(names.map((name) => run(`discover ${name} -o name`)))).toEqual(['a\n', 'c\n', 'b\n']);
  });

  it('prints names of keys that other commands accept with --qualified', async () => {
    expect(await run('config get --qualified shop/a')).toContain('1');
    await run('config set --qualified shop/-h 2');
    expect(await run('config get --qualified shop/-h')).toMatch(/^2$/m);
    await run('config delete --qualified shop/-h');
    for (const line of ['config delete --qualified a', 'config delete --qualified shop/a -n settings'])
      expect(await cluster.cli(line)).toMatchObject({ exitCode: 2, stderr: expect.stringContaining('NAMESPACE/KEY') });
  });

  it('lists each namespace, in a column of its own', async () => {
    expect(await cells('-A services')).toEqual(['NAMESPACE SERVICE', 'default web', 'shop pay', 'shop web']);
    expect(await cells('discover web -A')).toEqual(['NAMESPACE ID', 'default a', 'shop b']);
    expect(await cells('config ls -A')).toEqual(['NAMESPACE KEY', 'settings b', 'shop a']);
    expect(await cells('route list -A')).toEqual(['NAMESPACE SERVICE', 'routed web']);
    expect(await cells('services -A -o name')).toEqual(['default/web', 'shop/pay', 'shop/web']);
  });

  it('finds a namespace that has only a lock', async () => {
    const lock = await cluster.client().lock('nightly', { namespace: 'jobs' });
    expect(await cells('locks -A -o name')).toEqual(['jobs/nightly']);
    await lock.unlock();
  });

  it('pages through the history of all', async () => {
    const ids: string[] = [];
    for (let before = 1_000; before > 0 && ids.length < 10;) {
      const page = JSON.parse(await run(`history -A --limit 1 --before ${before} -ojson`)) as {
        changes: { key: { id: string } }[];
        nextBeforeRevision: number;
      };
      ids.push(...page.changes.map(({ key }) => key.id));
      before = page.nextBeforeRevision;
    }
    expect(ids).toEqual(['c', 'b', 'a']);
  });

  it('says how to get the history of a namespace without instances', async () => {
    await register('emptied', 'web', 'last');
    await run('deregister web -n emptied --id last');
    expect((await cluster.cli('history -A')).stderr).toContain('whose last instance is gone; name it with -n');
    expect(await run('history -n emptied')).toContain('last');
  });
});

it.each([
  [
    'role set plain --allow read=web --for cert:web -n shop',
    'web means default/web; for namespace shop write shop/web',
  ],
  ['route -n shop', 'these are all namespaces'],
  ['deregister web --id a -n shop', 'nothing changed in namespace shop'],
  ['drain remove web --id a -n shop', 'nothing changed in namespace shop'],
  ['route remove web -n shop', 'nothing changed in namespace shop'],
])('%s names the namespace', async (line, note) => {
  expect((await cluster.cli(line)).stderr).toContain(note);
});

it('namespaces include those with only settings or policies', async () => {
  expect(await cells('namespaces -o name')).toEqual(['default', 'routed', 'settings', 'shop']);
});

it('-o wide shows all columns, and -o yaml makes a stream of documents', async () => {
  expect(await run('discover web -o wide')).toBe(await run('discover web --wide'));
  const watch = cluster.startCli('watch stream -n shop -o yaml');
  await until(() => watch.stdout().includes('snapshot'), 'the snapshot');
  await register('shop', 'stream', 'on');
  await until(() => watch.stdout().includes('delta'), 'the change');
  watch.interrupt();
  await watch.exitCode;
  await run('deregister stream -n shop --id on');
  expect(parseAllDocuments(watch.stdout(), { version: '1.1' }).map((each) => each.toJS() as unknown)).toMatchObject([
    { kind: 'snapshot' },
    { kind: 'delta', events: [{ instance: { id: 'on' } }] },
  ]);
});

describe('list and remove', () => {
  it('work for drains', async () => {
    await run('drain web -n shop --id b --reason -now');
    expect(await cells('drain list')).toEqual([]);
    expect(await cells('drain list -A', 3)).toEqual(['NAMESPACE SERVICE SCOPE', 'shop web --id b']);
    expect(await run('drains -n shop')).toContain('-now');
    await run('drain remove web -n shop --id b');
    expect(await cells('drains -A')).toEqual([]);
  });

  it('work for policies and settings', async () => {
    expect([await cells('route list'), await cells('route', 1)]).toEqual([[], ['SERVICE', 'routed/web']]);
    await run(`remote add eu --servers ${remote.servers}`);
    for (const [command, value] of [
      ['route', 'v2=10'],
      ['fail-open', 'off'],
      ['fallback', 'eu'],
      ['secure', '--trust ca'],
    ]) {
      await run(`${command} web ${value}`);
      expect(await cells(`${command} list`, 1)).toEqual(['SERVICE', 'web']);
      await run(`${command} remove web`);
      expect(await cells(`${command} ls`)).toEqual([]);
    }
    await run('config set gone 1');
    await run('config rm gone');
    expect(await cells('config list -o name')).toEqual([]);
  });

  it('change no unknown service of that name', async () => {
    for (const line of ['drain remove --host 127.0.0.1', 'drain list --all', 'rollout status web']) {
      expect((await cluster.cli(line)).stderr).toContain('which is unknown');
    }
    expect(await cells('drains -A')).toEqual([]);
  });

  it('remain names of services', async () => {
    await register('odd', 'list', 'a');
    await register('odd', 'remove', 'a');
    await register('odd', 'eu', 'a');
    expect(await run('-n odd route list')).toContain('list: no route');
    await run('-n odd drain remove --id a');
    expect(await cells('-n odd drains')).toEqual(['SERVICE SCOPE', 'remove --id a']);
    await run('-n odd fallback eu eu');
    await run('-n odd fallback remove eu');
    expect(await cells('fallback', 1)).toEqual(['SERVICE', 'odd/eu', 'odd/remove']);
  });
});

it('a token for some namespaces gets those', async () => {
  const tokenOf = async (name: string, ...rules: readonly string[]): Promise<string> => {
    await run(`role set ${name} --for token:${name} ${rules.map((rule) => `--allow ${rule}`).join(' ')}`);
    return `--token-file ${cluster.scratch.write(name, await run(`token create ${name}`))}`;
  };
  const admin = await tokenOf('admin', 'admin=*');
  const shop = await tokenOf('shop', 'read=shop/web', 'read=key:shop/*');
  const keys = await tokenOf('keys', 'read=key:settings/*');
  await run(`role enforce on ${admin}`);
  expect(await cells(`services -A -oname ${shop}`)).toEqual(['shop/web']);
  expect(await cells(`discover web -A -oname ${shop}`)).toEqual(['shop/b']);
  expect(await cells(`config list -A -oname ${shop}`)).toEqual(['shop/a']);
  expect(await cells(`namespaces -oname ${shop}`)).toEqual(['shop']);
  expect(await cells(`config list -A -oname ${keys}`)).toEqual(['settings/b']);
  expect(await cells(`namespaces -oname ${keys}`)).toEqual(['settings']);
  expect((await cluster.cli(`services -A ${keys}`)).exitCode).toBe(4);
});
