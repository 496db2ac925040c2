// Commands whose effect is missing must fail, or warn if the name may be meant for later.
import { describe, expect, it } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { Shop } from '../rollout/shop.ts';

const outcome = (code: number, text: string) => ({ code, text: expect.stringContaining(text) });

describe('a route', () => {
  it.each(['table', 'json'])('that names no running version warns, also at a share of 0 (%s)', async (format) => {
    const shop = await Shop.start('1.0.0', '1.1.0');
    expect((await shop.run('route web 1.1.0=10')).text).not.toContain('warning');
    const { code, text } = await shop.run(`route web v1.1.0=0 1.1.0=5 --output ${format}`);
    expect(code).toBe(exitCodes.ok);
    expect(text).toContain('warning: no instance has the version v1.1.0; did you mean 1.1.0?');
    expect(text).toMatch(/shares that have changed: (?=.*1\.0\.0 from 90% to 95%)(?=.*1\.1\.0 from 10% to 5%)/);
  });

  it('that gives all calls to a version without instances is not a finished rollout', async () => {
    const shop = await Shop.start('v1');
    await shop.run('route web v2=100');
    expect(await shop.run('rollout web v2')).toEqual(
      outcome(exitCodes.notFound, 'no callable instance has this version'),
    );
    await shop.add('v2');
    expect(await shop.run('rollout web v2')).toEqual(outcome(exitCodes.ok, 'promoted'));
  });
});

it('a mistyped name gets a warning with the near match', async () => {
  const shop = await Shop.start('1.1.0');
  const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.9', port: 80 }];
  const instance = { service: 'web', id: '3fa9c1d@docker-seven', endpoints };
  await shop.client.register({ instance, lifetime: { persistent: true } });
  const service = 'warning: wbe has no instance; did you mean web?';
  for (const [line, text] of [
    ['route wbe v2=10', service],
    ['policy wbe --warm-up 1m', service],
    ['fail-open wbe off', service],
    ['deregister wbe --id web-1', 'did you mean web?'],
    ['drain web --id web1 --undo', 'did you mean web-1?'],
    ['deregister web --id web1', 'did you mean web-1?'],
  ] as const) {
    expect([line, await shop.run(line)]).toEqual([line, outcome(exitCodes.ok, text)]);
  }
  for (const [scope, meant] of [
    ['wbe --all --output json', 'web'],
    ['web --version v1.1.0', '1.1.0'],
    ['web --id 3fa9c1d', '3fa9c1d@docker-seven'],
  ]) {
    expect(await shop.run(`drain ${scope}`)).toEqual(outcome(exitCodes.notFound, `did you mean ${meant}?`));
  }
});

it('a fallback to a cluster that does not respond is set, with a warning', async () => {
  const shop = await Shop.start('v1');
  await shop.client.setRemote('eu', { servers: ['127.0.0.1:1'] });
  expect(await shop.run('fallback web eu')).toEqual(outcome(exitCodes.ok, 'of web in cluster eu are unknown'));
});

it('removing a policy says if that of the namespace applies instead', async () => {
  const shop = await Shop.start('v1');
  await shop.run('fail-open * off');
  expect(await shop.run('fail-open web --remove')).toEqual(outcome(exitCodes.ok, "of '*' applies to web: off"));
});

it('a forced drain that matches nothing does not end with an acknowledgement', async () => {
  const shop = await Shop.start('v1');
  await shop.client.resolve('web');
  const { code, text } = await shop.run('drain web --id typo --wait 3s --force');
  expect([code, text.trimEnd().split('\n').at(-1)]).toEqual([exitCodes.ok, 'no instance was drained']);
});

describe('drain --undo', () => {
  it.each([
    [['--id web-1', '--version v1'], 'web --id web-1', exitCodes.ok, 'web --version v1 --undo'],
    [['--id web-1'], 'web --all', exitCodes.conflict, 'web --id web-1 --undo'],
    [['--id web-1', '--all'], 'web --all', exitCodes.ok, 'warning: another drain still covers 1 of 2 instances'],
    [['--all', '--host 127.0.0.1'], '--host 127.0.0.1', exitCodes.ok, 'warning: another drain still covers 2 of 2'],
    [['--all'], '--host 127.0.0.1', exitCodes.conflict, 'web --all --undo'],
  ])('after the drains %j, for %s, exits with %i', async (drains, undone, code, text) => {
    const shop = await Shop.start('v1', 'v2');
    for (const scope of drains) await shop.run(`drain web ${scope}`);
    expect(await shop.run(`drain ${undone} --undo`)).toEqual(outcome(code, text));
  });
});

it.each([
  'register web --id a --endpoint m=tcp://10.0.0.1:1 --ttl 25h',
  `deregister web --id a --reason ${'x'.repeat(5_000)}`,
])('--dry-run rejects what the real run rejects (%#)', async (line) => {
  const shop = await Shop.start();
  const real = await shop.run(line);
  expect(real.code).toBe(exitCodes.usage);
  expect(await shop.run(`${line} --dry-run`)).toEqual(real);
});
