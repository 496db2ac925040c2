import { describe, expect, it } from 'vitest';
import { type Behaviour, Shop } from './shop.ts';

const quickly = 'rollout web v2 --step-time 10s --min-calls 20';
const usual = () => Shop.start('v1', 'v1', 'v1', 'v2');

async function rollbacks({ client }: Shop) {
  const { policies } = await client.listPolicies({ service: 'web', history: true });
  return policies.filter(({ guard }) => guard?.state === 'rolled-back');
}

describe('a rollout', () => {
  it('starts before the first instance, keeps the zeros of the route, and promotes', async () => {
    const shop = await Shop.start('v1', 'v1', 'v0');
    await shop.run('route web v0=0');
    expect(await shop.run(`${quickly} --start-only`)).toMatchObject({
      code: 0,
      text: expect.stringMatching(/^started: v2 gets 5%/),
    });
    expect((await shop.run('rollout web')).text).toContain('undecided: the version has no callable instance');
    await shop.add('v2');
    const { code, text } = await shop.run('rollout web v2');
    expect(text).toMatch(/step 3 of 4: v2 gets 50%[^]*promoted: v2 gets all calls; .* revealed \d+% errors/);
    const { policies } = await shop.client.listPolicies({ service: 'web', history: true });
    expect(policies.map(({ route }) => route?.shares.map(({ percent }) => percent).join())).toEqual(
      '100,0 50,0 25,0 5,0 0'.split(' '),
    );
    expect([code, (await shop.run('rollout web v2')).code]).toEqual([0, 0]);
  });

  it.each([
    [{ errors: 0.8 }, /calls failed \(80%\), and 0% in the other versions; reported by token:shop/],
    [{ errors: 0.05 }, /calls failed/],
    [{ ms: 50 }, /calls took over 3\d ms \(100%\)/],
  ])('rolls back %o, and does not bring it back unless forced', async (behaviour, evidence) => {
    const shop = await usual();
    await shop.run('route web v1=100');
    shop.versions['v2'] = behaviour;
    const { code, text } = await shop.run('rollout web v2');
    expect([code, await shop.route()]).toEqual([8, 'v2=0 v1=100']);
    expect(text).toMatch(evidence);
    expect((await shop.client.resolve('web')).endpoints.find(({ version }) => version === 'v2')?.priority).toBe(2);
    expect([(await shop.run(quickly)).code, await shop.route()]).toEqual([8, 'v2=0 v1=100']);
    shop.versions['v2'] = {};
    expect((await shop.run(`${quickly} --force`)).code).toBe(0);
  });

  it('rolls back once after the command and the leader have died', async () => {
    const shop = await usual();
    const run = shop.start(quickly);
    await run.says('step 2 of 4');
    shop.versions['v2'] = { errors: 0.8 };
    await run.says('suspect');
    run.interrupt.abort();
    expect(await run.end).toMatchObject({ code: 130, text: expect.stringMatching(/v2 keeps 25% and its guard/) });
    const leader = shop.cluster.leader ?? '';
    shop.cluster.kill(leader);
    await shop.net.elapse(40_000);
    await shop.cluster.startMember(leader);
    await shop.net.elapse(10_000);
    expect(await rollbacks(shop)).toMatchObject([
      { identity: 'system', reason: expect.stringMatching(/^rolled back: \d+ of its/) },
    ]);
  });

  it('waits through an outage of a shared dependency and a change of leader', async () => {
    const shop = await usual();
    Object.assign(shop.versions, { v1: { errors: 0.9 }, v2: { errors: 0.9 } });
    const run = shop.start(quickly);
    await run.says('all versions fail most calls');
    shop.cluster.kill(shop.cluster.leader ?? '');
    await shop.net.elapse(30_000);
    expect(await shop.route()).toBe('v2=5');
    Object.assign(shop.versions, { v1: {}, v2: {} });
    expect((await run.end).code).toBe(0);
  });

  it.each<[string, (shop: Shop) => unknown, string, RegExp]>([
    ['without calls', (shop) => (shop.calls = 0), '', /too few calls are reported/],
    ['with the reports of others', (shop) => (shop.versions['v2'] = { errors: 1 }), ' --reporter token:a', /reporters/],
    ['that gets 404', (shop) => (shop.versions['v2'] = { rejected: 1 }), '', /rejected as client errors \(100%\)/],
  ])('%s stays undecided', async (_, prepare, option, reason) => {
    const shop = await usual();
    prepare(shop);
    const { code, text } = await shop.run(`${quickly} --max-wait 40s${option}`);
    expect([code, await shop.route()]).toEqual([7, 'v2=5']);
    expect(/^undecided: .*/m.exec(text)?.[0]).toMatch(reason);
  });

  it.each([
    [{ errors: 1 }, 'failed'],
    [{ ms: 800 }, 'been slow or failed'],
  ])('holds a step while callers avoid an instance with %o, until that is gone', async (behaviour, how) => {
    const shop = await Shop.start('v1', 'v1', 'v1', 'v2', 'v2');
    Object.assign(shop, { calls: 5_000 }).versions['web-5'] = { calls: 1, ...behaviour };
    const { code, text } = await shop.run('rollout web v2 --steps 50,100 --step-time 20s --max-wait 20s');
    expect([code, text]).toEqual([
      7,
      expect.stringMatching(`undecided: the last \\d calls to its instance web-5 have ${how};`),
    ]);
    await shop.client.deregister({ service: 'web', id: 'web-5' });
    expect((await shop.run('rollout web v2')).code).toBe(0);
  });

  it.each<[Behaviour, Behaviour, string]>([
    [{}, { pauseMs: 5_000 }, '100% of its response bodies paused for over 4.6 s, and 0% for over 2.3 s in the other'],
    [{ pauseMs: 1_000 }, { pauseMs: 3_000 }, 'of its response bodies paused for over 2.8 s'],
    [{ pauseMs: 1_000, ms: 5_000 }, { pauseMs: 3_000, ms: 3_000 }, 'of its response bodies paused'],
    [{}, { pauseMs: 90 }, ''],
    [{ pauseMs: 10_000 }, { pauseMs: 19_000 }, ''],
    [{ pauseMs: 300, errors: 0.9 }, { pauseMs: 300 }, ''],
    [{ ms: 1_000 }, { pauseMs: 1_000 }, ''],
    [{ pauseMs: 500_000 }, {}, ''],
  ])('compares the bodies %j with those of a canary, %j', async (v1, v2, reason) => {
    const shop = await Shop.start('v1', 'v2');
    Object.assign(shop.versions, { v1, v2 });
    const { code, text } = await shop.run('rollout web v2 --max-wait 1m');
    expect(text).toContain(reason);
    expect(text.includes('only a --check can tell')).toBe(code === 0 && v2.pauseMs !== undefined);
    expect([code === 0, await shop.route()]).toEqual(reason ? [false, 'v2=5'] : [true, 'v2=100']);
  });

  it('goes on once a long warm-up has been shortened', async () => {
    const shop = await Shop.start('v1', 'v1', 'v1');
    await shop.run('policy web --warm-up 1h');
    await shop.add('v2');
    await shop.net.elapse(2_000);
    await shop.run('policy web --warm-up 10s');
    expect((await shop.run(`${quickly} --max-wait 40s`)).code).toBe(0);
  });

  it('counts the errors of a warm-up, but not its slow calls', async () => {
    const shop = await Shop.start('v1', 'v1', 'v1');
    await shop.run('policy web --warm-up 2m');
    await shop.add('v2');
    shop.versions['v2'] = { ms: 500 };
    expect(await shop.run(`${quickly} --max-wait 40s`)).toMatchObject({
      code: 7,
      text: expect.stringMatching(/still warm up/),
    });
    shop.versions['v2'] = { errors: 0.8 };
    expect((await shop.run(quickly)).code).toBe(8);
    expect((await shop.percents()).at(-1)).toBeLessThan(100);
  });

  it('rolls back a version that fails every call beside one that fails most', async () => {
    const shop = await usual();
    Object.assign(shop.versions, { v1: { errors: 0.6 }, v2: { errors: 1 } });
    expect((await shop.run(quickly)).code).toBe(8);
  });

  it('keeps a zone from being drained if only a rolled-back version is left', async () => {
    const shop = await Shop.start('v2');
    await shop.client.register({ instance: { ...shop.spec('v1'), zone: 'east' }, lifetime: { persistent: true } });
    await shop.run('route web v2=0');
    expect(await shop.run('drain --zone east')).toMatchObject({ code: 2, text: expect.stringContaining('--force') });
  });

  it('promotes a fix for a version that fails most calls', async () => {
    const shop = await usual();
    await shop.run('route web v1=100');
    shop.versions['v1'] = { errors: 0.9 };
    await shop.net.elapse(60_000);
    expect((await shop.run(quickly)).code).toBe(0);
  });

  it.each([
    [{ errors: 0.28 }, 'fail'],
    [{ rejected: 0.28 }, 'are rejected'],
    [{ ms: 400 }, 'are slow'],
  ])('holds a step while all versions have %o, unlike before, also under a new leader', async (behaviour, how) => {
    const shop = await usual();
    await shop.net.elapse(30_000);
    await shop.run(`${quickly} --start-only`);
    Object.assign(shop.versions, { v1: behaviour, v2: behaviour });
    shop.cluster.kill(shop.cluster.leader ?? '');
    await shop.net.elapse(10_000);
    const { code, text } = await shop.run('rollout web v2 --max-wait 40s');
    expect([code, await shop.route()]).toEqual([7, 'v2=5']);
    expect(text).toContain(`% of the calls to all versions ${how}, against 0% before the rollout`);
  });

  it('does not compare the latency of its reporters with that of other callers', async () => {
    const shop = await usual();
    await shop.net.elapse(30_000);
    await shop.run(`${quickly} --start-only --reporter token:slow`);
    shop.reporter = 'token:slow';
    Object.assign(shop.versions, { v1: { ms: 400 }, v2: { ms: 400 } });
    expect((await shop.run('rollout web v2')).code).toBe(0);
  });

  it('does not compare with a version that appears meanwhile, and names it', async () => {
    const shop = await Shop.start('v1', 'v2');
    await shop.run('rollout web v2 --start-only');
    Object.assign(shop.versions, { v2: { errors: 0.15 }, v3: { errors: 0.5 } });
    await shop.add('v3');
    const { code, text } = await shop.run('rollout web v2');
    expect([code, text]).toEqual([
      8,
      expect.stringContaining('not compared, since it has appeared during the rollout: v3'),
    ]);
  });

  it('is held by a dead host, and rolled back by a crash loop', async () => {
    const shop = await Shop.start('v1', 'v1', 'v2', 'v2', 'v2', 'v2');
    await shop.run(`${quickly} --start-only`);
    await shop.net.elapse(5_000);
    for (const id of ['web-3', 'web-4', 'web-5']) await shop.crash(id);
    await shop.net.elapse(1_000);
    shop.cluster.kill(shop.cluster.leader ?? '');
    const held = await shop.run('rollout web v2 --max-wait 40s');
    expect(held).toMatchObject({
      code: 7,
      text: expect.stringContaining('undecided: its instance web-5: it has crashed'),
    });
    for (const id of ['web-7', 'web-8']) await shop.add('v2').then(() => shop.crash(id));
    expect(await shop.run(quickly)).toMatchObject({ code: 8, text: expect.stringContaining('crashed 3 times') });
  });

  it('promotes a version whose script keeps registering it again', async () => {
    const shop = await Shop.start('v1', 'v1');
    const run = shop.start(quickly.replace('10s', '30s'));
    const instance = shop.spec('v2');
    for (let i = 0; i < 12; i++)
      await shop.client.register({ instance, lifetime: { ttlMs: 60_000 } }).then(() => shop.net.elapse(10_000));
    expect([await shop.route(), (await run.end).code]).toEqual(['v2=100', 0]);
  });

  it('promotes a version with the usual errors, although no call preceded its rollout', async () => {
    const shop = await usual();
    Object.assign(shop.versions, { v1: { errors: 0.3 }, v2: { errors: 0.3 } });
    expect((await shop.run(quickly)).code).toBe(0);
  });

  it('begins a step again once its instances are replaced', async () => {
    const shop = await usual();
    await shop.run('rollout web v2 --steps 50,100 --step-time 1m --start-only');
    await shop.net.elapse(70_000);
    expect((await shop.client.getRollout('web')).progress?.verdict).toBe('passed');
    await shop.add('v2');
    await shop.client.deregister({ service: 'web', id: 'web-4' });
    shop.versions['v2'] = { errors: 0.5 };
    expect((await shop.run('rollout web v2')).code).toBe(8);
  });

  it('says what the version really gets, and whose calls it cannot see', async () => {
    const shop = await usual();
    await shop.run(`${quickly} --start-only`);
    await shop.client.drain('web', { selector: { version: 'v1' } });
    const { text } = await shop.run('rollout web v2 --max-wait 5s');
    expect(text).toContain('v2 gets 100% of the calls, not 5%');
    expect(text).toMatch(/these callers report no calls, so the verdict cannot see them: anonymous at .* \(Resolve\)/);
  });

  it('does not bring back a version that was set to 0 by hand', async () => {
    const shop = await usual();
    for (const line of [`${quickly} --start-only`, 'route web v2=0']) await shop.run(line);
    expect(await shop.run(quickly)).toMatchObject({ code: 8, text: expect.stringContaining('was set to 0 by') });
    expect((await shop.run(`${quickly} --force`)).code).toBe(0);
  });

  it('judges a return to a version whose route has outlived its instances', async () => {
    const shop = await Shop.start('v3', 'v3', 'bad');
    await shop.run('route web v2=100 bad=0');
    const { endpoints } = await shop.client.resolve('web');
    expect(endpoints.filter(({ priority }) => priority === 0).map(({ version }) => version)).toEqual(['v3', 'v3']);
    expect((await shop.run(quickly)).code).toBe(3);
    expect([(await shop.run(`${quickly} --start-only`)).code, await shop.route()]).toEqual([0, 'v2=5 bad=0']);
  });

  it('stops when somebody changes the route, who learns that the guard has ended', async () => {
    const shop = await usual();
    const run = shop.start('rollout web v2');
    await run.says('step 1 of 4');
    expect((await shop.run('route web v2=30')).text).toContain('that has ended the guard and any rollout of v2');
    expect(await run.end).toMatchObject({
      code: 6,
      text: expect.stringMatching(/somebody has changed the route, which is now v2=30/),
    });
    shop.versions['v2'] = { errors: 1 };
    await shop.net.elapse(40_000);
    expect(await shop.route()).toBe('v2=30');
  });

  it('replaces the rollout of another version only if forced, and gives that version 0', async () => {
    const shop = await usual();
    await shop.run('rollout web v2 --start-only');
    expect(await shop.run('rollout web v3 --start-only')).toMatchObject({
      code: 6,
      text: expect.stringMatching(/v2 is being rolled out/),
    });
    await shop.run('rollout web v3 --start-only --force');
    expect(await shop.route()).toBe('v3=5 v2=0');
  });

  it('does not bring back a version that was rolled back before a later promotion', async () => {
    const shop = await Shop.start('v1', 'v1', 'v1', 'v2', 'v3');
    await shop.run('route web v1=100 v3=0');
    shop.versions['v2'] = { errors: 1 };
    const codes = [];
    for (const line of [quickly, quickly.replace('v2', 'v3'), quickly]) codes.push((await shop.run(line)).code);
    expect([codes, await shop.route()]).toEqual([[8, 0, 8], 'v3=100 v2=0']);
  });

  it('starts from the running version if the route has outlived its own', async () => {
    const shop = await Shop.start('v1', 'bad');
    await shop.run('route web v0=100 bad=0');
    await shop.run('rollout web v2 --start-only');
    expect(await shop.route()).toBe('v2=5 bad=0');
    await shop.run('route web v0=100 v1=0 bad=0');
    expect((await shop.run('rollout web v2')).text).toContain(
      'web has no instance of another version that may get calls',
    );
  });

  it('can run twice at once', async () => {
    const shop = await usual();
    expect(await Promise.all([shop.run(quickly), shop.run(quickly)])).toMatchObject([{ code: 0 }, { code: 0 }]);
  });

  it('makes way for a ninth version only where no instance could return', async () => {
    const shop = await Shop.start('v1', ...'abcdefgh'.split(''));
    await shop.run('route web a=0 b=0 c=0 d=0 e=0 f=0 g=0 h=0');
    expect(await shop.run('rollout web v2 --start-only')).toMatchObject({
      code: 2,
      text: expect.stringMatching(/names 8 other versions/),
    });
    await shop.client.deregister({ service: 'web', id: 'web-4' });
    await shop.run('rollout web v2 --start-only');
    expect(await shop.route()).toBe('v2=5 a=0 b=0 d=0 e=0 f=0 g=0 h=0');
  });

  it.each([
    ['rollout wbe v2', 3, /wbe has no instance/],
    ['rollout web v2 --steps 5,50', 2, /end with 100/],
    ['rollout web v2 --steps 50,5,100', 2, /rising/],
    ['rollout web v2 --step-time 1s', 2, /must be 5s to 24h/],
    ['rollout web v2 --reporter shop', 2, /must be cert:NAME/],
    ['rollout web v2 --check=', 2, /it is empty/],
    ['rollout web v2 --check true --start-only', 2, /cannot be used with/],
    ['rollout web --force', 2, /the version is missing/],
    ['route web --guard', 2, /no version a share/],
    ['route web v1=10 v2=10 --guard', 2, /several versions/],
    ['route web v2=10 --reporter token:a', 2, /needs --guard/],
    ['policy web --warm-up 2h', 2, /must be 5s to 1h/],
  ])('`%s` changes nothing', async (line, code, text) => {
    const shop = await usual();
    expect(await shop.run(line)).toEqual({ code, text: expect.stringMatching(text) });
    expect((await shop.client.listPolicies()).policies).toEqual([]);
  });
});

describe('a guard', () => {
  it('rolls back to the former route, but never promotes', async () => {
    const shop = await usual();
    await shop.run('route web v1=60 v0=0');
    await shop.run('route web v2=20 --guard');
    await shop.net.elapse(130_000);
    expect((await shop.run('route web')).text).toContain('v2 gets 20% under a guard; passed');
    shop.versions['v2'] = { errors: 0.5 };
    await shop.net.elapse(35_000);
    expect(await shop.route()).toBe('v2=0 v1=60 v0=0');
  });

  it('that is added to a route keeps its review time', async () => {
    const shop = await usual();
    for (const line of ['v2=10 --review 30d', '--guard']) await shop.run(`route web ${line}`);
    const { policy } = await shop.client.getRollout('web');
    expect(policy).toMatchObject({ guard: { version: 'v2' }, route: { reviewAfterMs: 30 * 86_400_000 } });
  });

  it('keeps its reporters, and rolls back to the present route if the former one would serve nobody', async () => {
    const shop = await Shop.start('v1', 'v2');
    for (const line of ['v1=0 v2=100', 'v1=95 v2=5 --guard v2 --reporter token:shop', 'v1=90 v2=10 --guard v2'])
      await shop.run(`route web ${line}`);
    shop.versions['v2'] = { errors: 1 };
    await shop.net.elapse(35_000);
    expect(await shop.route()).toBe('v2=0 v1=100');
    expect(await rollbacks(shop)).toMatchObject([{ guard: { reporters: ['token:shop'] } }]);
  });

  it('judges more services than fit into one response of a member, in every round', async () => {
    const { client, cluster, net } = await usual();
    const services = Array.from({ length: 260 }, (_, i) => `s${i}`);
    const options = { route: { shares: [{ version: 'v2', percent: 5 }] }, guard: { version: 'v2' } };
    await Promise.all(services.map((service) => client.setPolicy(service, options)));
    const counts = { calls: 10, errors: 0, clientErrors: 0, totalUs: 0, slowestUs: 0 };
    const digests = services.flatMap((name) =>
      ['v1', 'v2'].map((version) => ({ target: `default/${name}`, version, ...counts })),
    );
    await cluster.services
      .get('a')
      ?.traffic.reportCalls({ name: '', intervalMs: 5_000, digests }, { actor: 'a', origin: 'a:1' });
    await net.elapse(5_200);
    expect(await client.getRollout('s259')).toMatchObject({ progress: { stepCalls: 10 } });
  });

  it('waits with a rollback until another version can take the calls', async () => {
    const shop = await usual();
    await shop.run('route web v2=20 --guard');
    shop.versions['v2'] = { errors: 1 };
    const { client } = shop;
    while (((await client.getRollout('web')).progress?.canary.errors ?? 0) < 400) await shop.net.elapse(200);
    await shop.net.elapse(5_000 - (shop.net.clock.monotonicMs() % 5_000));
    await client.drain('web', { selector: { version: 'v1' } });
    await shop.net.elapse(20_000);
    expect(await client.getRollout('web')).toMatchObject({ progress: { verdict: 'failing' } });
    await client.undrain('web', { selector: { version: 'v1' } });
    await shop.net.elapse(6_000);
    expect(await shop.route()).toBe('v2=0');
  });

  it('survives the largest request and the largest reports', async () => {
    const shop = await usual();
    const name = (i: number) => `${i}`.repeat(128);
    const others = [1, 2, 3, 4, 5, 6, 7].map((i) => ({ version: name(i), percent: 1 }));
    await shop.client.setPolicy('web', { route: { shares: others } });
    const reporters = [1, 2, 3, 4, 5, 6, 7, 8].map((i) => `jwt:issuer:${`${i}`.repeat(245)}`);
    const steps = [...Array.from({ length: 15 }, (_, i) => i + 50), 100];
    const guard = { version: 'v2', reporters, steps, stepTimeMs: 86_400_000, minCalls: 2 ** 32 - 1 };
    await shop.client.setPolicy('web', { route: { shares: [{ version: 'v2', percent: 50 }] }, guard });
    Object.assign(shop, { calls: 2 ** 32 - 1, reporter: reporters[0] });
    shop.versions['v2'] = { errors: 1 };
    await shop.net.elapse(40_000);
    expect(await rollbacks(shop)).toMatchObject([{ route: { shares: [{ version: 'v2', percent: 0 }, ...others] } }]);
  });

  it('rejects a route that has changed meanwhile', async () => {
    const { client } = await usual();
    const route = { shares: [{ version: 'v2', percent: 5 }] };
    await client.setPolicy('web', { route, ifRevision: 0 });
    await expect(client.setPolicy('web', { route, ifRevision: 0 })).rejects.toMatchObject({
      reason: 'CHANGED_MEANWHILE',
    });
  });
});
