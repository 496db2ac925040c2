// Sessions, the keys that they hold, and transactions of Consul's interface, on a real member.
import { describe, expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { consulApi } from './consul-api.ts';

const cluster = await startCluster();
const client = cluster.client();
const { scratch } = cluster;
const { call, get, put } = consulApi(cluster);

/** The flags used by Go's locks and semaphores. A JavaScript number would round them. */
const flagsOfGo = '3304740253564472344';
const containing = (text: string): string => expect.stringContaining(text) as string;
const base64 = (text: string): string => Buffer.from(text).toString('base64');

async function open(session: object = {}): Promise<string> {
  const { body, status, text } = await put('session/create', { LockDelay: '0s', ...session });
  expect([status, text]).toEqual([200, containing('ID')]);
  return (body as { ID: string }).ID;
}

describe('sessions', () => {
  it('can be created, read, renewed and destroyed', async () => {
    const { body: empty } = await put('session/create');
    const { ID: id } = empty as { ID: string };
    const fromPython = { name: 'job', node: 'db-1', lock_delay: 0.5, ttl: '15.0s', behavior: 'delete', checks: [] };
    await put('catalog/register', { Node: 'db-1', Address: '10.0.0.1' });
    const other = await open(fromPython);
    const plain = { ID: id, Name: '', Node: 'a', LockDelay: 15e9, Behavior: 'release', TTL: '' };
    expect((await get(`session/info/${id}`)).body).toMatchObject([{ ...plain, NodeChecks: ['serfHealth'] }]);
    const named = { ID: other, Name: 'job', Node: 'db-1', Behavior: 'delete', TTL: '15.0s', NodeChecks: [] };
    expect((await get('session/node/db-1')).body).toMatchObject([named]);
    expect((await get('session/list')).body).toMatchObject([{ ID: id }, { ID: other }]);
    expect(await put(`session/renew/${other}`)).toMatchObject({ status: 200, body: [named] });
    const { index } = await get('session/list');
    const waiting = get(`session/list?index=${index}&wait=60s`);
    for (const each of [id, other]) expect(await put(`session/destroy/${each}`)).toMatchObject({ body: true });
    expect((await waiting).body).not.toContainEqual(expect.objectContaining({ ID: id }));
    expect((await get('session/list')).body).toEqual([]);
    for (const each of [id, 'unknown']) {
      expect((await put(`session/renew/${each}`)).status).toBe(404);
      expect(await put(`session/destroy/${each}`)).toMatchObject({ status: 200, body: true });
    }
  });

  it('accept every lock delay format', async () => {
    const delays = { '15s': 15e9, '0.001s': 1e6, '5m': 60e9 };
    for (const [LockDelay, nanoseconds] of [...Object.entries(delays), [2, 2e9], [2e9, 2e9], [null, 15e9]]) {
      const id = await open({ LockDelay });
      expect((await get(`session/info/${id}`)).body).toMatchObject([{ LockDelay: nanoseconds }]);
      await put(`session/destroy/${id}`);
    }
  });

  it('reject invalid requests with a reason', async () => {
    const wrong = [{ TTL: '9s' }, { TTL: '25h' }, { TTL: 'soon' }, { Behavior: 'x' }, { LockDelay: 'x' }, { Name: 1 }];
    for (const session of wrong) {
      const [name = ''] = Object.keys(session);
      const status = ['TTL', 'Behavior'].includes(name) ? 500 : 400;
      expect(await put('session/create', session)).toMatchObject({ status, text: containing(name) });
    }
    expect(await put('session/create', '{')).toMatchObject({ status: 400 });
    expect(await put('session/create', { Name: 'x'.repeat(10_000) })).toMatchObject({ status: 400 });
  });
});

describe('a key', () => {
  it('is held by one session, with its flags, until that is destroyed', async () => {
    const [a, b] = [await open(), await open({ Behavior: 'delete' })];
    expect((await put(`kv/lock/1?acquire=${a}&flags=${flagsOfGo}`, 'a')).body).toBe(true);
    expect((await put(`kv/lock/1?acquire=${b}`, 'b')).body).toBe(false);
    expect((await put(`kv/lock/1?release=${b}`, 'b')).body).toBe(false);
    const held = await get('kv/lock/1');
    expect(held.text).toContain(`"Flags":${flagsOfGo},`);
    expect(held.body).toMatchObject([{ LockIndex: 1, Session: a, Value: base64('a') }]);
    expect((await get('kv/lock/1?pretty')).text).toContain(`"Flags": ${flagsOfGo},`);
    // The session keeps the key after a write without a session, and after a native write, which has no flags.
    expect((await put(`kv/lock/1?flags=${flagsOfGo}`, 'plain')).body).toBe(true);
    await client.config.put('lock/1', 'native');
    const written = await get('kv/lock/1');
    expect(written.text).toContain(flagsOfGo);
    expect(written.body).toMatchObject([{ LockIndex: 1, Session: a, Value: base64('native') }]);
    expect(await client.config.get('lock/1')).toMatchObject({ entry: { lock: true, version: 3 } });
    const changed = get(`kv/lock/1?index=${written.index}&wait=60s`);
    await put(`session/destroy/${a}`);
    expect((await changed).body).toMatchObject([{ LockIndex: 1 }]);
    expect((await changed).text).not.toContain('Session');
    expect((await put(`kv/lock/1?acquire=${b}`, 'b')).body).toBe(true);
    const again = await get('kv/lock/1');
    expect((await put(`kv/lock/1?acquire=${b}`, 'b')).body).toBe(true);
    expect((await get('kv/lock/1')).index).toBe(again.index);
    expect(again.body).toMatchObject([{ LockIndex: 2, Flags: 0 }]);
    await put(`session/destroy/${b}`);
    expect((await get('kv/lock/1')).status).toBe(404);
  });

  it('used as a lock is omitted from exports, and from a restore if it was held', async () => {
    const id = await open();
    await put(`kv/e/leader?acquire=${id}`, 'host-1');
    await put(`kv/e/semaphore?flags=${flagsOfGo}`, '{}');
    await put('kv/e/setting?flags=7', 'stays');
    const { stderr, stdout } = await cluster.cli('config export --prefix e/');
    expect([stdout, stderr]).toEqual([containing('stays'), containing('left out 2 keys')]);
    expect(stdout).not.toMatch(/leader|semaphore/);
    const backup = scratch.file('backup');
    await cluster.must(`snapshot save ${backup}`);
    await call('DELETE', 'kv/e/?recurse');
    await cluster.must(`snapshot restore ${backup} --into-running --keys e/`);
    expect((await get('kv/e/?keys')).body).toEqual(['e/semaphore', 'e/setting']);
    await put(`session/destroy/${id}`);
  });

  it('is blocked for the lock delay after its session ends, but not after a release', async () => {
    const [a, b] = [await open({ LockDelay: '60s' }), await open()];
    for (const key of ['kept', 'released']) await put(`kv/delay/${key}?acquire=${a}`);
    expect((await put(`kv/delay/released?release=${a}`)).body).toBe(true);
    await put(`session/destroy/${a}`);
    expect((await put(`kv/delay/released?acquire=${b}`)).body).toBe(true);
    expect((await put(`kv/delay/kept?acquire=${b}`)).body).toBe(false);
  });

  it('rejects an invalid session and conflicting conditions', async () => {
    const id = await open();
    await put(`session/destroy/${id}`);
    expect(await put('kv/x?acquire=')).toMatchObject({ status: 500, text: 'missing session' });
    for (const session of [id, 'zz']) {
      expect(await put(`kv/x?acquire=${session}`)).toMatchObject({ status: 500, text: containing('invalid session') });
    }
    expect(await put(`kv/x?acquire=${id}&cas=0`)).toMatchObject({ status: 400, text: containing('acquire') });
    expect(await put('kv/x?flags=18446744073709551616')).toMatchObject({ status: 500, text: 'Invalid flags' });
    expect((await put('kv/x?flags=18446744073709551615')).body).toBe(true);
    expect((await get('kv/x')).text).toContain('18446744073709551615');
    expect((await call('DELETE', 'kv/x?cas=1')).body).toBe(false);
    expect((await call('DELETE', `kv/x?cas=${(await get('kv/x')).index}`)).body).toBe(true);
    expect((await get('kv/x')).status).toBe(404);
  });
});

describe('a transaction', () => {
  const kv = (verb: string, key: string, rest: object = {}): object => ({ KV: { Verb: verb, Key: key, ...rest } });
  const valueOf = (text: string): object => ({ Value: base64(text) });

  it('applies all operations at one revision, and reads its own writes', async () => {
    const session = await open();
    const place = `"key":"t/1","session":"${session}"`;
    const lock = `{"kv":{"verb":"lock",${place},"value":"${base64('one')}","flags":${flagsOfGo}}}`;
    const others = [
      kv('get', 't/1'),
      kv('set', 't/2', valueOf('two')),
      kv('check-not-exists', 't/3'),
      kv('get-or-empty', 't/3'),
      kv('get-tree', 't/'),
      kv('check-session', 't/1', { Session: session }),
    ];
    const made = await put('txn', `[${lock},${others.map((each) => JSON.stringify(each)).join(',')}]`);
    expect(made.status).toBe(200);
    const { Errors: errors, Results: results } = made.body as { Errors: unknown; Results: { KV: object }[] };
    expect(errors).toBe(null);
    const one = { Key: 't/1', LockIndex: 1, Session: session };
    expect(results.map((each) => each.KV)).toMatchObject([
      { ...one, Value: null },
      { ...one, Value: base64('one') },
      { Key: 't/2', Value: null },
      { Key: 't/3', Value: null, ModifyIndex: 0 },
      { ...one, Value: base64('one') },
      { Key: 't/2', Value: base64('two') },
      { ...one, Value: null },
    ]);
    expect(made.text.split(flagsOfGo)).toHaveLength(5);
    const rows = (await get('kv/t/?recurse')).body as { CreateIndex: number; ModifyIndex: number }[];
    const [first, second] = rows;
    expect(first?.ModifyIndex).toBe(second?.ModifyIndex);
    expect(results[0]?.KV).toMatchObject({ CreateIndex: first?.CreateIndex, ModifyIndex: first?.ModifyIndex });
    const index = { Index: first?.ModifyIndex };
    const next = [
      kv('check-index', 't/1', index),
      kv('cas', 't/1', { ...index, ...valueOf('x') }),
      kv('delete-tree', 't/'),
    ];
    expect((await put('txn', next)).status).toBe(200);
    expect((await get('kv/t/?recurse')).status).toBe(404);
  });

  it('changes nothing if an operation fails, and reports each failure', async () => {
    await put('kv/u', 'before');
    const { index } = await get('kv/u');
    const operations = [
      kv('set', 'u', valueOf('after')),
      kv('lock', 'u'),
      kv('lock', 'u', { Session: 'zz' }),
      kv('get', 'v'),
      kv('delete-cas', 'u', { Index: 1 }),
    ];
    const failed = await put('txn', operations);
    expect(failed).toMatchObject({ status: 409, body: { Results: null } });
    expect((failed.body as { Errors: unknown }).Errors).toEqual([
      { OpIndex: 1, What: 'missing session' },
      { OpIndex: 2, What: 'invalid session' },
      { OpIndex: 3, What: `key "v" doesn't exist` },
      { OpIndex: 4, What: containing('index') },
    ]);
    expect(await get('kv/u')).toMatchObject({ index, body: [{ Value: base64('before') }] });
  });

  it('rejects malformed or unsupported input with a reason', async () => {
    const wrong: readonly (readonly [unknown, number, string])[] = [
      ['{', 400, 'decode'],
      [{}, 400, 'list'],
      [[kv('fly', 'a')], 409, 'fly'],
      [[kv('get', 'a\nb')], 400, 'key'],
      [[kv('set', 'a', { Flags: 'x' })], 400, 'Flags'],
      [[{ Node: { Verb: 'get' } }], 501, 'Node'],
      [Array.from({ length: 129 }, () => kv('get', 'a')), 413, '128'],
    ];
    for (const [body, status, text] of wrong) {
      expect(await put('txn', body)).toMatchObject({ status, text: containing(text) });
    }
    const large = valueOf('x'.repeat(512 * 1024));
    expect((await put('txn', [kv('set', 'l/1', large)])).status).toBe(200);
    const two = ['1', '2'].map((key) => kv('set', `l/${key}`, large));
    expect((await put('txn', two)).status).toBe(413);
    expect((await get('kv/l/2')).status).toBe(404);
  });
});

describe('the command line with data of Consul clients', () => {
  const flagsMax = '18446744073709551615';
  const backup = scratch.file('consul.rollcall');
  const save = () => cluster.must(`snapshot save ${backup} --force`);
  const restore = (...flags: readonly string[]) =>
    cluster.must(['snapshot', 'restore', backup, '--into-running', ...flags]);
  const flagsOf = async (key: string) => /"Flags":(\d+)/.exec((await get(`kv/${key}`)).text)?.[1];

  it('restores keys that nobody held, with their exact flags', async () => {
    const id = await open();
    for (const key of ['max', 'near']) await put(`kv/r/${key}?flags=${flagsMax}`, 'old');
    for (const path of [`once?acquire=${id}`, `once?release=${id}`, 'once', 'zero']) await put(`kv/r/${path}`, 'old');
    await save();
    for (const key of ['max', 'once']) await call('DELETE', `kv/r/${key}`);
    for (const key of ['near', 'zero']) await put(`kv/r/${key}?flags=18446744073709551614`, 'old');
    await restore('--keys', 'r/');
    expect(await Promise.all(['r/max', 'r/near', 'r/once', 'r/zero'].map(flagsOf))).toEqual([
      flagsMax,
      flagsMax,
      '0',
      '0',
    ]);
    expect((await get('kv/r/once?raw')).text).toBe('old');
    expect(await restore('--keys', 'r/')).toBe('');
  });

  it('skips and names locks that are or were in use', async () => {
    const id = await open();
    const semaphore = 'semaphore?flags=16210313421097356768';
    for (const path of [`then?acquire=${id}`, 'now', semaphore]) await put(`kv/u/${path}`, 'old');
    await save();
    for (const path of [`then?release=${id}`, `now?acquire=${id}`, semaphore]) await put(`kv/u/${path}`, 'new');
    expect((await restore('--keys', 'u/')).trim().split('\n')).toEqual([
      '! key default/u/then  skipped: a session held it at the time of the backup',
      '! key default/u/now  skipped: a session holds it now',
      '! key default/u/semaphore  skipped: it lists the current holders of a semaphore',
    ]);
    expect((await get('kv/u/?recurse')).text).not.toContain(base64('old'));
  });

  it('restores nodes, and services without a port', async () => {
    const node = { Node: 'restored', Address: '127.0.0.1' };
    await put('catalog/register', {
      ...node,
      Service: { Service: 'portless', Tags: ['a'] },
      Check: { Name: 'disk', Status: 'passing' },
    });
    const health = async () => {
      const replies = [await get('health/service/portless'), await get('health/node/restored')];
      return replies.map(({ text }) => text.replaceAll(/Index":\d+/g, '')).join();
    };
    const before = await health();
    expect(before).toContain('disk');
    await save();
    await put('catalog/deregister', node);
    expect(await restore('--services', '')).toMatch(
      /^\+ instance default\/consul-nodes\/.+\n\+ instance default\/portless\//,
    );
    expect(await health()).toBe(before);
    expect(await restore('--services', '')).toBe('');
  });

  it.each(['yaml', 'json'])('keeps large flags through set, and export and import as %s', async (format) => {
    await put(`kv/wide/k?flags=${flagsMax}`, 'old');
    await cluster.must('config set wide/k new');
    const file = scratch.write(`wide.${format}`, await cluster.must(`config export --prefix wide/ --format ${format}`));
    await call('DELETE', 'kv/wide/k');
    await cluster.must(`config import ${file} --prefix wide/`);
    expect([await flagsOf('wide/k'), (await get('kv/wide/k?raw')).text]).toEqual([flagsMax, 'new']);
  });
});
